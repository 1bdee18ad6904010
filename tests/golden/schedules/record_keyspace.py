#!/usr/bin/env python3
"""Records a keyspace: cassandra.sh run record_keyspace.py WAGGLE FILE.

The release 427d8617 wrote keyspace.json.gz, and 5e51ed64 wrote keyspace-2.json.gz.
Each holds the same data as data.zip, as the CQL that recreates the keyspace. Needs the package cassandra-driver.
"""

import gzip
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cassandra.cluster import Cluster
from record import fill

CONTACT = os.environ["CASSANDRA_CONTACT"]
KEYSPACE = "recorded_keyspace"
STORE = ["--store", f"cassandra://{CONTACT}/{KEYSPACE}", "--set", "cassandra.timeout_ms=20000"]


def inserts() -> Iterator[str]:
    host, port = CONTACT.split(":")
    with Cluster([host], port=int(port)) as cluster:
        session = cluster.connect()
        for name, table in cluster.metadata.keyspaces[KEYSPACE].tables.items():
            # The timestamps of plain rows decide which write wins. Those of conditional rows need only be past.
            columns = [*table.columns, *(["writetime(value) AS stamp"] if "value" in table.columns else [])]
            for (text,) in session.execute(f"SELECT JSON {', '.join(columns)} FROM {KEYSPACE}.{name}"):
                row = json.loads(text)
                stamp = row.pop("stamp", 1)
                yield f"INSERT INTO {KEYSPACE}.{name} JSON '{json.dumps(row)}' USING TIMESTAMP {stamp}"


def record(data: Path) -> None:
    plan = subprocess.check_output([sys.argv[1], "admin", "store", "migrate", "--dry-run", "--json", *STORE])
    command = [sys.argv[1], "serve", "--data", str(data), "--listen", "127.0.0.1:0", "--bootstrap", "none", *STORE]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        try:
            recorded = fill(data, json.loads(process.stdout.readline())["api_url"])
        finally:
            process.terminate()
    # A table's id must be unique on its server.
    schema = [cql.split(" WITH ID")[0] for step in json.loads(plan)["steps"] for cql in step["statements"]]
    text = json.dumps({**recorded, "statements": [*schema, *inserts()]}).replace(KEYSPACE, "KEYSPACE_NAME")
    Path(sys.argv[2]).write_bytes(gzip.compress(text.encode(), mtime=0))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        record(Path(temporary) / "data")
