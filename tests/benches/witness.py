"""The row of automatic failover: two storing regions in `sync` and their witness, of which one stops answering."""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from machine import OUT, STEP_S, WAGGLE
from node import PLAIN, Operated, Operator, Town, port_of, settings_of
from rows import Samples, rounded

# The number of posts in flight, and a client's pause before it repeats a refused one.
WRITERS, RETRY_S = 64, 0.25
FIRST, SECOND, WITNESS = "region-1", "region-2", "witness"
ROUND_TRIP_MS = 100
# The number of workspaces, and of those that are created at a time.
WORKSPACES, CLIENTS = 1000, 16


def wait_for(holds: Callable[[], object], interval_s: float = 0.1) -> None:
    deadline = time.monotonic() + STEP_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"a step took more than {STEP_S} s")
        time.sleep(interval_s)


def is_post_accepted(port: int, town: Town) -> bool:
    body = json.dumps({"channel": town.channels[0], "text": "a short message"}).encode()
    headers = {"Authorization": f"Bearer {town.tokens[0]}", "Content-Type": "application/json; charset=utf-8"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=STEP_S)) as connection:
        try:
            connection.request("POST", "/api/chat.postMessage", body, headers)
            return json.load(connection.getresponse())["ok"]
        except OSError, http.client.HTTPException:
            return False


class Arrangement(Operated):
    """`waggle up` on a directory that outlives it."""

    def __init__(self, data: pathlib.Path, *flags: str) -> None:
        command = [WAGGLE, "up", "--nodes", "1", "--listen", "127.0.0.1:0", "--data", str(data), *flags]
        super().__init__(command + settings_of(PLAIN), None, "witness")
        self.pids: dict[str, list[int]] = {}
        ready = json.loads(self.line())
        nodes, regions = {node["node"]: node for node in ready["nodes"]}, ready["regions"]
        self.operator = ready["operator"]
        self.ports = {region["region"]: port_of(nodes[region["nodes"][0]]["base_url"]) for region in regions}
        self.pids = {region["region"]: [nodes[name]["pid"] for name in region["processes"]] for region in regions}
        self.pids[WITNESS] = [node["pid"] for name, node in nodes.items() if name == WITNESS]

    def send(self, place: str, number: signal.Signals) -> None:
        for pid in self.pids[place]:
            os.kill(pid, number)

    def kill(self) -> None:
        for place in self.pids:
            self.send(place, signal.SIGKILL)
        wait_for(lambda: not any(pathlib.Path(f"/proc/{pid}").exists() for pids in self.pids.values() for pid in pids))
        super().kill()

    def wait_until_protected(self, count: int) -> None:
        operator = Operator(self.operator)
        wait_for(lambda: operator.ask("region.status")["peers"][0]["witness"]["protected"] == count, 0.5)

    def post_to_all(self, region: str, towns: list[Town]) -> tuple[float, float, int]:
        """Returns the seconds until the first and until the last workspace has accepted a post, and the refusals."""
        began, refusals = time.monotonic(), []

        def post(town: Town) -> float:
            def is_accepted() -> bool:
                if is_post_accepted(self.ports[region], town):
                    return True
                refusals.append(town)
                return False

            wait_for(is_accepted, RETRY_S)
            return time.monotonic() - began

        with ThreadPoolExecutor(WRITERS) as pool:
            times = list(pool.map(post, towns))
        return min(times), max(times), len(refusals)

    def lose(self, name: str, place: str, survivor: str, towns: list[Town]) -> dict[str, float]:
        """Freezes a place, so that its peers get no sign of the loss."""
        self.wait_until_protected(len(towns))
        self.send(place, signal.SIGSTOP)
        first, last, refusals = self.post_to_all(survivor, towns)
        return {f"{name}_first_post_s": first, f"{name}_all_posted_s": last, f"{name}_refusals": refusals}


def prepare(data: pathlib.Path, count: int) -> list[Town]:
    """Creates workspaces with a ready standby. The links have no delay meanwhile."""
    with Arrangement(data, "--storing-regions", "2") as regions, ThreadPoolExecutor(CLIENTS) as pool:
        towns = list(pool.map(lambda number: Town(regions, 1, [[0]], name=f"team{number}"), range(count)))
        operator = Operator(regions.operator)
        operator.ask("region.standby", region=SECOND, mode="sync")
        wait_for(lambda: operator.ask("region.status")["unfinished"] == 0, 0.5)
    return towns


@contextlib.contextmanager
def restarted(saved: pathlib.Path, towns: list[Town]) -> Iterator[Arrangement]:
    """Starts from a copy of the data, which is faster than a lost region's return."""
    data = saved.with_name("data")
    subprocess.run(["cp", "-a", saved, data], check=True)
    with Arrangement(data, "--witness", "--region-rtt-ms", str(ROUND_TRIP_MS)) as regions:
        regions.wait_until_protected(len(towns))
        regions.post_to_all(FIRST, towns)
        yield regions
    shutil.rmtree(data)


def witness(repeats: int, scale: float) -> Samples:
    """The seconds from each loss until posts succeed. `no_loss_all_posted_s` is the time that the posts alone take."""
    samples = Samples("witness")
    with tempfile.TemporaryDirectory(prefix="data-", dir=OUT) as folder:
        saved = pathlib.Path(folder, "saved")
        towns = prepare(saved, max(2, int(WORKSPACES * scale)))
        for _ in range(repeats):
            with restarted(saved, towns) as regions:
                figures = {"no_loss_all_posted_s": regions.post_to_all(FIRST, towns)[1]}
                figures |= regions.lose("witness", WITNESS, FIRST, towns)
                regions.send(WITNESS, signal.SIGCONT)
                figures |= regions.lose("standby", SECOND, FIRST, towns)
            with restarted(saved, towns) as regions:
                samples.add(**rounded(figures | regions.lose("home", FIRST, SECOND, towns)))
    return samples


ROWS = {"witness": witness}
