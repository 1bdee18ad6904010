"""The row of the Cassandra engine: appends beside the bare driver, history pages and memory, on one real node."""

import json
import os
import subprocess
from pathlib import Path

import machine
from rows import Samples

SCRIPT = Path(machine.ROOT) / "tests/servers/cassandra/cassandra.sh"


def engine(repeats: int, scale: float) -> Samples:
    """Runs the Rust benchmark on a server of its own. $CASSANDRA_BENCH names a build of it to use."""
    built = os.environ.get("CASSANDRA_BENCH")
    target = ["-q", "--profile", "dist", "-p", "cells", "--example", "cassandra"]
    bench = [built] if built else ["cargo", "run", *target, "--"]
    if not built:
        subprocess.run(["cargo", "build", *target], check=True, cwd=machine.ROOT)
    with_url = ["sh", "-c", f'"$@" "cassandra://$CASSANDRA_CONTACT/bench" {repeats} {scale}', "sh"]
    env = {"CASSANDRA_HEAP": "1G", **os.environ, "CASSANDRA_PORT": "auto", "CASSANDRA_CLUSTER": f"bench-{os.getpid()}"}
    command = [SCRIPT, "run", *with_url, *bench]
    output = subprocess.run(command, check=True, cwd=machine.ROOT, env=env, stdout=subprocess.PIPE, text=True).stdout
    samples = Samples("cassandra")
    for line in output.splitlines():
        samples.add(**json.loads(line))
    return samples


ROWS = {"cassandra": engine}
