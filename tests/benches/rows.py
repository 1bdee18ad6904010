"""The rows: each answers lists of samples by figure, and prints every one of them."""
import contextlib
import json
import os
import time

import machine
import programs
from aliases import FORMER_NAMES
from machine import Meter, Watch, post
from node import PLAIN, Node, Town, write_lines


class Samples(dict):
    """Samples by figure; each is printed and kept as it comes."""

    def __init__(self, row):
        super().__init__()
        self.row = row

    def add(self, **figures):
        for name, value in figures.items():
            if isinstance(value, (int, float)) and not isinstance(value, bool):
                self.setdefault(name, []).append(value)
        line = json.dumps({"benchmark": self.row, "row": FORMER_NAMES.get(self.row, self.row), "at": int(time.time()),
                           **figures})
        print(line, flush=True)
        with open(os.path.join(machine.OUT, "results.jsonl"), "a") as file:
            file.write(line + "\n")


def rounded(figures, digits=3):
    return {name: round(value, digits) for name, value in figures.items()}


def load_phase(node, watch, wanted, publish):
    """Publishes while listeners count; what was seen, the meter and what the publishers saw."""
    watch.reset()
    meter = Meter(node, watch)
    sent = publish()
    seen = watch.settle(wanted)
    return seen, meter.stop(), sent


@contextlib.contextmanager
def crowd(sockets):
    """A node on one core, and listeners on the other; all are in one channel, to which `publish(window, rate, count)` posts."""
    users = 100
    with Node(0, PLAIN) as node:
        town = Town(node, users, [list(range(users))])
        hellos, manual = town.hellos(), town.hellos(manual=True)
        channels = write_lines("channels.txt", town.channels)
        with Watch(node.port, sockets, hellos) as watch:
            yield node, watch, lambda *load: post(node.port, 1, manual, channels, *load)


def idle(node, seconds):
    """Cores that an idle node uses."""
    meter = Meter(node)
    time.sleep(seconds)
    stopped = meter.stop()
    return stopped["server_cpu_s"] / stopped["wall_s"]


def wait_until_quiet(server, cores=0.05):
    """Waits until the log consumers have worked off a set-up, which only the server's CPU time shows for all of them."""
    deadline = time.monotonic() + 2 * machine.STEP_S
    while (used := idle(server, 2)) > cores:
        if time.monotonic() > deadline:
            raise RuntimeError(f"the server still uses {used:.2f} cores after its set-up")


def heartbeat(repeats, scale):
    """idle-connections: CPU of 1,000 idle sockets with pings each 10 s, over 10 s."""
    samples, sockets, users = Samples("idle-connections"), int(1000 * scale), 100
    with Node(0, PLAIN) as node:
        town = Town(node, users, [list(range(users))])
        hellos = town.hellos()
        wait_until_quiet(node)
        with Watch(node.port, sockets, hellos) as watch:
            time.sleep(10)
            for _ in range(repeats):
                watch.reset()
                meter = Meter(node, watch)
                time.sleep(10)
                stopped, seen = meter.stop(), watch.seen()
                samples.add(percent_of_a_core=round(100 * stopped["server_cpu_s"] / stopped["wall_s"], 3),
                            closed=seen["closed"], foreign_core=stopped["foreign_core"])
    return samples


def many_channels(node, users=1000, stride=100):
    """1,000 channels with 10 members each, every user in 10; and who may post where: `stride` users cover all."""
    groups = users // stride
    town = Town(node, users, [[(c - stride * j) % users for j in range(groups)] for c in range(users)])
    lines = [" ".join(town.channels[(u + stride * j) % users] for j in range(groups)) for u in range(stride)]
    return town, write_lines("channels.txt", lines)


def acks(repeats, scale):
    """durable-posts: durable acks with one sender; 10 listening members a channel; both cores free for all."""
    samples, count, sockets = Samples("durable-posts"), int(1000 * scale), 1000
    with Node(None, PLAIN) as node:
        town, channels = many_channels(node)
        hellos, manual = town.hellos(), town.hellos(manual=True)
        with Watch(node.port, sockets, hellos, core=None) as watch:
            for _ in range(repeats):
                wait_until_quiet(node)
                run = lambda: post(node.port, 1, manual, channels, 1, 0, count, core=None)
                seen, meter, sent = load_phase(node, watch, count * 10, run)
                samples.add(one_p50_ms=sent["p50_ms"], one_p99_ms=sent["p99_ms"], one_refused=sent["refused"],
                            one_missing=count * 10 - seen["deliveries"], one_foreign_core=meter["foreign_core"])
    return samples


def ready(repeats, _scale):
    """Time from the start of the process to its ready line, on an empty directory."""
    samples = Samples("ready")
    for _ in range(max(repeats, 5)):
        load = os.getloadavg()[0]
        with Node(None) as node:
            samples.add(ready_ms=round(node.ready_ms, 1), load=round(load, 2))
    return samples


def restarts(samples, repeats, data, hellos, channels):
    """Times starts on the data of a killed node, and kills each of them under load."""
    size = os.path.getsize(os.path.join(data, "store.redb")) >> 20
    for _ in range(repeats):
        with Node(None, PLAIN, data) as node:
            samples.add(ready_ms=round(node.ready_ms, 1), store_mib=size, load=round(os.getloadavg()[0], 2))
            under_load(node, hellos, channels)


def under_load(node, hellos, channels):
    """Posts for two seconds; the node is then killed while more are on their way."""
    command = [os.path.join(machine.OUT, "load"), "post", str(node.port), "100", hellos, channels, "8", "0", "1000000"]
    with machine.Process(command, None, "post") as publisher:
        publisher.line()
        time.sleep(2)
        node.child.kill()
        node.child.wait(30)


def commit(repeats, _scale):
    """group-commit: group commit of 64 senders beside a bare fdatasync loop; a Rust bench of its own."""
    samples = Samples("group-commit")
    with machine.Process([programs.path("COMMIT_BENCH"), str(repeats)], None, "commit") as bench:
        for _ in range(repeats):
            samples.add(**json.loads(bench.line()))
    return samples


ROWS = {
    "group-commit": commit,
    "idle-connections": heartbeat,
    "durable-posts": acks,
    "ready": ready,
}
