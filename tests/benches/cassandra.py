"""The rows of the Cassandra engine on one real node: appends, history pages, memory, and the CPU cost of a post."""

import contextlib
import json
import os
import re
import subprocess
import time
import urllib.request
from collections import Counter
from unittest import mock

import machine
import programs
from node import PLAIN, Node, Town, write_lines
from rows import Samples, rounded
from servers import Cassandra

CHANNELS = 100
POSTS = 2400
POSTS_PER_SECOND = 300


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


def statements(node: Node) -> Counter:
    with urllib.request.urlopen(f"http://127.0.0.1:{node.port}/metrics", timeout=10) as reply:
        found = re.findall(r'^waggle_cassandra_statements_total\S*kind="(\w+)"\S* (\S+)', reply.read().decode(), re.M)
    return Counter({kind: int(value) for kind, value in found})


def post_cost(server: Cassandra, town: Town, posts: int) -> dict[str, float]:
    """Posts to active channels in turn, and includes the work that follows within a second."""
    hellos, channels = town.hellos(manual=True), write_lines("channels.txt", town.channels)

    def post(count: int) -> None:
        seen = machine.post(town.node.port, len(town.channels), hellos, channels, 1, POSTS_PER_SECOND, count, core=None)
        if seen["acked"] != count:
            raise RuntimeError(f"not all posts were acknowledged: {seen}")
        time.sleep(1)

    post(len(town.channels))
    before, cpu_s = statements(town.node), server.cpu_s()
    post(posts)
    sent, cpu_s = statements(town.node) - before, server.cpu_s() - cpu_s
    each = {f"{kind}s_per_post": count / posts for kind, count in sent.items()}
    return rounded({"posts_per_cpu_s": posts / cpu_s, "statements_per_post": sum(each.values()), **each})


def writes(repeats: int, scale: float) -> Samples:
    """Posts per CPU second of the database, in turn with $WAGGLE_BEFORE if that is set, and then for the engine."""
    samples, bench, posts = Samples("cassandra-writes"), programs.path("CASSANDRA_BENCH"), int(POSTS * scale)
    builds = {"before": os.environ.get("WAGGLE_BEFORE"), "now": machine.WAGGLE}
    with Cassandra() as server:
        server.warm_up(scale)
        with contextlib.ExitStack() as nodes:
            towns = {}
            for name in filter(builds.get, builds):
                settings = {**PLAIN, "cassandra.url": server.url(name), "cassandra.timeout_ms": 20000}
                with mock.patch.object(machine, "WAGGLE", builds[name]):
                    node = nodes.enter_context(Node(None, settings))
                towns[name] = Town(node, 1, [[0]] * max(2, int(CHANNELS * scale)))
                post_cost(server, towns[name], posts)  # warms up this build's statements
            for _ in range(repeats):
                for name, town in towns.items():
                    samples.add(**{f"{name}_{key}": value for key, value in post_cost(server, town, posts).items()})
        command = [bench, server.url("bare"), str(repeats), str(scale), str(server.pid)]
        for line in subprocess.check_output(command, cwd=machine.ROOT, text=True).splitlines():
            samples.add(**json.loads(line))
    return samples


ROWS = {"cassandra": engine, "cassandra-writes": writes}
