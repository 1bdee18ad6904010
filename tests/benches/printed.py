"""Benchmarks that collect the figures that a kill test prints."""

import re
import shutil
import tempfile
from pathlib import Path

import machine
import programs
from deployment import BUILDS
from rows import Samples

KILLS, LISTENERS = 20, 5000
# Vitess takes much of the machine.
VITESS_LISTENERS = 200
SECONDS = {"s": 1, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}


def run_kill_test(name: str, binary: str = machine.WAGGLE, **size: str) -> str:
    """Returns the test's output. The suite starts the `waggle` in its own directory."""
    with tempfile.TemporaryDirectory(dir=machine.OUT) as folder:
        Path(folder, "waggle").symlink_to(Path(binary).absolute())
        suite = shutil.copy(programs.path("WAGGLE_SUITE"), folder)
        return programs.output_of([suite, "--nocapture", name], **size)


def postgres_failover(repeats: int, scale: float) -> Samples:
    """A backup, and then the loss of the primary, under the kill test's load."""
    samples, sockets = Samples("postgres-failover"), str(max(1, int(LISTENERS * scale)))
    for _ in range(repeats):
        output = run_kill_test("kill::postgres::a_killed_primary", WAGGLE_SOCKETS=sockets)
        waits = re.findall(r"the (backup|promotion): the longest wait was ([\d.]+) s", output)
        samples.add(**{f"{event}_s": float(seconds) for event, seconds in waits})
    return samples


def vitess_changes(repeats: int, scale: float) -> Samples:
    """A reshard, a planned reparent and the loss of a shard, under the kill test's load."""
    samples, sockets = Samples("vitess-changes"), str(max(1, int(VITESS_LISTENERS * scale)))
    for _ in range(repeats):
        for test in ("a_split", "a_reparent"):
            output = run_kill_test(f"kill::mysql::{test}", WAGGLE_SOCKETS=sockets)
            waits = re.findall(r"the (reshard|reparent|other shard): the longest wait was ([\d.]+) s", output)
            samples.add(**{f"{event.replace(' ', '_')}_s": float(seconds) for event, seconds in waits})
    return samples


def kills(_repeats: int, scale: float) -> Samples:
    """The cluster's kill test, in which each kill is a sample."""
    samples = Samples("kills")
    size = {"WAGGLE_KILLS": str(max(1, int(KILLS * scale))), "WAGGLE_SOCKETS": str(max(1, int(LISTENERS * scale)))}
    for build in BUILDS:
        names = [build.prefix + name for name in ("any_s", "connected_s", "caught_up_s")]
        output = run_kill_test("kill::nodes::", build.binary, **size)
        for waits in re.findall(r"Kill\(\d+\): (.*)", output):
            seconds = [float(number) * SECONDS[unit] for number, unit in re.findall(r"([\d.]+)([mµn]?s)", waits)]
            samples.add(**dict(zip(names, seconds, strict=True)))
    return samples


ROWS = {"kills": kills, "postgres-failover": postgres_failover, "vitess-changes": vitess_changes}
