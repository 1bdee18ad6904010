"""The cost of a post with the rest of a working day, and the people that one core carries.

| Variable | Default | Meaning |
|---|---|---|
| `WAGGLE_BASELINE` | None | A build of the last release. It is measured as well as `WAGGLE`. |
| `WORKDAY_CLIENT` | `current` | The web client with `WAGGLE`: `released` is that of 0.4.0, `baseline` of 0.2.0. |
| `WORKDAY_PEOPLE` | 2000 | The rate and the time of the set-up grow with it. A database serves half of them. |
| `WORKDAY_SECONDS` | 10 | The length of the warm-up. The samples are in proportion, and a latency's lasts 30 s. |
| `WAGGLE_SEEDS` | target/benches/seeds | Keeps the stores with the people's past. |
"""

import collections
import contextlib
import functools
import math
import os
import time
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path

import latency
import machine
import programs
from deployment import (
    BUILDS,
    CURRENT,
    Build,
    Deployment,
    Figures,
    on_database,
    one_node,
    restored,
    six_nodes,
    young_node,
)
from node import Node, Town
from office import DAY, IDLE, POSTS_ALONE, SETTINGS, Mix, Seed, admin, scratch
from rows import Samples, rounded
from scale import post_all
from servers import Cassandra
from subjects import UNINDEXED

SECONDS = float(os.environ.get("WORKDAY_SECONDS", "10"))
LATENCY_SECONDS = latency.SAMPLE_SECONDS * SECONDS / 10
# A cluster's sample covers the work that its nodes do once a minute.
CLUSTER_SECONDS = 6 * SECONDS
# In the busy day, people act this many times as often.
BUSY_SPEED = 3
# A database serves this share of the people, because it shares the cores with the node and the clients.
DATABASE_SCALE = 0.5
# The index's commit and the store's checkpoint follow the last post within the first time. People who have just
# become idle send their heartbeats together, so only a multiple of the second gives the mean.
SETTLE_SECONDS, HEARTBEAT_SECONDS = 3.2 * SECONDS, 2 * SECONDS
# An idle store writes its checkpoint within this time. With fewer people, a day reaches none within a sample's limit.
IDLE_CHECKPOINT_SECONDS, WHOLE_CYCLE_PEOPLE_MIN = 5, 2000
# One sender posts this many messages in a row, and pauses so that the store does not grow by much.
SEQUENTIAL_POSTS, SEQUENCE_PAUSE_SECONDS = 100, 1
FILE_POSTS, FILE_CHANNELS = 32_000, 32
DELIVERY_P99_MS_MAX = 100
# The search for the limit changes the speed by these factors: first in short trials, and then in long ones.
LIMIT_FIRST_STEP, LIMIT_STEP = 1.5, 1.15
LIMIT_FIRST_SPEED, LIMIT_SPEED_MIN = 2, 0.25
LIMIT_SECONDS_MIN = 6 * SECONDS


def add(samples: Samples, prefix: str, figures: Figures) -> None:
    samples.add(**rounded({prefix + name: value for name, value in figures.items()}, 4))


def phase(deployment: Deployment, mix: Mix, seconds: float, speed: float = 1) -> Figures:
    deployment.pace(mix, speed)
    figures = deployment.sample(seconds)
    deployment.finish()
    return figures


def at_rest(deployment: Deployment) -> Figures:
    """Returns a sample without actions, after the deferred work. It covers a whole cycle of the heartbeats."""
    deployment.pace(IDLE)
    time.sleep(SETTLE_SECONDS)
    used = deployment.sample(HEARTBEAT_SECONDS)
    deployment.finish()
    return used


@contextlib.contextmanager
def each_build(
    start: Callable[[Build], contextlib.AbstractContextManager], builds: list[Build] = BUILDS
) -> Iterator[dict[str, Deployment]]:
    """Yields a warm deployment of each build, by its prefix. While one is measured, the other is idle."""
    with contextlib.ExitStack() as stack:
        deployments = {build.prefix: stack.enter_context(start(build)) for build in builds}
        for deployment in deployments.values():
            deployment.warm_up(SECONDS)
        yield deployments


def measure_days(
    samples: Samples,
    deployments: dict[str, Deployment],
    repeats: int,
    seconds: float = LATENCY_SECONDS,
    is_whole: bool = False,
) -> None:
    """With `is_whole`, a sample runs from one checkpoint of the embedded store to the next, so it has all its work."""
    for prefix, deployment in [*deployments.items()] * repeats:
        # A deployment that is measured alone keeps its pace between the samples.
        if not deployment.is_working:
            deployment.pace(DAY)
        wait = deployment.wait_for_checkpoint if is_whole else time.sleep
        add(samples, f"{prefix}day.", deployment.sample(seconds, wait))
        if len(deployments) > 1:
            deployment.finish()
            time.sleep(IDLE_CHECKPOINT_SECONDS)


def post_in_sequence(deployment: Deployment, seconds: float) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        deployment.office.command("sequence", posts=SEQUENTIAL_POSTS)
        time.sleep(SEQUENCE_PAUSE_SECONDS)


def measure_parts(samples: Samples, deployments: dict[str, Deployment]) -> None:
    """Takes one sample each of no posts, posts alone, and one sender."""
    for prefix, deployment in deployments.items():
        deployment.finish()
        add(samples, f"{prefix}idle.", at_rest(deployment))
        add(samples, f"{prefix}alone.", phase(deployment, POSTS_ALONE, SECONDS / 2))
        used = deployment.sample(LATENCY_SECONDS, functools.partial(post_in_sequence, deployment))
        add(samples, f"{prefix}one_sender.", {name: used[name] for name in ("ack_p50_ms", "foreign_core")})
        add(samples, prefix, {"people": deployment.people})


def measure_growth(
    samples: Samples, deployment: Deployment, stored_bytes: Callable[[], float], day: Callable[[], object]
) -> None:
    """Measures the store's growth per post while `day` runs, and then under posts alone."""
    size, posts = stored_bytes(), deployment.posts
    for name, run in (("day", day), ("alone", lambda: phase(deployment, POSTS_ALONE, SECONDS / 2, 3 * BUSY_SPEED))):
        run()
        deployment.finish()
        grown = stored_bytes()
        add(samples, f"{name}.", {"stored_bytes": (grown - size) / (deployment.posts - posts)})
        size, posts = grown, deployment.posts


def row_bytes(node: Node) -> int:
    """Returns the size of the embedded store's rows, which is that of an unpacked backup."""
    with scratch() as folder:
        admin(machine.WAGGLE, "--node", node.operator, "backup", f"{folder}/backup.zip")
        with zipfile.ZipFile(f"{folder}/backup.zip") as backup:
            return sum(entry.file_size for entry in backup.infolist())


def file_factor(posts: int) -> float:
    """Returns the growth of the embedded store's file over that of its rows, under live posts.

    A sample of the day is too short for this: its checkpoints copy more pages than its rows fill.
    """
    with Node(None, SETTINGS | UNINDEXED) as node:
        town, file = Town(node, FILE_CHANNELS, [[user] for user in range(FILE_CHANNELS)]), Path(node.data, "store.redb")
        rows, blocks = row_bytes(node), file.stat().st_blocks
        post_all(node, town, posts, window=4)
        rows = row_bytes(node) - rows
        node.child.terminate()
        node.child.wait(machine.STEP_S)
        return 512 * (file.stat().st_blocks - blocks) / rows


def embedded(repeats: int, scale: float) -> Samples:
    samples, seed, factor = Samples("workday"), Seed(scale), file_factor(int(FILE_POSTS * min(scale, 1)))
    samples.add(file_factor=round(factor, 3))
    with each_build(lambda build: one_node(seed, build, {})) as deployments:
        measure_days(samples, deployments, repeats, is_whole=seed.people >= WHOLE_CYCLE_PEOPLE_MIN)
        measure_parts(samples, deployments)
    # Counting the rows takes a backup, which would be slow with the old logs.
    with young_node(seed) as young:
        day = functools.partial(phase, young, DAY, SECONDS / 2, BUSY_SPEED)
        measure_growth(samples, young, lambda: factor * row_bytes(young.server), day)
    return samples


def of_builds(repeats: int, scale: float) -> Samples:
    """The day of one node with the packages' binary, beside that of the other builds."""
    samples = Samples("workday-builds")
    seed = Seed(scale)
    dist = Build(programs.path("WAGGLE_DIST"), CURRENT.client, "dist.")
    with each_build(lambda build: one_node(seed, build, {}), [*BUILDS, dist]) as deployments:
        measure_days(samples, deployments, repeats, is_whole=seed.people >= WHOLE_CYCLE_PEOPLE_MIN)
    return samples


def in_cluster(repeats: int, scale: float) -> Samples:
    """The planner counts the index separately, so it is off."""
    samples, seed = Samples("workday-cluster"), Seed(scale)
    with each_build(lambda build: six_nodes(seed, build, UNINDEXED)) as deployments:
        measure_days(samples, deployments, repeats, seconds=CLUSTER_SECONDS)
        measure_parts(samples, deployments)
    return samples


def measure_rates(
    samples: Samples, prefix: str, deployment: Deployment, speeds: dict[str, float], repeats: int
) -> None:
    """Measures the day, and then these faster ones."""
    measure_days(samples, {prefix: deployment}, repeats)
    for name, speed in speeds.items():
        deployment.pace(DAY, speed)
        for _ in range(repeats):
            add(samples, f"{prefix}{name}.", deployment.sample(LATENCY_SECONDS))


def measure_database(
    samples: Samples, deployment: Deployment, stored_bytes: Callable[[], float], speeds: dict[str, float], repeats: int
) -> None:
    deployment.warm_up(SECONDS)
    measure_growth(samples, deployment, stored_bytes, lambda: measure_rates(samples, "", deployment, speeds, repeats))
    measure_parts(samples, {"": deployment})


def on_cassandra(repeats: int, scale: float) -> Samples:
    samples, seed = Samples("workday-cassandra"), Seed(DATABASE_SCALE * scale)
    with (
        Cassandra() as server,
        restored(seed, url := server.url("day")) as data,
        on_database(seed, server, url, data) as deployment,
    ):
        measure_database(samples, deployment, lambda: server.stored_bytes("day"), {"busy": BUSY_SPEED}, repeats)
    return samples


def highest_speed(is_carried: Callable[[float], bool], speed: float, step: float) -> float:
    """Multiplies or divides `speed` by `step` until the result changes. Returns the highest that was carried, or 0."""
    low, high = 0.0, math.inf
    while not low or high == math.inf:
        if speed < LIMIT_SPEED_MIN:
            return 0
        low, high, speed = (speed, high, speed * step) if is_carried(speed) else (low, speed, speed / step)
    return low


def trial(deployment: Deployment, speed: float, seconds: float, wait: Callable[[float], None]) -> Figures:
    deployment.pace(DAY, speed, heartbeat_speed=speed)
    used = deployment.sample(seconds, wait) | {"people": speed * deployment.people, "mib": deployment.memory_mib()}
    deployment.finish()
    result = f"p99 {used.get('delivery_p99_ms')} ms, {used['total_cores']:.2f} cores"
    print(f"# {used['people']:.0f} people for {used['seconds']:.0f} s: {result}", flush=True)
    return used


def is_timely(used: Figures) -> bool:
    return used.get("delivery_p99_ms", math.inf) < DELIVERY_P99_MS_MAX and not used["skipped"]


def sustained_limit(deployment: Deployment, repeats: int, first: float) -> list[Figures]:
    """Returns `repeats` trials at the highest speed at which most of them are timely.

    Each lasts until a checkpoint of the store has ended, because a load that passes between two checkpoints can fail
    during one.
    """
    trials: dict[float, list[Figures]] = collections.defaultdict(list)

    def is_sustained(speed: float, count: int) -> bool:
        while len(trials[speed]) < count:
            trials[speed].append(trial(deployment, speed, LIMIT_SECONDS_MIN, deployment.wait_for_checkpoint))
        return 2 * sum(map(is_timely, trials[speed])) > count

    speed = highest_speed(lambda speed: is_sustained(speed, 1), first, LIMIT_STEP)
    while speed >= LIMIT_SPEED_MIN:
        if is_sustained(speed, repeats):
            return trials[speed]
        speed /= LIMIT_STEP
    raise RuntimeError("the node delivers late at every speed; repeat on an idle machine")


def brief_limit(deployment: Deployment, first: float) -> float:
    brief = functools.partial(trial, deployment, seconds=SECONDS / 2, wait=time.sleep)
    return highest_speed(lambda speed: is_timely(brief(speed)), first, LIMIT_FIRST_STEP)


def limit(repeats: int, scale: float) -> Samples:
    """People act faster, with all their timers, until one core delivers late. Each then stands for several."""
    samples, seed = Samples("workday-limit"), Seed(scale)
    for build in BUILDS:
        with one_node(seed, build, {}, is_pinned=True) as deployment:
            deployment.warm_up(2 * SECONDS)
            for used in sustained_limit(deployment, repeats, brief_limit(deployment, LIMIT_FIRST_SPEED / scale)):
                add(samples, build.prefix, used)
    return samples


ROWS = {"workday": embedded, "workday-cluster": in_cluster, "workday-cassandra": on_cassandra}
ROWS |= {"workday-limit": limit, "workday-builds": of_builds}
