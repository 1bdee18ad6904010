"""The planner's CPU time for a working day, from two high rates on the smallest planned cluster."""

import os

from deployment import CURRENT, Deployment, Figures, six_nodes
from office import DAY, POSTS_ALONE, Mix, Seed
from rows import Samples
from subjects import UNINDEXED
from workday import BUSY_SPEED, SECONDS, add, at_rest, phase

# The higher rate takes about this share of the machine. The lower rate is this share of it.
CPU_SHARE, LOW_SHARE = 0.6, 0.4
ADJUSTMENTS = 3
# The people's past fills this cache, as a plan assumes.
STORE_CACHE_MIB = 16
CACHE = {"storage.cache_bytes": STORE_CACHE_MIB << 20}


def high_speed(deployment: Deployment, mix: Mix, speed: float) -> float:
    for _ in range(ADJUSTMENTS):
        deployment.pace(mix, speed)
        used = deployment.sample(SECONDS / 5)
        speed *= CPU_SHARE * len(os.sched_getaffinity(0)) / used["total_cores"]
    deployment.finish()
    return speed


def rise(deployment: Deployment, mix: Mix, speed: float) -> Figures:
    """Returns the CPU time of each further post, which excludes the idle processes and the heartbeats."""
    low, high = (phase(deployment, mix, SECONDS / 2, share * speed) for share in (LOW_SHARE, 1))
    posts = high["posts_per_s"] - low["posts_per_s"]
    parts = ("waggle", "database", "total")
    figures = {f"{part}_us": 1e6 * (high[f"{part}_cores"] - low[f"{part}_cores"]) / posts for part in parts}
    figures["fixed_cores"] = low["total_cores"] - low["posts_per_s"] * figures["total_us"] / 1e6
    figures |= {"low_per_s": low["posts_per_s"], "high_per_s": high["posts_per_s"], "high_cores": high["total_cores"]}
    return figures | {"skipped": high["skipped"], "foreign_core": high["foreign_core"]}


def rates(repeats: int, scale: float) -> Samples:
    samples = Samples("workday-rates")
    with six_nodes(Seed(scale), CURRENT, UNINDEXED) as deployment:
        deployment.warm_up(SECONDS)
        idle = at_rest(deployment)
        add(samples, "", {"idle_cores": idle["total_cores"], "processes": len(deployment.pids)})
        for name, mix, first in (("day", DAY, BUSY_SPEED), ("alone", POSTS_ALONE, 4 * BUSY_SPEED)):
            speed = high_speed(deployment, mix, first / scale)
            for _ in range(repeats):
                add(samples, f"{name}.", rise(deployment, mix, speed))
    return samples


ROWS = {"workday-rates": rates}
