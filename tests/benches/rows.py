"""The samples of a benchmark, and steps that several benchmarks share."""
import json
import os
import time

import machine
from machine import Meter
from node import PLAIN, Node


class Samples(dict):
    """Samples by figure; each is printed and kept as it comes."""

    def __init__(self, row):
        super().__init__()
        self.row = row

    def add(self, **figures):
        for name, value in figures.items():
            if isinstance(value, (int, float)) and not isinstance(value, bool):
                self.setdefault(name, []).append(value)
        line = json.dumps({"benchmark": self.row, "at": int(time.time()), **figures})
        print(line, flush=True)
        with open(os.path.join(machine.OUT, "results.jsonl"), "a") as file:
            file.write(line + "\n")


def rounded(figures, digits=3):
    return {name: round(value, digits) for name, value in figures.items()}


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
