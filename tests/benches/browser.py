"""The web client in Chromium. Needs Node.js and Chromium; cells/web/browser/targets.bench.ts does the measuring."""

import json
import os
import subprocess

import machine
from rows import Samples


def browser(repeats: int, scale: float) -> Samples:
    """First load, switching channels, scrolling a long channel, and typing under load."""
    directory = os.path.join(machine.ROOT, "cells", "web")
    if not os.path.isdir(os.path.join(directory, "node_modules")):
        subprocess.run(["npm", "ci", "--no-audit", "--no-fund"], cwd=directory, check=True)
    environment = {
        **os.environ,
        "WAGGLE": os.path.abspath(machine.WAGGLE),
        "WAGGLE_BENCH_SCALE": str(scale),
        "WAGGLE_BENCH_REPEATS": str(repeats),
    }
    command = ["npm", "run", "test:browser"]
    result = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise SystemExit(f"the browser benchmark failed:\n{result.stdout}{result.stderr}")
    samples = Samples("browser")
    for line in result.stdout.splitlines():
        if line.startswith("SAMPLE "):
            samples.add(**json.loads(line.removeprefix("SAMPLE ")))
    return samples


ROWS = {"browser": browser}
