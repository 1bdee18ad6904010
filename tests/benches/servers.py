"""Cassandra, Valkey and OpenSearch for one benchmark. Each runs on loopback and ends with its `with` block."""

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

SCRIPTS = Path(machine.ROOT) / "tests/servers"


class Cassandra:
    def __enter__(self) -> "Cassandra":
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

    def run(self, verb: str) -> str:
        own = {"CASSANDRA_DATA": str(self.data), "CASSANDRA_PORT": "auto", "CASSANDRA_HEAP": "2G"}
        command = [SCRIPTS / "cassandra/cassandra.sh", verb]
        return subprocess.check_output(command, env=os.environ | own, text=True).strip()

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
def valkey() -> Iterator[tuple[machine.Process, int]]:
    """Yields the server and its port."""
    script, port = str(SCRIPTS / "valkey"), machine.free_port()
    subprocess.run([script, "fetch"], check=True)
    with machine.Process([script, "run", "--port", str(port)], None, "valkey") as server:
        wait_until_listening(server, port)
        yield server, port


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
