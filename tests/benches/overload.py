"""The overload benchmark: a quiet workspace beside a noisy one, threefold overload and a reconnect storm."""

import contextlib
import json
import math
import sys
import time
from pathlib import Path
from typing import Any

import latency
import machine
from machine import Meter, Process, Watch, post
from node import PLAIN, Node, Town, counted, hello, write_lines
from rows import Samples, rounded

QUIET_PER_S = 50
# The noisy workspace uses up its burst in this time.
BURST_S = 1.5
# The sizes of the noisy workspace's posts, each with the factor by which it posts more often than the quiet one.
NOISE = {"small": (128, 100), "large": (30_000, 20)}
# The peak and the overload last this long each, so that both include checkpoints and indexing.
OVERLOAD_S = 10
RECOVERY_MAX_S = 30


class Posters:
    """A workspace whose users each post to a channel of their own."""

    def __init__(self, node: Node, name: str, users: int, connections: int) -> None:
        self.node, self.connections = node, connections
        self.town = Town(node, users, [[user] for user in range(users)], name=name)
        self.hellos = write_lines(f"hellos-{name}.txt", [hello(token, manual=True) for token in self.town.tokens])
        channels = [self.town.channels[number % users] for number in range(connections)]
        self.channels = write_lines(f"channels-{name}.txt", channels)

    def post(self, window: int, rate: float, count: float) -> dict[str, Any]:
        return post(self.node.port, self.connections, self.hellos, self.channels, window, rate, int(count))


def crowd(*words: object) -> Process:
    """Starts a crowd of clients on the clients' core, and waits until it is ready."""
    script = str(Path(machine.HERE, "overload_clients.py"))
    process = Process([sys.executable, script, *map(str, words)], 1, "crowd")
    process.line()
    return process


def quiet_sample(quiet: Posters, name: str, seconds: int, *others: Process) -> dict[str, float]:
    meter = Meter(quiet.node, *others)
    sent = quiet.post(32, QUIET_PER_S, QUIET_PER_S * seconds)
    figures = {"p95_ms": sent["p95_ms"], "refused": sent["refused"], "foreign_core": meter.stop()["foreign_core"]}
    return {f"{name}.{figure}": value for figure, value in figures.items()}


def noisy_neighbour(scale: float) -> dict[str, float]:
    """Acknowledgement latency of a quiet workspace: alone, and beside 48 sockets of another workspace."""
    seconds = latency.seconds(scale)
    with Node(0, PLAIN) as node:
        quiet, noisy = Posters(node, "quiet", 1, 1), Posters(node, "noisy", 1, 1).town
        quiet.post(1, 0, 20)
        figures = quiet_sample(quiet, "alone", seconds)

        for name, (size, factor) in NOISE.items():
            load = (48, max(1, int(factor * QUIET_PER_S * scale)), size, math.ceil(BURST_S + seconds))
            with crowd("noisy", node.port, noisy.tokens[0], noisy.channels[0], *load) as clients:
                print(file=clients.child.stdin, flush=True)
                quiet.post(32, QUIET_PER_S, QUIET_PER_S * BURST_S)
                figures |= quiet_sample(quiet, name, seconds, clients)
                sent = json.loads(clients.line())
            figures |= {f"{name}.noisy_{key}": value for key, value in sent.items()}
        return figures


def threefold(scale: float) -> dict[str, float]:
    """Goodput of one workspace that offers three times its peak, and the time until nothing is shed any more."""
    with Node(0, PLAIN) as node:
        posters = Posters(node, "busy", 100, max(100, int(1000 * scale)))
        posters.post(1, 0, posters.connections)
        # More posts in flight make larger batches, so a short burst chooses the better of two depths.
        bursts = {window: posters.post(window, 0, 20_000 * scale) for window in (1, 4)}
        burst_per_s, window = max((run["acked"] / run["span_s"], window) for window, run in bursts.items())
        sustained = posters.post(window, 0, burst_per_s * OVERLOAD_S)
        peak = sustained["acked"] / sustained["span_s"]
        sent = posters.post(32, 3 * peak, 3 * peak * OVERLOAD_S)
        ended, (level,) = time.monotonic(), counted(node.port, "waggle_overload_level")
        while counted(node.port, "waggle_overload_level") != [0] and time.monotonic() < ended + RECOVERY_MAX_S:
            time.sleep(0.1)
        return {
            "peak_per_s": peak,
            "offered_per_s": (sent["acked"] + sent["refused"]) / sent["span_s"],
            "goodput_per_s": sent["acked"] / sent["span_s"],
            "overload_refused": sent["refused"],
            "overload_level": level,
            "recovery_s": time.monotonic() - ended,
        }


def reconnect_storm(scale: float) -> dict[str, float]:
    """Delivery latency of 20 connected users: alone, and while 10,000 clients of 1,000 other users reconnect."""
    users, seconds = max(10, int(1000 * scale)), latency.seconds(scale)
    with Node(0, PLAIN) as node:
        stormy = Town(node, users, [list(range(first, users, 10)) for first in range(10)], name="stormy")
        calm = Posters(node, "calm", 1, 1)
        command = [Path(machine.OUT, "load"), "post", node.port, 1, calm.hellos, calm.channels, 32, 200, 10**6]
        tokens = write_lines("tokens.txt", stormy.tokens)
        listeners = calm.town.hellos()
        with contextlib.ExitStack() as stack:
            clients = stack.enter_context(crowd("storm", node.port, tokens, 10 * users, seconds))
            watch = stack.enter_context(Watch(node.port, 20, listeners))
            publisher = stack.enter_context(Process(list(map(str, command)), 1, "post"))
            publisher.line()
            time.sleep(0.5)

            watch.reset()
            meter = Meter(node, watch, publisher, clients)
            time.sleep(seconds)
            calm_seen, calm_used = watch.seen(), meter.stop()

            watch.reset()
            meter = Meter(node, watch, publisher, clients)
            storm = json.loads(clients.ask("\n"))
            storm_seen, storm_used = watch.seen(), meter.stop()
        return {
            "reconnected": storm["clients"],
            "reconnect_s": storm["ms"] / 1000,
            "reconnect_retries": storm.get("retries", 0),
            "calm.p99_ms": calm_seen["p99_ms"],
            "calm.foreign_core": calm_used["foreign_core"],
            "storm.p99_ms": storm_seen["p99_ms"],
            "storm.foreign_core": storm_used["foreign_core"],
            "storm.closed": storm_seen["closed"],
        }


def overload(repeats: int, scale: float) -> Samples:
    samples = Samples("overload")
    for _ in range(repeats):
        for part in (noisy_neighbour, threefold, reconnect_storm):
            samples.add(**rounded(part(scale)))
    return samples


ROWS = {"overload": overload}
