"""Figures from the simulator. They depend on the seed and not on the machine, so each has one run."""

import json
from concurrent.futures import ThreadPoolExecutor

import programs
from rows import Samples

STORM_CLIENTS, CLIENTS_PER_WORKSPACE = 100_000, 1000
MESH_NODES, GOSSIP_NODES = {"small": 30, "large": 300}, {"small": 10, "large": 300}
MESH_NODES_MIN = 12
Figures = dict[str, float]


def counts(scenario: str, *arguments: object) -> Figures:
    return json.loads(programs.output("WAGGLE_SIM", "run", "--json", "--scenario", scenario, *arguments))["counts"]


def membership(*arguments: object) -> list[list[str]]:
    """Returns the cells of the table that the command prints, without its header."""
    lines = programs.output("WAGGLE_SIM", "membership", *arguments).splitlines()[2:]
    return [line.strip("| ").split(" | ") for line in lines]


def mesh(scale: float) -> Figures:
    figures = {}
    for size, nodes in MESH_NODES.items():
        found = counts("mesh", "--nodes", max(MESH_NODES_MIN, int(nodes * scale)))
        figures |= {f"{size}_{name}": count for name, count in found.items() if name.startswith("mesh.")}
    return figures


def storm(scale: float) -> Figures:
    workspaces = max(1, int(STORM_CLIENTS * scale) // CLIENTS_PER_WORKSPACE)
    found = counts("reconnect-storm", "--clients", workspaces * CLIENTS_PER_WORKSPACE)
    figures = {name: count for name, count in found.items() if name.startswith("storm.")}
    for case in ("storm.warm.", "storm.cold."):
        figures[f"{case}reads"] = sum(count for name, count in found.items() if name.startswith(case))
    return figures | {"storm.logs": found["storm.channels"] + workspaces}


def gossip(scale: float) -> Figures:
    figures = {}
    for size, nodes in GOSSIP_NODES.items():
        (row,) = membership("--gossip", "--nodes", max(5, int(nodes * scale)), "--seeds", 1, "--watch-s", 20)
        figures |= {f"{size}_gossip.bytes_per_s": float(row[2]), f"{size}_gossip.death_s": float(row[3].split(",")[1])}
    return figures


def simulated(_repeats: int, scale: float) -> Samples:
    samples = Samples("simulated")
    programs.build(["WAGGLE_SIM"])
    with ThreadPoolExecutor(2) as pool:
        for figures in pool.map(lambda part: part(scale), (storm, mesh, gossip)):
            samples.add(**figures)
    return samples


ROWS = {"simulated": simulated}
