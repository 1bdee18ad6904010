"""Cassandra and OpenSearch for one benchmark. Each runs on loopback and ends with its `with` block."""

import contextlib
import json
import os
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import machine
from node import PLAIN, Node, Town, write_lines

SCRIPTS = Path(machine.ROOT) / "tests/servers"
# Both compilers and the G1 collector, as in production. The tests' default is a JVM that starts sooner and runs slower.
# The last flag keeps the compilers' threads, so that their time can be counted.
JVM_FLAGS = (
    "-XX:+UseG1GC -XX:MaxGCPauseMillis=300 -XX:InitiatingHeapOccupancyPercent=70 -XX:+ParallelRefProcEnabled "
    "-XX:+AlwaysPreTouch -XX:-UseDynamicNumberOfCompilerThreads"
)
WARM_UP_POSTS, WARM_UP_CHANNELS = 20_000, 32


class Cassandra:
    def __init__(self) -> None:
        self.jmx_port = machine.free_port()

    def __enter__(self) -> Cassandra:
        self.data = Path(tempfile.mkdtemp(prefix="cassandra-", dir=machine.OUT))
        try:
            self.run("start")
            self.run("wait")
        except BaseException:
            self.run("wipe")
            raise
        self.pid = int((self.data / "node1/pid").read_text())
        return self

    def __exit__(self, *_: object) -> None:
        self.run("wipe")

    def run(self, *words: str) -> str:
        jmx = f" -Dcassandra.jmx.local.port={self.jmx_port}"
        own = {"CASSANDRA_DATA": str(self.data), "CASSANDRA_PORT": "auto", "CASSANDRA_HEAP": "2G"}
        own |= {"CASSANDRA_NODES": "1", "CASSANDRA_JVM_FLAGS": JVM_FLAGS + jmx}
        command = [SCRIPTS / "cassandra/cassandra.sh", *words]
        return subprocess.check_output(command, env=os.environ | own, text=True).strip()

    def warm_up(self, scale: float) -> None:
        """Posts in a keyspace of its own, so that the JVM compiles the paths of a write."""
        with Node(None, {**PLAIN, "cassandra.url": self.url("warm_up"), "cassandra.timeout_ms": 20000}) as node:
            town, posts = Town(node, 1, [[0]] * WARM_UP_CHANNELS), int(WARM_UP_POSTS * min(scale, 1))
            files = town.hellos(manual=True), write_lines("channels.txt", town.channels)
            machine.post(node.port, WARM_UP_CHANNELS, *files, 1, 0, posts, core=None)

    def compiler_cpu_s(self) -> float:
        ticks = 0
        for thread in Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name, fields = (thread / "stat").read_text().rsplit(")", 1)
                ticks += sum(map(int, fields.split()[11:13])) if "CompilerThre" in name else 0
        return ticks / machine.TICKS

    def cpu_s(self) -> float:
        """Leaves out the JVM's compilers, which work for minutes after a start and then stop."""
        return machine.cpu_s(self.pid) - self.compiler_cpu_s()

    def stored_bytes(self, keyspace: str) -> int:
        """Returns the size of the keyspace's rows and their index, without overwritten versions."""
        for step in ("flush", "compact"):
            self.run("nodetool", "-p", str(self.jmx_port), step, keyspace)
        tables = self.data / "node1/data" / keyspace
        return sum(path.stat().st_size for part in ("Data", "Index") for path in tables.glob(f"*/*-{part}.db"))

    def url(self, keyspace: str) -> str:
        return f"cassandra://{self.run('contact')}/{keyspace}"


def wait_until_listening(server: machine.Process, port: int) -> None:
    deadline = time.monotonic() + machine.STEP_S
    while server.child.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.2)
    raise RuntimeError(f"the server does not listen on port {port}; see {server.log.name}")


def fetch_json(url: str, method: str = "GET") -> Any:
    with urllib.request.urlopen(urllib.request.Request(url, method=method), timeout=machine.STEP_S) as reply:
        return json.load(reply)


@contextlib.contextmanager
def opensearch() -> Iterator[tuple[machine.Process, str]]:
    """Yields the server and its URL."""
    script, port = str(SCRIPTS / "opensearch/run"), machine.free_port()
    subprocess.run([script], check=True)
    with (
        tempfile.TemporaryDirectory(dir=machine.OUT) as data,
        machine.Process([script, data, str(port), str(machine.free_port())], None, "opensearch") as server,
    ):
        wait_until_listening(server, port)
        fetch_json(f"http://127.0.0.1:{port}/_cluster/health?wait_for_status=yellow")
        yield server, f"http://127.0.0.1:{port}"
