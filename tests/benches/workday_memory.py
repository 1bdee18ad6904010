"""The memory at which one node levels off, after a compressed working day of people with old logs.

| Variable | Default | Meaning |
|---|---|---|
| `WORKDAY_POSTS` | 430 | The posts of each person. The default is eight hours at their real pace. |
| `WORKDAY_DAY_SECONDS` | 1380 | The longest time for the day. On a slow machine, it then has fewer posts. |
"""

import contextlib
import dataclasses
import os
import shlex
import time
from collections.abc import Iterator
from pathlib import Path

import machine
from deployment import CURRENT, Build, Deployment, Figures, field, one_node
from node import metrics
from office import DAY, PEOPLE, POSTS_PER_PERSON_S, Seed, scratch
from rows import Samples
from subjects import UNINDEXED
from workday import LATENCY_SECONDS, add
from workday_costs import CACHE

POSTS_PER_PERSON = int(os.environ.get("WORKDAY_POSTS", "430"))
# The day is divided into this many parts, and ends early if it takes longer than this.
PARTS, DAY_SECONDS_MAX = 10, int(os.environ.get("WORKDAY_DAY_SECONDS", "1380"))
# The day runs at the speed at which the node and its clients take this share of the machine.
CPU_SHARE, FIRST_POSTS_PER_S, ADJUST_SECONDS = 0.85, 150, 5
# With few people, a higher speed would overflow their connections' queues.
SPEED_MAX = 200
# A person's commands come in bursts at such speeds.
QUEUES = {"actors.posts_in_flight_max": 100, "actors.session_mailbox_max": 1024}
# The planner's costs come from two offices of these sizes. The budgets apply to these shares of `WORKDAY_PEOPLE`.
FEW_PEOPLE, MORE_PEOPLE = 100, 400
BUDGETS = {"small": (0.05, 256), "large": (1, 1024)}
# The name of the limit's file in each version of control groups, and where that version is mounted.
CONTROL_GROUPS = {"memory": ("memory.limit_in_bytes", "/sys/fs/cgroup/memory"), "": ("memory.max", "/sys/fs/cgroup")}


def status_mib(deployment: Deployment, name: str) -> float:
    return field(Path(f"/proc/{deployment.pids[0]}/status"), name) / 1024


def run_day(deployment: Deployment) -> list[float]:
    """Returns the anonymous memory in MiB at the end of each part of the day, and prints it."""
    deployment.office.command("introduce")
    began, first = time.monotonic(), deployment.posts
    speed = FIRST_POSTS_PER_S / (deployment.people * POSTS_PER_PERSON_S)
    levels: list[float] = []
    for part in range(1, PARTS + 1):
        end = first + deployment.people * POSTS_PER_PERSON * part / PARTS
        while deployment.posts < end and time.monotonic() - began < DAY_SECONDS_MAX * part / PARTS:
            speed = min(speed, SPEED_MAX)
            deployment.pace(DAY, speed)
            used = deployment.sample(ADJUST_SECONDS)
            cpu_share = (used["total_cores"] + used["client_cores"]) / len(os.sched_getaffinity(0))
            speed *= 0.8 if used["skipped"] else min(1.5, CPU_SHARE / cpu_share)
        levels.append(status_mib(deployment, "RssAnon"))
        print(
            f"# {deployment.posts - first} posts in {time.monotonic() - began:.0f} s: {levels[-1]:.0f} MiB", flush=True
        )
    deployment.finish()
    return levels


def level_figures(deployment: Deployment) -> Figures:
    """Runs the day. The level is the mean of its last three parts."""
    levels = run_day(deployment)
    figures = {"mib": sum(levels[-3:]) / 3, "half_day_mib": levels[PARTS // 2 - 1], "highest_mib": max(levels)}
    return figures | {"people": deployment.people, "posts_per_person": deployment.posts / deployment.people}


def memory(_repeats: int, scale: float) -> Samples:
    """The planner's costs: one sample each of few people, of few with the embedded index, and of more."""
    samples = Samples("workday-memory")
    few, more = (Seed(scale * people / PEOPLE) for people in (FEW_PEOPLE, MORE_PEOPLE))
    for name, seed, settings in (("few", few, UNINDEXED), ("indexed", few, {}), ("all", more, UNINDEXED)):
        with one_node(seed, CURRENT, QUEUES | CACHE | settings) as deployment:
            add(samples, f"{name}.", level_figures(deployment))
    return samples


def create_control_group(limit_bytes: int) -> Path | None:
    """Creates a group with this limit below the process's own, if the machine allows that."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, own = line.split(":", 2)
        if controllers in CONTROL_GROUPS:
            file, mount = CONTROL_GROUPS[controllers]
            group = Path(mount + own, f"workday-{os.getpid()}")
            with contextlib.suppress(OSError):
                group.mkdir()
                if (group / file).exists():
                    (group / file).write_text(str(limit_bytes))
                    return group
                group.rmdir()
    return None


@contextlib.contextmanager
def limited(budget_mib: int) -> Iterator[tuple[Build, dict[str, int]]]:
    """Yields a build that runs under the kernel's limit and finds its budget there, or else the budget's setting."""
    group = create_control_group(budget_mib << 20)
    if group is None:
        print("# no control group can be created, so only node.memory_bytes limits the node", flush=True)
        yield CURRENT, {"node.memory_bytes": budget_mib << 20}
        return
    try:
        with scratch() as folder:
            script = Path(folder, "waggle")
            members, binary = shlex.quote(str(group / "cgroup.procs")), shlex.quote(machine.WAGGLE)
            script.write_text(f'#!/bin/sh\necho $$ > {members} && exec {binary} "$@"\n')
            script.chmod(0o700)
            yield dataclasses.replace(CURRENT, binary=str(script)), {}
    finally:
        group.rmdir()


def within_budget(name: str, seed: Seed, budget_mib: int, samples: Samples, repeats: int) -> None:
    with limited(budget_mib) as (build, settings), one_node(seed, build, QUEUES | settings) as deployment:
        deployment.office.allows_shedding = True
        add(samples, f"{name}.", level_figures(deployment) | {"has_kernel_limit": not settings})
        add(samples, f"{name}.", {"shed_reports": deployment.office.shed_reports})
        deployment.office.allows_shedding = False
        counts = metrics(deployment.ports[0])
        print("#", *(f"{key}={value:.0f}" for key, value in counts.items() if "waggle_memory" in key), flush=True)
        add(samples, f"{name}.", {"unloads": counts.get("waggle_logs_unloaded_total", 0)})
        deployment.pace(DAY)
        for _ in range(repeats):
            used = deployment.sample(LATENCY_SECONDS)
            add(samples, f"{name}.", {figure: used[figure] for figure in ("delivery_p99_ms", "foreign_core")})


def budget(repeats: int, scale: float) -> Samples:
    """A day within each budget, and then the delivery time at the people's real pace."""
    samples = Samples("workday-budget")
    for name, (share, budget_mib) in BUDGETS.items():
        within_budget(name, Seed(scale * share), budget_mib, samples, repeats)
    return samples


ROWS = {"workday-memory": memory, "workday-budget": budget}
