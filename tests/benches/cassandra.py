"""The Cassandra engine on one real node: appends and history pages."""

import json

import programs
from rows import Samples
from servers import Cassandra


def engine(repeats: int, scale: float) -> Samples:
    """Runs the Rust benchmark on a server of its own."""
    programs.build(["CASSANDRA_BENCH"])
    with Cassandra() as server:
        server.warm_up(scale)
        output = programs.output("CASSANDRA_BENCH", server.url("bench"), repeats, scale)
    samples = Samples("cassandra")
    for line in output.splitlines():
        samples.add(**json.loads(line))
    return samples


ROWS = {"cassandra": engine}
