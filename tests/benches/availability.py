"""The time for which posts are refused or delayed during an upgrade."""

import contextlib
import http.client
import json
import os
import select
import signal
import subprocess
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import machine
from node import PLAIN, Cluster, Town, port_of
from rows import Samples, rounded

WORKSPACES = 12
PAUSE_SECONDS, DELAYED_SECONDS, POST_SECONDS_MAX = 0.1, 0.25, 60
AFTER_FAULT_SECONDS = 2


def new_key() -> str:
    """Returns a UUIDv7."""
    return str(uuid.UUID(int=time.time_ns() // 10**6 << 80 | 7 << 76 | uuid.uuid4().int & (1 << 76) - 1))


def post(port: int, town: Town) -> tuple[float, bool]:
    """Repeats a post with its key until it succeeds. Returns the seconds, and whether it was refused or delayed."""
    body, began, was_refused = json.dumps({"channel": town.channels[0], "text": "hello"}), time.monotonic(), False
    headers = {"Authorization": f"Bearer {town.tokens[0]}", "Content-Type": "application/json"}
    headers["Idempotency-Key"] = new_key()
    while time.monotonic() - began < POST_SECONDS_MAX:
        link = http.client.HTTPConnection("127.0.0.1", port, timeout=POST_SECONDS_MAX)
        with contextlib.closing(link), contextlib.suppress(ConnectionError):
            link.request("POST", "/api/chat.postMessage", body, headers)
            if (reply := link.getresponse()).status == 200 and json.load(reply)["ok"]:
                seconds = time.monotonic() - began
                return seconds, was_refused or seconds > DELAYED_SECONDS
        was_refused = True
        time.sleep(PAUSE_SECONDS)
    raise RuntimeError(f"a post did not succeed within {POST_SECONDS_MAX} s")


def observe(name: str, port: int, towns: list[Town], fault: Callable[[], object]) -> dict[str, float]:
    """Posts in each workspace during the fault. `lost_s` sums the worst workspace's refused and delayed posts."""
    ended = threading.Event()

    def send(town: Town) -> list[tuple[float, bool]]:
        posts = []
        while not ended.wait(PAUSE_SECONDS):
            posts.append(post(port, town))
        return posts

    with ThreadPoolExecutor(len(towns)) as pool:
        results = pool.map(send, towns)
        try:
            time.sleep(3 * PAUSE_SECONDS)
            fault()
            time.sleep(AFTER_FAULT_SECONDS)
        finally:
            ended.set()
        senders = list(results)
    lost = [sum(seconds for seconds, is_lost in posts if is_lost) for posts in senders]
    longest = max(seconds for posts in senders for seconds, _ in posts)
    figures = {"longest_s": longest, "lost_s": max(longest, *lost), "percent": 100 * sum(map(bool, lost)) / len(lost)}
    return rounded({f"{name}.{figure}": value for figure, value in figures.items()})


def workspaces(server: Cluster) -> list[Town]:
    return [Town(server, 1, [[0]], name=f"team{number}") for number in range(WORKSPACES)]


def restart(cluster: Cluster, name: str) -> None:
    with os.fdopen(machine.pidfd_open(cluster.pids[name])) as process:
        os.kill(cluster.pids[name], signal.SIGTERM)
        select.select([process], [], [], machine.STEP_S)
    if name in cluster.again:
        cluster.crash(name)
    cluster.start(name)


def restart_cells(cluster: Cluster) -> None:
    for number in (1, 2, 3):
        command = [machine.WAGGLE, "cluster", "--node", f"{cluster.data}/node-{number % 3 + 1}"]
        subprocess.check_output([*command, "drain", f"cell-{number}"], timeout=machine.STEP_S)
        restart(cluster, f"node-{number}")
        subprocess.check_output([*command, "undrain", f"cell-{number}"], timeout=machine.STEP_S)


def upgrade(repeats: int, _scale: float) -> Samples:
    """The restarts of an upgrade cell by cell, with the same binary. Posts go through the load balancer."""
    samples = Samples("upgrade")
    with Cluster(1, settings=PLAIN, cells=3) as cluster:
        port, towns = port_of(cluster.ready["base_url"]), workspaces(cluster)
        for _ in range(repeats):
            samples.add(**observe("store", port, towns, lambda: restart(cluster, "store")))
            samples.add(**observe("cells", port, towns, lambda: restart_cells(cluster)))
    return samples


ROWS = {"upgrade": upgrade}
