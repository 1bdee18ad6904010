"""Starts and takeovers just after workspaces were created, so that all their logs are recently active."""

import contextlib
from collections.abc import Callable

import machine
from deployment import BUILDS
from node import Operator
from office import scratch
from postgres import Postgres
from rows import Samples, rounded, wait_until_quiet
from scale import Installation
from search import wait_until_indexed
from servers import Cassandra

# The larger number of workspaces on each engine. The smaller one is a tenth of it.
WORKSPACES = {"embedded": 5000, "postgres": 2000, "cassandra": 1000}


def create(installation: Installation, workspaces: int) -> None:
    """Creates workspaces with a user in a channel each, and stops the node."""
    names = [f"new{number}" for number in range(workspaces)]
    with installation.start() as node:
        node.ask_all([("workspace.create", {"name": name}) for name in names])
        for verb in ("user.create", "channel.create"):
            node.ask_all([(verb, {"workspace": name, "name": "first"}) for name in names])
        node.ask_all([("channel.join", {"workspace": name, "channel": "first", "user": "first"}) for name in names])

        wait_until_indexed(Operator(node.operator))
        wait_until_quiet(node)
        node.child.terminate()
        node.child.wait(machine.STEP_S)


def compare(samples: Samples, engine: str, repeats: int, scale: float, url_of: Callable[[str], str]) -> None:
    large = int(WORKSPACES[engine] * scale)
    with contextlib.ExitStack() as stack:
        installations = {}
        for build in BUILDS:
            for size, workspaces in (("small", large // 10), ("large", large)):
                url = url_of(f"{size}{len(installations)}")
                installation = Installation(stack.enter_context(scratch()), url, build.binary)
                create(installation, workspaces)
                installations[f"{build.prefix}{engine}.{size}."] = installation

        for prefix, installation in [*installations.items()] * repeats:
            samples.add(**rounded({prefix + name: value for name, value in installation.measure().items()}))


def on_every_engine(repeats: int, scale: float) -> Samples:
    samples = Samples("scale-new")
    compare(samples, "embedded", repeats, scale, lambda _: "")
    with Postgres() as server:
        compare(samples, "postgres", repeats, scale, lambda schema: f"{server.url}?schema={schema}")
    with Cassandra() as server:
        compare(samples, "cassandra", repeats, scale, server.url)
    return samples


ROWS = {"scale-new": on_every_engine}
