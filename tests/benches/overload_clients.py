"""Crowds of native clients for the overload row. They speak JSON, and honour the server's retry times.

  overload_clients.py noisy PORT TOKEN CHANNEL SOCKETS RATE BYTES SECONDS
  overload_clients.py storm PORT TOKENS_FILE CLIENTS SECONDS

Each prints `ready`, waits for a line on stdin, runs, and prints one line of JSON.
"""

import asyncio
import collections
import json
import os
import random
import re
import sys
import time
from pathlib import Path
from socket import create_connection
from typing import Any

UPGRADE = (
    b"GET /connect HTTP/1.1\r\nhost: bench\r\nupgrade: websocket\r\nconnection: upgrade\r\n"
    b"sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\nsec-websocket-version: 13\r\n"
    b"sec-websocket-protocol: waggle.v1.json\r\n\r\n"
)
TEXT, CLOSE, PING, PONG = 1, 8, 9, 10
# The SDKs spread their first attempts over this time.
JITTER_S = 0.5
# The clients that the first, unmeasured connection opens at a time.
WARM_UP_CLIENTS = 64

Socket = tuple[asyncio.StreamReader, asyncio.StreamWriter]
counts: collections.Counter[str] = collections.Counter()


class RetryError(Exception):
    """The server asked for another attempt after `args[0]` seconds."""


def frame(opcode: int, payload: bytes) -> bytes:
    """Returns a frame of less than 64 KiB. Its mask is zero, which leaves the payload as it is."""
    size = bytes([0x80 | len(payload)]) if len(payload) < 126 else b"\xfe" + len(payload).to_bytes(2, "big")
    return bytes([0x80 | opcode]) + size + bytes(4) + payload


async def receive(socket: Socket) -> bytes:
    """Returns the next text message."""
    reader, writer = socket
    while True:
        first, size = await reader.readexactly(2)
        if size >= 126:
            size = int.from_bytes(await reader.readexactly(2 if size == 126 else 8), "big")
        opcode, payload = first & 15, await reader.readexactly(size)
        if opcode == TEXT:
            return payload
        if opcode == PING:
            writer.write(frame(PONG, payload))
        if opcode == CLOSE:
            words = payload[2:].split()
            raise RetryError(int(words[1]) / 1000 if len(words) > 1 else 1)


async def handshake(socket: Socket, hello: dict[str, Any]) -> dict[str, Any]:
    reader, writer = socket
    head = await reader.readuntil(b"\r\n\r\n")
    if b" 101 " not in head:
        named = re.search(rb"retry-after: (\d+)", head)
        raise RetryError(int(named[1]) if named else 1)
    writer.write(frame(TEXT, json.dumps({"id": 1, "hello": hello}).encode()))
    while "welcome" not in (answer := json.loads(await receive(socket))):
        pass
    return answer["welcome"]


async def connect(port: int, hello: dict[str, Any]) -> tuple[Socket, dict[str, Any]]:
    """Connects until the client is welcomed."""
    while True:
        # The request follows at once, as in a real client. In the event loop, it would wait for thousands of others.
        opened = create_connection(("127.0.0.1", port))
        opened.sendall(UPGRADE)
        socket = await asyncio.open_connection(sock=opened)
        try:
            return socket, await handshake(socket, hello)
        except (RetryError, OSError, asyncio.IncompleteReadError) as error:
            socket[1].transport.abort()
            counts["retries"] += 1
            await asyncio.sleep(error.args[0] if isinstance(error, RetryError) else 1 + random.random() * JITTER_S)


def wait_for_start() -> None:
    print("ready", flush=True)
    sys.stdin.readline()


async def noisy(port: int, token: str, channel: str, load: list[int]) -> None:
    """Posts on a fixed schedule, whatever the server answers."""
    sockets, rate, size, seconds = load
    opened = [(await connect(port, {"token": token, "manual": True}))[0] for _ in range(sockets)]
    post = frame(TEXT, json.dumps({"id": 2, "post": {"channel": channel, "content": {"text": "x" * size}}}).encode())

    async def count_answers(socket: Socket) -> None:
        while True:
            answer = await receive(socket)
            counts["acked"] += b'"ack"' in answer
            counts["refused"] += b'"refused"' in answer

    readers = [asyncio.create_task(count_answers(socket)) for socket in opened]
    wait_for_start()
    began = time.monotonic()
    for number in range(rate * seconds):
        await asyncio.sleep(began + number / rate - time.monotonic())
        opened[number % sockets][1].write(post)
    counts["offered_per_s"] = round(rate * seconds / (time.monotonic() - began))
    for reader in readers:
        reader.cancel()


async def storm(port: int, tokens: list[str], clients: int, seconds: int) -> None:
    """Connects all clients, cuts their connections, and reconnects them at once from their cursors.

    The first storm is timed and counted. Others follow it until the seconds have passed.
    """
    turns = asyncio.Semaphore(WARM_UP_CLIENTS)

    async def first(token: str) -> tuple[Socket, dict[str, Any]]:
        async with turns:
            socket, welcome = await connect(port, {"token": token})
        return socket, {"token": token, "cursors": welcome["following"]}

    async def again(hello: dict[str, Any]) -> Socket:
        await asyncio.sleep(random.random() * JITTER_S)
        return (await connect(port, hello))[0]

    connected = await asyncio.gather(*(first(tokens[number % len(tokens)]) for number in range(clients)))
    for (_, writer), _ in connected:
        writer.transport.abort()
    await asyncio.sleep(1)
    wait_for_start()
    counts.clear()
    began = time.monotonic()
    reconnected = await asyncio.gather(*(again(hello) for _, hello in connected))
    counts.update(clients=len(reconnected), ms=round(1000 * (time.monotonic() - began)))
    first_counts = dict(counts)

    while time.monotonic() < began + seconds:
        for _, writer in reconnected:
            writer.transport.abort()
        reconnected = await asyncio.gather(*(again(hello) for _, hello in connected))
    report(first_counts)
    sys.stdin.readline()  # The clients stay until the measurement has ended.


def report(figures: dict[str, int]) -> None:
    print(json.dumps(figures), flush=True)


def main() -> None:
    # The clients that measure latency share this core, and must not wait for the crowd.
    os.nice(19)
    mode, port, *rest = sys.argv[1:]
    if mode == "noisy":
        asyncio.run(noisy(int(port), rest[0], rest[1], [int(word) for word in rest[2:]]))
        report(counts)
    else:
        asyncio.run(storm(int(port), Path(rest[0]).read_text().split(), int(rest[1]), int(rest[2])))


if __name__ == "__main__":
    main()
