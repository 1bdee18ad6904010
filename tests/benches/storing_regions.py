"""The row of storing regions: two of one node and one embedded store each, with a delaying proxy between them."""

import contextlib
import http.client
import json
import pathlib
import shutil
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from machine import STEP_S, WAGGLE, Process
from node import PLAIN, Cluster, Operator, Town, counted, settings_of
from rows import Samples, rounded

ROUND_TRIP_MS = 100
WORKSPACES, CLIENTS = 1000, 16
# The number of posts for one median or percentile, and the pause after each.
POSTS, SYNC_POSTS, PAUSE_S = 300, 30, 0.005
FIRST, SECOND = "region-1", "region-2"
APPLIED = "waggle_replication_applied_events_total"


def wait_for(holds: Callable[[], object], interval_s: float = 0.1) -> None:
    deadline = time.monotonic() + STEP_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"a step took more than {STEP_S} s")
        time.sleep(interval_s)


class Writer:
    """Posts to a workspace over one connection."""

    def __init__(self, port: int, town: Town) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=STEP_S)
        self.body = json.dumps({"channel": town.channels[0], "text": "a short message"}).encode()
        self.headers = {"Authorization": f"Bearer {town.tokens[0]}", "Content-Type": "application/json; charset=utf-8"}

    def post(self) -> float:
        """Returns the latency in ms."""
        began = time.monotonic()
        self.connection.request("POST", "/api/chat.postMessage", self.body, self.headers)
        reply = json.load(self.connection.getresponse())
        if not reply["ok"]:
            raise RuntimeError(f"a post failed: {reply}")
        return 1e3 * (time.monotonic() - began)


def medians(writers: list[Writer], count: int) -> list[float]:
    """The writers take turns, so that a slow phase of the machine affects all of them."""
    times: list[list[float]] = [[] for _ in writers]
    for _ in range(count):
        for writer, own in zip(writers, times, strict=True):
            own.append(writer.post())
            time.sleep(PAUSE_S)
    return [statistics.median(own) for own in times]


class Regions(Cluster):
    def __init__(self) -> None:
        super().__init__(1, settings=PLAIN, flags=["--storing-regions", "2", "--region-rtt-ms", str(ROUND_TRIP_MS)])
        self.regions = {region["region"]: region for region in self.ready["regions"]}
        self.ports = {name: self.gateways[region["nodes"][0]] for name, region in self.regions.items()}

    def order(self, at: str, verb: str, **args: object) -> dict:
        return Operator(self.regions[at]["operator"]).ask(verb, **args)

    def wait_until_ready(self, town: Town, home: str) -> None:
        def is_ready() -> bool:
            row = self.order(home, "workspace.home", workspace=town.workspace)
            return (row["home"], row["state"]) == (home, "ready")

        wait_for(is_ready)

    def lag_p99_ms(self, town: Town, count: int) -> float:
        """The time from a post's acknowledgement until the standby has stored it, which is polled."""
        writer, acknowledged, stored = Writer(self.ports[FIRST], town), [], []
        time.sleep(1)
        (before,) = counted(self.ports[SECOND], APPLIED)

        def poll() -> bool:
            (now,) = counted(self.ports[SECOND], APPLIED)
            stored.extend([time.monotonic()] * (int(now - before) - len(stored)))
            return len(stored) >= count

        for _ in range(count):
            writer.post()
            acknowledged.append(time.monotonic())
            poll()
            time.sleep(PAUSE_S)
        wait_for(poll, PAUSE_S)
        lags = sorted(1e3 * (end - start) for start, end in zip(acknowledged, stored, strict=False))
        return lags[count * 99 // 100]

    def move_pause_ms(self, town: Town) -> float:
        """The slowest post of a client that stays connected to the previous home."""
        writer, stop = Writer(self.ports[FIRST], town), threading.Event()

        def write() -> float:
            slowest = 0.0
            while not stop.wait(PAUSE_S):
                slowest = max(slowest, writer.post())
            return slowest

        with ThreadPoolExecutor(1) as pool:
            slowest = pool.submit(write)
            try:
                self.order(FIRST, "workspace.move", workspace=town.workspace, to=SECOND)
                self.wait_until_ready(town, SECOND)
            finally:
                stop.set()
            return slowest.result()

    def add_workspaces(self, count: int) -> tuple[list[Town], float]:
        """Returns new workspaces with a ready standby, and the seconds that their copy took."""
        with ThreadPoolExecutor(CLIENTS) as pool:
            towns = list(pool.map(lambda number: Town(self, 1, [[0]], name=f"team{number}"), range(count)))
        began = time.monotonic()
        self.order(FIRST, "region.standby", region=SECOND, mode="async")
        wait_for(lambda: self.order(FIRST, "region.status")["unfinished"] == 0, 0.5)
        wait_for(lambda: self.order(SECOND, "region.failover", dry_run=True, **{"from": FIRST})["not_ready"] == 0)
        return towns, time.monotonic() - began

    def failovers(self, towns: list[Town], repeats: int) -> Iterator[dict[str, float]]:
        """The time from the command until every workspace has accepted a post.

        The copy takes longest, so each sample restarts the standby from the same data, with empty caches.
        """
        pids = list(self.pids.values())
        for name in list(self.pids):
            self.crash(name)
        wait_for(lambda: not any(pathlib.Path(f"/proc/{pid}").exists() for pid in pids))
        names, data = self.regions[SECOND]["processes"], pathlib.Path(self.regions[SECOND]["data"])
        saved = data.rename(data.with_name("saved"))
        for _ in range(repeats):
            subprocess.run(["cp", "-a", saved, data], check=True)
            with contextlib.ExitStack() as stack, ThreadPoolExecutor(CLIENTS) as pool:
                for name in names:
                    command = [WAGGLE, "serve", "--config", str(data / name / "waggle.toml"), *settings_of(PLAIN)]
                    ready = json.loads(stack.enter_context(Process(command, None, name)).line())
                began = time.monotonic()
                result = Operator(ready["operator"]).ask("region.failover", **{"from": FIRST})
                figures = {"promoted": result["promoted"], "failover_command_s": time.monotonic() - began}
                list(pool.map(lambda town: Writer(self.ports[SECOND], town).post(), towns))
                yield figures | {"failover_all_posted_s": time.monotonic() - began}
            shutil.rmtree(data)


def storing_regions(repeats: int, scale: float) -> Samples:
    """A post's latency in each mode beside a cluster without peers, the lag, a move's pause, and a failover."""
    samples = Samples("storing-regions")
    posts, sync_posts, workspaces = (max(2, int(count * scale)) for count in (POSTS, SYNC_POSTS, WORKSPACES))
    with Regions() as regions, Cluster(1, settings=PLAIN) as single:
        for repeat in range(repeats):
            towns = {mode: Town(regions, 1, [[0]], name=f"{mode}{repeat}") for mode in ("none", "async", "sync")}
            for mode in ("async", "sync"):
                regions.order(FIRST, "workspace.standby", workspace=towns[mode].workspace, region=SECOND, mode=mode)
            for mode in ("async", "sync"):
                regions.wait_until_ready(towns[mode], FIRST)
            writers = {mode: Writer(regions.ports[FIRST], town) for mode, town in towns.items()}
            alone = Writer(single.gateways["node-1"], Town(single, 1, [[0]], name=f"alone{repeat}"))
            single_ms, none_ms, async_ms = medians([alone, writers["none"], writers["async"]], posts)
            (sync_ms,) = medians([writers["sync"]], sync_posts)
            figures = {"one_region_ms": single_ms, "no_standby_ms": none_ms, "async_ms": async_ms, "sync_ms": sync_ms}
            figures |= {"async_ratio": async_ms / single_ms, "sync_round_trips": sync_ms / ROUND_TRIP_MS}
            figures["lag_p99_ms"] = regions.lag_p99_ms(towns["async"], posts)
            samples.add(**rounded(figures | {"move_pause_ms": regions.move_pause_ms(towns["async"])}))
    with Regions() as regions:
        teams, copy_s = regions.add_workspaces(workspaces)
        samples.add(copy_s=round(copy_s, 1))
        for figures in regions.failovers(teams, repeats):
            samples.add(**rounded(figures))
    return samples


ROWS = {"storing-regions": storing_regions}
