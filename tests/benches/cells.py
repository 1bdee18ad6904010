"""The row of cells: three cells of two nodes, with one workspace on each block and sockets that follow go-aways."""

import asyncio
import contextlib
import json
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import latency
import machine
from node import PLAIN, Cluster, hello, write_lines
from rows import Samples

BLOCKS = 256
SOCKETS = 2000
CONNECTING_MAX = 32
# The number of workspaces that post, and their total rate.
POSTERS = 20
POSTS_PER_S = 200
# How long the affected workspaces post from the start of a drain: the drain's target.
DRAIN_POSTING_S = 10
DRAINED, DRAINED_NODES = "cell-2", ("node-3", "node-4")


class Workspace(NamedTuple):
    """A workspace with one user and one channel."""

    id: str
    token: str
    channel: str


def create_workspaces(cluster: Cluster) -> list[Workspace]:
    """Creates one workspace on each block."""
    created = cluster.ask_all([("workspace.create", {"name": f"w{block}", "block": block}) for block in range(BLOCKS)])
    ids = [answer["id"] for answer in created]

    def in_each(verb: str, **args: str) -> list[Any]:
        return cluster.ask_all([(verb, {"workspace": workspace, **args}) for workspace in ids])

    in_each("user.create", name="ann")
    channels = in_each("channel.create", name="tea")
    in_each("channel.join", channel="tea", user="ann")
    tokens = in_each("token.create", user="ann")
    return [Workspace(ids[at], tokens[at]["token"], channels[at]["id"]) for at in range(BLOCKS)]


def homes(cluster: Cluster, workspaces: list[Workspace]) -> list[str]:
    """Returns the home cell of each workspace."""
    asks = [("cluster.placement", {"workspace": workspace.id, "channel": "tea"}) for workspace in workspaces]
    return [answer["placement"]["home"] for answer in cluster.ask_all(asks)]


def client_frame(opcode: int, payload: bytes) -> bytes:
    """Encodes a WebSocket frame of fewer than 126 bytes, with a mask of zeros."""
    return bytes([0x80 | opcode, 0x80 | len(payload), 0, 0, 0, 0]) + payload


class Listeners:
    """Native sockets that connect at their preferred gateway and follow go-aways. They run in their own thread."""

    def __init__(self, entry_url: str, tokens: list[str]) -> None:
        self.entry_url, self.count = entry_url, len(tokens)
        self.at_home = 0
        self.errors = 0
        self.loop = asyncio.new_event_loop()
        self.task = self.loop.create_task(self.run(tokens))
        self.thread = threading.Thread(target=self.loop.run_until_complete, args=[self.task], daemon=True)
        self.thread.start()

    async def run(self, tokens: list[str]) -> None:
        self.connecting = asyncio.Semaphore(CONNECTING_MAX)
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.gather(*map(self.listen, tokens))

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self.task.cancel)
        self.thread.join(machine.STEP_S)

    async def listen(self, token: str) -> None:
        url = self.entry_url
        while True:
            try:
                url = await self.connection(url, token)
            except OSError, EOFError:
                self.errors += 1
                url = self.entry_url
                await asyncio.sleep(0.25)

    async def connection(self, url: str, token: str) -> str:
        """Runs one connection, and returns the URL of the next one."""
        with contextlib.ExitStack() as cleanup:
            async with self.connecting:
                reader, writer = await asyncio.open_connection("127.0.0.1", urlsplit(url).port)
                cleanup.callback(writer.close)
                writer.write(
                    "GET /connect HTTP/1.1\r\nHost: bench\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
                    f"Sec-WebSocket-Protocol: waggle.v1.json\r\nAuthorization: Bearer {token}\r\n\r\n".encode()
                )
                if b" 101 " not in await reader.readuntil(b"\r\n\r\n"):
                    raise EOFError
                writer.write(client_frame(1, b'{"id":"1","hello":{"manual":true}}'))
                home = (await self.until("welcome", reader, writer)).get("home", url)
            if home != url:
                return home
            self.at_home += 1
            try:
                away = await self.until("goAway", reader, writer)
            finally:
                self.at_home -= 1
            await asyncio.sleep(away.get("delayMs", 0) / 1000)
            return away["address"]

    @staticmethod
    async def until(kind: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> dict[str, Any]:
        """Returns the next server frame of this kind, and answers pings meanwhile."""
        while True:
            first, size = await reader.readexactly(2)
            if size >= 126:
                size = int.from_bytes(await reader.readexactly(2 if size == 126 else 8), "big")
            opcode, payload = first & 15, await reader.readexactly(size)
            if opcode == 8:
                raise EOFError
            if opcode == 9:
                writer.write(client_frame(10, payload))
            elif opcode == 1 and kind in (frame := json.loads(payload)):
                return frame[kind]

    def settle(self) -> None:
        """Waits until every socket is connected at its preferred gateway."""
        deadline = time.monotonic() + machine.STEP_S
        while self.at_home < self.count:
            if time.monotonic() > deadline:
                raise RuntimeError(f"only {self.at_home} of {self.count} sockets are connected")
            time.sleep(0.005)


@contextlib.contextmanager
def posting(port: int, workspaces: list[Workspace], seconds: int) -> Iterator[dict[str, Any]]:
    """Posts on a fixed schedule. The yielded dictionary holds the results once the block has ended."""
    hellos = write_lines(f"hellos-{port}.txt", [hello(workspace.token, manual=True) for workspace in workspaces])
    channels = write_lines(f"channels-{port}.txt", [workspace.channel for workspace in workspaces])
    total, result = POSTS_PER_S * seconds, {}
    words = ["post", port, len(workspaces), hellos, channels, 32, POSTS_PER_S, total]
    with machine.Process([str(Path(machine.OUT, "load")), *map(str, words)], None, f"post-{port}") as publisher:
        publisher.line()
        yield result
        result.update(json.loads(publisher.line()))
    if result["closed"]:
        raise RuntimeError(f"{result['closed']} senders' connections were closed, so their posts were not sent")
    result["failed"] = total - result["acked"]


def order(cluster: Cluster, listeners: Listeners, *words: str) -> float:
    """Runs `waggle cluster`. Returns the seconds until it has exited and every socket has reconnected."""
    began = time.monotonic()
    command = [machine.WAGGLE, "cluster", "--node", cluster.operator, *words]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=machine.STEP_S)
    listeners.settle()
    return round(time.monotonic() - began, 3)


def at_rest(cluster: Cluster, others: list[Workspace], seconds: int) -> dict[str, float]:
    meter = machine.Meter(cluster)
    with posting(cluster.gateways["node-1"], others, seconds) as beside:
        pass
    return beside | meter.stop()


def in_drains(
    cluster: Cluster, listeners: Listeners, others: list[Workspace], affected: list[Workspace], seconds: int
) -> tuple[dict[str, float], dict[str, float]]:
    """Times one drain, and then drains and undrains for a whole sample. Returns the other cell's view and the times."""
    errors = listeners.errors
    figures = {"step_s": order(cluster, listeners, "drain", DRAINED, "--percent", "1")}

    # An undrain asks these senders to reconnect, which the load generator cannot do, so they end before it.
    with posting(cluster.gateways["node-5"], affected, DRAIN_POSTING_S) as moved:
        figures["drain_s"] = order(cluster, listeners, "drain", DRAINED)
    figures["undrain_s"] = order(cluster, listeners, "undrain", DRAINED)

    meter = machine.Meter(cluster)
    with posting(cluster.gateways["node-1"], others, seconds) as beside:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            order(cluster, listeners, "drain", DRAINED)
            order(cluster, listeners, "undrain", DRAINED)

    figures |= {"longest_wait_in_drain_ms": moved["max_ms"], "socket_errors_in_drains": listeners.errors - errors}
    return beside | meter.stop() | {"failed": beside["failed"] + moved["failed"]}, figures


def after_death(
    cluster: Cluster, listeners: Listeners, others: list[Workspace], affected: list[Workspace], seconds: int
) -> tuple[dict[str, float], dict[str, float]]:
    """Kills a cell early in the sample. Returns what the other cell saw, and the wait in the killed one."""
    with (
        posting(cluster.gateways["node-1"], others, seconds) as beside,
        posting(cluster.gateways["node-5"], affected, seconds) as orphaned,
    ):
        time.sleep(0.5)
        for name in DRAINED_NODES:
            cluster.crash(name)
        # The meter cannot read the CPU time of a process that has ended.
        meter = machine.Meter(cluster)
    beside |= meter.stop() | {"failed": beside["failed"] + orphaned["failed"]}

    for name in DRAINED_NODES:
        cluster.start(name)
    time.sleep(1)
    order(cluster, listeners, "rebalance")
    return beside, {"longest_wait_after_death_ms": orphaned["max_ms"]}


def repetition(
    cluster: Cluster, listeners: Listeners, others: list[Workspace], affected: list[Workspace], seconds: int
) -> dict[str, float]:
    """Measures a calm period, a 1 % step, drains, and the death of a cell."""
    seen = {"calm": at_rest(cluster, others, seconds)}
    seen["drain"], drain = in_drains(cluster, listeners, others, affected, seconds)
    seen["death"], death = after_death(cluster, listeners, others, affected, seconds)

    figures = {f"{name}.{key}": seen[name][key] for name in seen for key in ("p99_ms", "max_ms", "foreign_core")}
    return figures | drain | death | {"failed_posts": sum(sample["failed"] for sample in seen.values())}


def drains(repeats: int, scale: float) -> Samples:
    """The time of a drain and of a 1 % step, the wait after a cell's death, and the latency in the other cells."""
    samples = Samples("cells")
    with Cluster(2, settings=PLAIN, cells=3) as cluster:
        workspaces = create_workspaces(cluster)
        tokens = [workspaces[at % BLOCKS].token for at in range(max(1, int(SOCKETS * scale)))]
        with contextlib.closing(Listeners(f"ws://127.0.0.1:{cluster.gateways['node-1']}/", tokens)) as listeners:
            order(cluster, listeners, "rebalance")
            before = homes(cluster, workspaces)
            order(cluster, listeners, "drain", DRAINED)
            after = homes(cluster, workspaces)
            moves = [(workspace, before[at], after[at]) for at, workspace in enumerate(workspaces)]
            order(cluster, listeners, "undrain", DRAINED)
            others = [workspace for workspace, old, _ in moves if old == "cell-1"][:POSTERS]
            # These post at a gateway of the cell that inherits them, so a drain does not move their connections.
            affected = [workspace for workspace, old, new in moves if (old, new) == (DRAINED, "cell-3")][:POSTERS]
            for _ in range(repeats):
                samples.add(**repetition(cluster, listeners, others, affected, latency.seconds(scale)))
    return samples


ROWS = {"cells": drains}
