"""The Rust programs of the benchmarks. Cargo builds each one, unless its variable names a build of it."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

import machine

# The commit of the last release, beside which the headline figures are published.
LAST_RELEASE = "c327551f"
# Each build has its arguments, and the variable and Cargo target of each of its programs.
BUILDS = {
    "--release -p cells": {
        "WAGGLE": "--bin=waggle",
        "WAGGLE_OLD_LOGS": "--example=old_logs",
    },
    "--release -p tests-workday": {"WAGGLE_WORKDAY": "--bin=workday"},
    # cells/package/build packages this binary.
    "--profile dist -p cells --features vendored-openssl": {"WAGGLE_DIST": "--bin=waggle"},
    # These plan, fill a store or drive a test. In the build above, the simulator that they depend on would enable
    # Tokio's test clock in the measured binary.
    "--workspace --examples": {
        "WAGGLE_PLANNER": "--bin=waggle",
        "WAGGLE_SEED": "--example=seed",
        "WAGGLE_SUITE": "--test=suite",
    },
}


def build(variables: Iterable[str]) -> None:
    """Sets those of the variables that are unset, with one Cargo command for each profile."""
    unset = [variable for variable in variables if not os.environ.get(variable)]
    for arguments, targets in BUILDS.items():
        wanted = {targets[variable]: variable for variable in unset if variable in targets}
        if not wanted:
            continue
        command = ["cargo", "build", "--locked", "--message-format=json-render-diagnostics", *arguments.split()]
        output = subprocess.check_output([*command, *wanted], cwd=machine.ROOT, text=True)
        artifacts = [message for message in map(json.loads, output.splitlines()) if message.get("executable")]
        built = {"--{kind[0]}={name}".format(**artifact["target"]): artifact["executable"] for artifact in artifacts}
        os.environ.update({variable: built[target] for target, variable in wanted.items()})


def last_release() -> str:
    """Returns a release build of the last release, which it builds from the repository's history if necessary."""
    binary = Path(machine.OUT, f"waggle-{LAST_RELEASE}")
    if binary.exists():
        return str(binary)

    source = Path(machine.OUT, f"source-{LAST_RELEASE}")
    source.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "archive", LAST_RELEASE], cwd=machine.ROOT)
    subprocess.run(["tar", "--extract"], input=archive, cwd=source, check=True)

    command = ["cargo", "build", "--locked", "--release", "-p", "cells", "--bin=waggle", "--target-dir=target"]
    subprocess.run(command, cwd=source, check=True)
    (source / "target/release/waggle").rename(binary)
    shutil.rmtree(source)
    return str(binary)


def path(variable: str) -> str:
    build([variable])
    return str(Path(os.environ[variable]).absolute())


def output(variable: str, *arguments: object) -> str:
    """Runs a program to its end. If it fails, the error includes what it printed."""
    return output_of([path(variable), *map(str, arguments)])


def output_of(command: list[str], **variables: str) -> str:
    result = subprocess.run(command, env=os.environ | variables, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        raise RuntimeError(f"{command} exited with {result.returncode}:\n{result.stdout}")
    return result.stdout
