"""Cassandra and OpenSearch for one benchmark. Each runs on loopback and ends with its `with` block."""

import contextlib
import json
import os
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import machine
from subjects import connect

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
        connect(port).close()
        fetch_json(f"http://127.0.0.1:{port}/_cluster/health?wait_for_status=yellow")
        yield server, f"http://127.0.0.1:{port}"
