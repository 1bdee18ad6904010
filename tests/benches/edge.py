"""The edge cache and dormancy: start payload, autocomplete, dormant workspaces and idle channels."""

import contextlib
import http.client
import json
import random
import socket
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

import machine
import programs
from node import PLAIN, Node, Operator, counted, field, varint
from rows import Samples, rounded, wait_until_quiet

USERS, WORKSPACES, IDLE_CHANNELS = 32_000, 10_000, 1_000_000
# The starting user's channels and direct conversations.
CHANNELS, DIRECTS = 40, 30
# Connections that query, queries in flight on each, results per query, and the duration in seconds.
QUERIERS, WINDOW, RESULTS, QUERY_S = 8, 100, 8, 5
DORMANT_AFTER_S, WAKES = 5, 20
# The field numbers of `query` and `results`.
QUERY_FIELD = 181
SYLLABLES = [consonant + vowel for consonant in "bdfghjklmnprstvz" for vowel in "aeiou"]
DORMANCY = {
    **PLAIN,
    "storage.cache_bytes": 4 << 20,
    "actors.dormant_after_ms": 1000 * DORMANT_AFTER_S,
    "actors.channel_idle_ms": 1000,
    "actors.ping_interval_ms": 30_000,
    "actors.subscriptions_per_s": 0,
    "actors.storm_connections_per_s": 0,
}


def frame(payload: bytes, opcode: int) -> bytes:
    """Returns a short client frame. Its mask is zero."""
    assert len(payload) < 126
    return bytes([0x80 | opcode, 0x80 | len(payload), 0, 0, 0, 0]) + payload


class Connection:
    """A native connection that has sent its upgrade request."""

    def __init__(self, port: int, token: str, form: str = "json") -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = self.socket.makefile("rb")
        self.socket.sendall(
            "GET /connect HTTP/1.1\r\nHost: bench\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n"
            f"Sec-WebSocket-Protocol: waggle.v1.{form}\r\nAuthorization: Bearer {token}\r\n\r\n".encode()
        )

    def upgraded(self) -> None:
        status = self.stream.readline()
        assert b" 101 " in status, status
        while self.stream.readline().strip():
            pass

    def receive(self) -> bytes:
        """Returns the next text or binary message."""
        while True:
            kind, length = self.stream.read(2)
            if length >= 126:
                length = int.from_bytes(self.stream.read(2 if length == 126 else 8), "big")
            payload = self.stream.read(length)
            assert kind != 0x88, payload
            if kind in (0x81, 0x82):
                return payload

    def begin_start(self) -> None:
        """Sends what a client sends to show its first screen and complete a name."""
        self.upgraded()
        requests = [{"hello": {"profiles": True}}, {"start": {}}, {"query": {"users": 1}}]
        self.socket.sendall(b"".join(frame(json.dumps({"id": 1, **one}).encode(), 1) for one in requests))

    def finish_start(self) -> int:
        """Waits for the replies, and returns the size of the welcome and the first screen."""
        sizes: dict[str, int] = {}
        while len(sizes) < 3:
            payload = self.receive()
            reply = json.loads(payload)
            assert "refused" not in reply, reply
            sizes.update({name: len(payload) for name in ("welcome", "firstScreen", "results") if name in reply})
        return sizes["welcome"] + sizes["firstScreen"]

    def close(self) -> None:
        self.stream.close()
        self.socket.close()


def timed_start(port: int, token: str) -> tuple[float, int]:
    """Returns the milliseconds from connecting to the first screen and a query's results, and the start's size."""
    began = time.monotonic()
    with contextlib.closing(Connection(port, token)) as connection:
        connection.begin_start()
        size = connection.finish_start()
        return 1e3 * (time.monotonic() - began), size


def post(port: int, path: str, body: dict[str, Any], **headers: str) -> tuple[bytes, str]:
    """Returns the body and the cookie of a successful response."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        headers = {"content-type": "application/json", "origin": f"http://127.0.0.1:{port}", **headers}
        connection.request("POST", path, json.dumps(body), headers)
        response = connection.getresponse()
        answer = response.read()
        assert json.loads(answer)["ok"], answer
        return answer, response.getheader("set-cookie", "").split(";")[0]


def create_large(node: Node, users: int) -> tuple[str, list[str]]:
    """Creates the large workspace. Returns the token of the user `me`, and all handles."""
    rng, operator = random.Random(1), Operator(node.operator)
    where = {"workspace": operator.ask("workspace.create", name="large")["id"]}
    names = [f"{''.join(rng.choices(SYLLABLES, k=2))}.{''.join(rng.choices(SYLLABLES, k=3))}{n}" for n in range(users)]
    made = node.ask_all([("user.create", {**where, "name": name, "email": f"{name}@example.org"}) for name in names])
    me = operator.ask("user.create", **where, name="me")["id"]
    token = operator.ask("token.create", **where, user=me)["token"]
    for number in range(CHANNELS):
        post(node.port, "/api/conversations.create", {"name": f"channel-{number}"}, authorization=f"Bearer {token}")
    for user in made[:DIRECTS]:
        post(node.port, "/api/conversations.open", {"users": user["id"]}, authorization=f"Bearer {token}")
    return token, names


def start_sizes(node: Node, token: str) -> dict[str, float]:
    cold_ms, native = timed_start(node.port, token)
    command = [machine.WAGGLE, "admin", "--node", node.operator, "user", "link", "--workspace", "large", "me"]
    link = subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
    _, cookie = post(node.port, "/web/link/confirm", {"code": link.rsplit("/", 1)[1]})
    return {
        "start_native_kib": native / 1024,
        "start_web_kib": len(post(node.port, "/web/boot", {}, cookie=cookie)[0]) / 1024,
        "start_rtm_kib": len(post(node.port, "/api/rtm.start", {}, authorization=f"Bearer {token}")[0]) / 1024,
        "large_wake_ms": cold_ms,
        "large_warm_ms": timed_start(node.port, token)[0],
    }


def autocomplete(node: Node, token: str, names: list[str]) -> dict[str, float]:
    """Queries prefixes of one to four letters over real sockets, and counts the node's whole CPU time."""
    rng, results_tag = random.Random(2), b"\x08\x01" + varint(QUERY_FIELD << 3 | 2)

    def query() -> bytes:
        text = rng.choice(names)[: rng.randint(1, 4)].encode()
        return frame(b"\x08\x01" + field(QUERY_FIELD, field(1, text) + bytes([0x10, RESULTS])), 2)

    batches = [b"".join(query() for _ in range(WINDOW)) for _ in range(100)]
    connections = [Connection(node.port, token, "proto") for _ in range(QUERIERS)]
    for connection in connections:
        connection.upgraded()
        connection.socket.sendall(frame(b"\x08\x01" + field(2, b""), 2))
        connection.receive()
    answered, began, cpu_s = 0, time.monotonic(), node.cpu_s()
    while time.monotonic() - began < QUERY_S:
        for connection in connections:
            connection.socket.sendall(rng.choice(batches))
        for connection in connections:
            for _ in range(WINDOW):
                reply = connection.receive()
                assert reply.startswith(results_tag), reply
        answered += QUERIERS * WINDOW
    figures = {
        "queries_per_core_s": answered / (node.cpu_s() - cpu_s),
        "queries_per_s": answered / (time.monotonic() - began),
    }
    for connection in connections:
        connection.close()
    return figures


def create_small(node: Node, count: int) -> list[str]:
    """Creates workspaces with one user in one channel, and returns the users' tokens."""
    made = node.ask_all([("workspace.create", {"name": f"w{number}"}) for number in range(count)])
    places = [{"workspace": workspace["id"]} for workspace in made]
    users = node.ask_all([("user.create", {**where, "name": "me"}) for where in places])
    channels = node.ask_all([("channel.create", {**where, "name": "general"}) for where in places])
    places = [{**where, "user": users[at]["id"]} for at, where in enumerate(places)]
    node.ask_all([("channel.join", {**where, "channel": channels[at]["id"]}) for at, where in enumerate(places)])
    return [answer["token"] for answer in node.ask_all([("token.create", where) for where in places])]


def heap_kib(node: Node) -> int:
    """Returns the node's resident memory without the pages of its program file."""
    lines = Path(f"/proc/{node.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon"))


def dormant_heap_kib(node: Node) -> int:
    """Waits until every workspace is dormant, and returns the node's memory."""
    time.sleep(DORMANT_AFTER_S + 1)
    deadline = time.monotonic() + 60
    while any(counted(node.port, "waggle_workspaces_awake", "waggle_idle_tails")):
        assert time.monotonic() < deadline, "the workspaces do not become dormant"
        time.sleep(0.5)
    # The allocator returns pages after a delay.
    time.sleep(2)
    return heap_kib(node)


def dormancy(node: Node, tokens: list[str]) -> dict[str, float]:
    timed_start(node.port, tokens[0])
    base, connections = dormant_heap_kib(node), []
    for first in range(0, len(tokens), 200):
        batch = [Connection(node.port, token) for token in tokens[first : first + 200]]
        for connection in batch:
            connection.begin_start()
        for connection in batch:
            connection.finish_start()
        connections += batch
    awake = heap_kib(node)
    for connection in connections:
        connection.close()
    dormant, wakes = dormant_heap_kib(node), []
    for token in random.Random(3).sample(tokens, min(WAKES, len(tokens))):
        wakes.append(timed_start(node.port, token)[0])
        time.sleep(0.2)
    return {
        "base_mib": base / 1024,
        "awake_mib": awake / 1024,
        "dormant_mib": dormant / 1024,
        "dormant_share": (dormant - base) / max(1, awake - base),
        "wake_p50_ms": statistics.median(wakes),
        "wake_max_ms": max(wakes),
    }


def edge(repeats: int, scale: float) -> Samples:
    """The data is created once. Each repetition starts new nodes on it, pinned to one core."""
    samples = Samples("edge")
    users, workspaces = max(DIRECTS, int(USERS * scale)), max(1, int(WORKSPACES * scale))
    with tempfile.TemporaryDirectory(dir=machine.OUT) as large, tempfile.TemporaryDirectory(dir=machine.OUT) as small:
        began = time.monotonic()
        with Node(None, PLAIN, large) as node:
            token, names = create_large(node, users)
            wait_until_quiet(node)
        with Node(None, PLAIN, small) as node:
            tokens = create_small(node, workspaces)
            wait_until_quiet(node)
        samples.add(users=users, workspaces=workspaces, setup_s=round(time.monotonic() - began, 1))
        for _ in range(repeats):
            with Node(0, PLAIN, large) as node:
                samples.add(**rounded({**start_sizes(node, token), **autocomplete(node, token, names)}))
            with Node(0, DORMANCY, small) as node:
                samples.add(**rounded(dormancy(node, tokens)))
            samples.add(**json.loads(programs.output("IDLE_CHANNELS_BENCH", int(IDLE_CHANNELS * scale))))
    return samples


ROWS = {"edge": edge}
