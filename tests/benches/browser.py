"""The web client in Chromium. Needs Node.js and Chromium; cells/web/browser/targets.bench.ts does the measuring."""

import json
import os
import subprocess
from pathlib import Path

import machine
from rows import Samples


def browser(repeats: int, scale: float) -> Samples:
    """First load, switching channels, scrolling a long channel, and typing under load."""
    directory = Path(machine.ROOT, "cells", "web")
    if not (directory / "node_modules").is_dir():
        subprocess.run(["npm", "ci", "--no-audit", "--no-fund"], cwd=directory, check=True)
    environment = {
        **os.environ,
        "WAGGLE": str(Path(machine.WAGGLE).resolve()),
        "WAGGLE_BENCH_SCALE": str(scale),
        "WAGGLE_BENCH_REPEATS": str(repeats),
    }
    command = ["npm", "run", "test:browser"]
    meter = machine.Meter()
    result = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise SystemExit(f"the browser benchmark failed:\n{result.stdout}{result.stderr}")
    samples = Samples("browser")
    samples.add(foreign_core=meter.stop()["foreign_core"])
    for line in result.stdout.splitlines():
        if line.startswith("SAMPLE "):
            samples.add(**json.loads(line.removeprefix("SAMPLE ")))
    return samples


ROWS = {"browser": browser}
