"""The row of the capacity planner: two real loads on the smallest planned cluster, beside the planner's prediction."""

import json
import time
from typing import Any

import machine
import programs
import workday
from deployment import CURRENT, six_nodes
from machine import Meter, Watch, deliveries, post, settle
from node import PLAIN, Cluster, Town, write_lines
from office import DAY, POSTS_ALONE, POSTS_PER_PERSON_S, Mix, Seed
from rows import Samples, rounded
from workday_costs import CACHE, STORE_CACHE_MIB

CONNECTIONS, MESSAGES_PER_S, MEMBERS = 5000, 1000, 20
# The run is long enough to fill the caches of these channels and of the store, as the plan assumes.
SECONDS, ACTIVE_CHANNELS = 30, 15
# The other connections belong to these users, who are in this many quiet channels each.
IDLE_USERS, QUIET_CHANNELS = 50, 20
IDLE_SECONDS = 3
# The day differs in size and mix from the one that gave the unit costs.
DAY_SCALE, DAY_SPEED = 0.5, 6
DAY_MIX = Mix(3, DAY.actions | {"post": 0.4, "reply": 0.35, "mention": 0.1, "reaction": 0.4})


def planned(connections: int, rate: int, mix: Mix, *more: str) -> dict[str, Any]:
    """Returns the plan for the load."""
    flags = {
        "connections": connections,
        "messages-per-second": rate,
        "members": MEMBERS,
        "readers": mix.readers,
        **{f"{kind}-percent": round(100 * mix.actions.get(kind, 0)) for kind in ("reply", "mention", "reaction")},
        "store": "embedded",
        "store-cache-mib": STORE_CACHE_MIB,
    }
    words = [f"--{name}={value}" for name, value in flags.items()]
    return json.loads(programs.output("WAGGLE_PLANNER", "cluster", "plan", "--json", "--no-tls", *words, *more))


class Processes:
    """The nodes and the store, without the load balancer of `waggle up`, which a plan does not include."""

    def __init__(self, cluster: Cluster) -> None:
        self.pids = list(cluster.pids.values())

    def cpu_s(self) -> float:
        return sum(map(machine.cpu_s, self.pids))

    def memory_mib(self) -> float:
        return sum(map(machine.rss_kib, self.pids)) / 1024


def home_ports(cluster: Cluster) -> list[int]:
    """Returns the ports of the two gateways in the workspace's home cell."""
    placement, status = cluster.ask_all([("cluster.placement", {"channel": "channel0"}), ("cluster.status", {})])
    home = placement["placement"]["home"]
    return [cluster.gateways[node["node"]] for node in status["nodes"] if node["cell"] == home]


def run_load(cluster: Cluster, connections: int, rate: int, seconds: float) -> dict[str, float]:
    """Measures the idle cluster, and then the cluster under the load."""
    processes, readers = Processes(cluster), ACTIVE_CHANNELS * MEMBERS
    members = [list(range(channel, readers, ACTIVE_CHANNELS)) for channel in range(ACTIVE_CHANNELS)]
    idle_users = list(range(readers, readers + max(1, IDLE_USERS * connections // CONNECTIONS)))
    town = Town(cluster, readers + len(idle_users), members + [idle_users] * QUIET_CHANNELS)
    first, second = home_ports(cluster)
    meter = Meter(processes)
    time.sleep(IDLE_SECONDS)
    idle, idle_mib, half = meter.stop(), processes.memory_mib(), readers // 2
    with (
        Watch(first, half, town.hellos(users=range(half)), core=None) as one,
        Watch(second, half, town.hellos(users=range(half, readers)), core=None) as two,
        Watch(first, connections - readers, town.hellos(users=idle_users), core=None) as quiet,
    ):
        senders, channels = town.hellos(manual=True), write_lines("channels.txt", town.channels[:ACTIVE_CHANNELS])
        count, meter = int(rate * seconds), Meter(processes, one, two, quiet)
        sent = post(first, ACTIVE_CHANNELS, senders, channels, 32, rate, count, core=None)
        used, memory_mib = meter.stop(), processes.memory_mib()
        missing = MEMBERS * count - deliveries(settle([one, two], MEMBERS * sent["acked"]))
    return {
        "measured_cores": round(used["server_cpu_s"] / used["wall_s"], 3),
        "measured_mib": round(memory_mib),
        "posts_per_s": round(sent["acked"] / used["wall_s"]),
        "missing": missing,
        "foreign_core": used["foreign_core"],
        "implied_process_cores": round(idle["server_cpu_s"] / idle["wall_s"] / len(processes.pids), 4),
        "implied_process_mib": round(idle_mib / len(processes.pids), 1),
    }


def run_day(seed: Seed) -> dict[str, float]:
    with six_nodes(seed, CURRENT, CACHE) as deployment:
        deployment.warm_up(workday.SECONDS)
        deployment.pace(DAY_MIX, DAY_SPEED)
        used = deployment.sample(workday.SECONDS)
        return {
            "measured_cores": used["total_cores"],
            "measured_mib": deployment.memory_mib(),
            "posts_per_s": used["posts_per_s"],
            "foreign_core": used["foreign_core"],
        }


def compared(plan: dict[str, Any], run: dict[str, float]) -> dict[str, float]:
    """Under `waggle up`, the channel nodes are gateways too, so each has an index that the plan lacks."""
    index_mib = next(cost["value"] for cost in plan["unit_costs"] if cost["name"] == "embedded index's memory")
    predicted_mib = plan["used_memory_mib"] + plan["channel_nodes"]["nodes"] * index_mib
    return rounded(run) | {
        "predicted_cores": plan["used_cores"],
        "predicted_mib": round(predicted_mib),
    }


def check_plan(repeats: int, scale: float) -> Samples:
    """Predicted and measured cores and memory, for posts alone and for a working day."""
    samples, rate = Samples("plan"), max(1, int(MESSAGES_PER_S * scale))
    connections = max(ACTIVE_CHANNELS * MEMBERS + IDLE_USERS, int(CONNECTIONS * scale))
    # A run at less than half the scale only tries the row out, and is too short to fill the caches.
    seconds, seed = SECONDS if scale >= 0.5 else SECONDS * scale, Seed(DAY_SCALE * scale)
    day_rate = max(1, round(seed.people * POSTS_PER_PERSON_S * DAY_SPEED))
    plan = planned(connections, rate, POSTS_ALONE, f"--active-channels={ACTIVE_CHANNELS}")
    day_plan = planned(seed.people, day_rate, DAY_MIX)
    for _ in range(repeats):
        with Cluster(2, settings=PLAIN | CACHE, cells=3) as cluster:
            if plan["nodes"] != len(cluster.pids):
                raise RuntimeError(f"the plan has {plan['nodes']} nodes, but {len(cluster.pids)} are running")
            samples.add(**compared(plan, run_load(cluster, connections, rate, seconds)))
        workday.add(samples, "day.", compared(day_plan, run_day(seed)))
    return samples


ROWS = {"plan": check_plan}
