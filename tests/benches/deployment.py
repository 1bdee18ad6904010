"""Servers with the working day's people connected, and samples of what these cost them."""

import contextlib
import dataclasses
import os
import re
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol

import machine
from node import Cluster, Node, Operator, metrics
from office import BASELINE, DAY, POSTS_PER_PERSON_S, SETTINGS, Mix, Office, Seed, admin, scratch
from rows import wait_until_quiet
from search import wait_until_indexed

# The web client's longest timer that follows a post. After this time, a new pace has its full load.
MARK_SECONDS = 5
WARM_UP_SPEED = 3
SECTOR_BYTES = 512
DISK_SECONDS_PER_GIB = 5
CHECKPOINTS = "waggle_store_checkpoints_total"
# Each reading of the metrics costs the node some CPU time.
CHECKPOINT_POLL_SECONDS = 2
COUNTERS = {
    "calls": re.compile(r'waggle_store_calls_total\S*[{,]op\w*="(\w+)"'),
    "messages": re.compile(r'waggle_cell_messages_total\S*kind="(\w+)"'),
    "statements": re.compile(r'waggle_(?:cassandra_statements|postgres_statements|mysql_calls)_total\S*kind="(\w+)"'),
}
Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Build:
    """A binary, the web client that people use with it, and the prefix of its figures."""

    binary: str
    client: str
    prefix: str = ""


CURRENT = Build(machine.WAGGLE, os.environ.get("WORKDAY_CLIENT", "current"))
BUILDS = [CURRENT, Build(BASELINE, "released", "baseline.")] if BASELINE else [CURRENT]


class Database(Protocol):
    def cpu_s(self) -> float: ...


def store_counts(ports: list[int]) -> Counter[str]:
    counts: Counter[str] = Counter()
    for series, value in (item for port in ports for item in metrics(port).items()):
        for name, pattern in COUNTERS.items():
            if found := pattern.match(series):
                counts.update({f"{name}_{found[1]}": value, name: value})
    return counts


def field(file: Path, name: str) -> int:
    return int(re.findall(rf"^{name}:\s+(\d+)", file.read_text(), re.MULTILINE)[0])


def device_bytes() -> int:
    """Returns what all processes have written to the device of the data, or 0 if that is no block device."""
    device = Path(machine.OUT).stat().st_dev
    file = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return SECTOR_BYTES * int(file.read_text().split()[6]) if file.exists() else 0


@dataclasses.dataclass
class Deployment:
    server: Node | Cluster
    ports: list[int]
    # Waggle's processes.
    pids: list[int]
    # Each returns CPU seconds.
    clocks: dict[str, Callable[[], float]]
    office: Office = dataclasses.field(init=False)
    people: int = 0
    # The number of acknowledged posts, up to the last report.
    posts: int = 0
    is_working: bool = False

    @contextlib.contextmanager
    def connected(self, seed: Seed, build: Build, core: int | None = None) -> Iterator[Deployment]:
        with Office(build.client, core) as self.office:
            self.people = seed.people
            self.office.command("open", port=self.ports[0], roster=seed.roster, client=build.client)
            yield self
            self.finish()

    def cpu_s(self) -> float:
        return sum(clock() for clock in self.clocks.values())

    def memory_mib(self) -> float:
        return sum(map(machine.rss_kib, self.pids)) / 1024

    def counts(self) -> Counter[str]:
        counts = store_counts(self.ports)
        counts.update(device_bytes=device_bytes())
        return counts

    def pace(self, mix: Mix, speed: float = 1, heartbeat_speed: float = 1) -> None:
        """People act `speed` times as often as in a real day, from now on. Returns once that load is steady."""
        rates = {action: share * speed * self.people * POSTS_PER_PERSON_S for action, share in mix.actions.items()}
        self.office.command("pace", per_second=rates, readers=mix.readers, speed=speed, heartbeat_speed=heartbeat_speed)
        self.is_working = True
        time.sleep(max(1, MARK_SECONDS / speed if mix.readers else 0))

    def warm_up(self, seconds: float) -> None:
        """Sends everyone their colleagues' profiles, and runs a compressed day, which loads their logs."""
        self.office.command("introduce")
        self.pace(DAY, WARM_UP_SPEED)
        time.sleep(seconds)
        self.finish()

    def report(self) -> dict:
        report = self.office.report()
        self.posts += report["posts"]
        return report

    def finish(self) -> None:
        """Stops the actions. Fails unless each post has reached each member."""
        self.report()
        self.office.command("finish")
        self.is_working = False
        self.report()

    def wait_for_checkpoint(self, seconds_min: float) -> None:
        """Waits until the embedded store has completed another checkpoint."""
        before, deadline = metrics(self.ports[-1]).get(CHECKPOINTS, 0), time.monotonic() + machine.STEP_S
        time.sleep(seconds_min)
        while metrics(self.ports[-1]).get(CHECKPOINTS, 0) == before:
            if time.monotonic() > deadline:
                raise RuntimeError(f"the store made no checkpoint within {machine.STEP_S} s")
            time.sleep(CHECKPOINT_POLL_SECONDS)

    def sample(self, seconds: float, wait: Callable[[float], None] = time.sleep) -> Figures:
        """Returns the cores in use, rates, and costs per post. These include the idle time and the heartbeats."""
        counts, clocks = self.counts(), self.clocks | {"client": self.office.cpu_s}
        self.report()
        meter, before = machine.Meter(self, self.office), {name: clock() for name, clock in clocks.items()}
        wait(seconds)
        report, used = self.report(), meter.stop()
        cpu_s = {name: clock() - before[name] for name, clock in clocks.items()} | {"total": used["server_cpu_s"]}
        totals = {name: count - counts[name] for name, count in sorted(self.counts().items())}
        totals |= {f"{name}_us": 1e6 * value for name, value in cpu_s.items()}
        rates = {f"{name}_cores": value for name, value in cpu_s.items()}
        rates |= {"posts_per_s": report["posts"]}
        figures = {name: value / used["wall_s"] for name, value in rates.items()}
        if report["posts"]:
            figures |= {name: total / report["posts"] for name, total in totals.items()}
            figures |= {name: value for name, value in report.items() if name.endswith("_ms")}
        return figures | {"seconds": used["wall_s"], "skipped": report["skipped"], "foreign_core": used["foreign_core"]}


@contextlib.contextmanager
def one_node(seed: Seed, build: Build, settings: dict, is_pinned: bool = False) -> Iterator[Deployment]:
    with scratch() as data:
        seed.copy(Path(data))
        os.sync()
        # A virtual disk goes on writing the copy, and delays commits meanwhile.
        time.sleep(DISK_SECONDS_PER_GIB * Path(data, "store.redb").stat().st_size / 2**30)
        with Node(0 if is_pinned else None, SETTINGS | settings, data, build.binary) as node:
            deployment = Deployment(node, [node.port], [node.pid], {"waggle": node.cpu_s})
            with deployment.connected(seed, build, 1 if is_pinned else None):
                yield deployment


def balance(binary: str, cluster: Cluster) -> None:
    """One node owns all slots of a restored store. Moving them later would disconnect clients."""
    deadline = time.monotonic() + machine.STEP_S
    for verb in ("rebalance", "health"):
        command = [binary, "cluster", verb, "--node", cluster.operator]
        while (result := subprocess.run(command, capture_output=True, text=True, check=False)).returncode:
            if time.monotonic() > deadline:
                raise RuntimeError(f"the cluster is not balanced and healthy: {result.stdout}{result.stderr}")
            print(f"# waiting for {verb}: {result.stdout.strip()}", flush=True)
            time.sleep(1)


@contextlib.contextmanager
def six_nodes(seed: Seed, build: Build, settings: dict) -> Iterator[Deployment]:
    """Starts the smallest planned cluster. Its load balancer is neither used nor counted."""
    with scratch() as data:
        admin(build.binary, "restore", "--up", "--data", data, seed.backup)
        with Cluster(2, settings=SETTINGS | settings, cells=3, data=data, binary=build.binary) as cluster:
            balance(build.binary, cluster)
            nodes = [cluster.pids[name] for name in cluster.gateways]
            (store,) = set(cluster.pids.values()) - set(nodes)
            clocks = {"waggle": lambda: sum(map(machine.cpu_s, nodes)), "database": lambda: machine.cpu_s(store)}
            deployment = Deployment(cluster, list(cluster.gateways.values()), [*nodes, store], clocks)
            if "search.enabled" not in settings:
                wait_until_indexed(Operator(cluster.operator))
            with deployment.connected(seed, build):
                yield deployment


@contextlib.contextmanager
def young_node(seed: Seed) -> Iterator[Deployment]:
    """Like `one_node`, without the month in the people's logs."""
    with scratch() as data:
        admin(CURRENT.binary, "restore", "--data", data, seed.backup)
        with Node(None, SETTINGS, data) as node:
            wait_until_indexed(Operator(node.operator))
            deployment = Deployment(node, [node.port], [node.pid], {"waggle": node.cpu_s})
            with deployment.connected(seed, CURRENT):
                yield deployment


@contextlib.contextmanager
def restored(seed: Seed, url: str, build: Build = CURRENT) -> Iterator[str]:
    """Fills a database with the people's past, and yields the data directory for its node."""
    with scratch() as data:
        timeout = f"--set=cassandra.timeout_ms={SETTINGS['cassandra.timeout_ms']}"
        admin(build.binary, "restore", "--store", url, "--data", data, timeout, seed.backup)
        yield data


@contextlib.contextmanager
def on_database(seed: Seed, server: Database, url: str, data: str, build: Build = CURRENT) -> Iterator[Deployment]:
    with Node(None, SETTINGS | {f"{url.split(':')[0]}.url": url}, data, build.binary) as node:
        wait_until_indexed(Operator(node.operator))
        wait_until_quiet(node)
        deployment = Deployment(node, [node.port], [node.pid], {"waggle": node.cpu_s, "database": server.cpu_s})
        with deployment.connected(seed, build):
            yield deployment
