"""Measures unit costs of the capacity planner, and derives the others from `compare` and the working day."""

import contextlib
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import machine
from machine import Watch, rss_kib
from node import PLAIN, Node, Operator, Town, write_lines
from office import MEMBERS
from rows import Samples, rounded
from scale import cost_ms, cpu_ms, post_all
from search import CHANNELS, timed_import, wait_until_indexed, write_archive
from servers import fetch_json, opensearch
from subjects import UNINDEXED, connect
from workday_costs import STORE_CACHE_MIB

SOURCE = "cells/capacity/src/measured.rs"
BARE = {**PLAIN, **UNINDEXED, "storage.cache_bytes": 4 << 20}
SOCKETS, USERS, CONVERSATIONS, BROADCASTS = 6000, 100, 18, 10
# The least part of a memory budget that the index's writer gets.
INDEX_SHARE_MIN_MIB = 15
SENDERS, FULL_CACHE, EXTRA_CACHE_MIB = 64, 1000, 64
# This many times the posts that fill the channels' caches also fill that of the store.
CACHE_FILL_FACTOR = 6
MESSAGES = 40_000
# The threads that served the set-up's store reads end after 10 s, and resident memory then falls.
SETTLE_SECONDS = 12
Costs = dict[str, float]


@contextlib.contextmanager
def gateway(has_tls: bool) -> Iterator[tuple[Node, int]]:
    """Yields a node and the port for plain clients. With TLS, HAProxy makes the clients' handshakes."""
    if not has_tls:
        with Node(0, BARE) as node:
            yield node, node.port
        return
    key, certificate, port = f"{machine.OUT}/key.pem", f"{machine.OUT}/certificate.pem", machine.free_port()
    request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=localhost"
    subprocess.run([*request.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
    with Node(0, {**BARE, "gateway.tls_cert": certificate, "gateway.tls_key": key}) as node:
        lines = ["global", f"maxconn {SOCKETS + USERS}", "listen clients", f"bind 127.0.0.1:{port}"]
        lines.append(f"server node 127.0.0.1:{node.port} ssl verify none no-ssl-reuse")
        with machine.Process(["haproxy", "-f", write_lines("haproxy.cfg", lines)], 1, "haproxy"):
            connect(port).close()
            yield node, port


def connections(sockets: int, has_tls: bool) -> Costs:
    """Connects the sockets in three batches, and measures the last.

    The first batch loads the logs. The allocator returns what that has left free only during the second.
    """
    with gateway(has_tls) as (node, port), contextlib.ExitStack() as stack:
        town, batch = Town(node, USERS, [range(USERS)] * CONVERSATIONS), sockets // 3
        load = (town.hellos(manual=True), write_lines("channels.txt", town.channels[:1]), 1, 5, BROADCASTS)
        watches = []
        for _ in range(2):
            watches.append(stack.enter_context(Watch(port, batch, town.hellos())))
            time.sleep(SETTLE_SECONDS)

        kib, ms = rss_kib(node.pid), cpu_ms(node.pid)
        watches.append(stack.enter_context(Watch(port, batch, town.hellos())))
        time.sleep(1)
        costs = {"connect_us": 1e3 * (cpu_ms(node.pid) - ms) / batch}
        costs["connection_kib"] = (rss_kib(node.pid) - kib) / batch

        ms = cpu_ms(node.pid)
        machine.post(port, 1, *load)
        seen = machine.settle(watches, BROADCASTS * 3 * batch)
        costs["delivery_us"] = 1e3 * (cpu_ms(node.pid) - ms) / machine.deliveries(seen)
        if has_tls:
            return {f"tls_{name}": value for name, value in costs.items()}
        return costs | {"connection_us_per_s": 1e3 * cost_ms(node, lambda: time.sleep(1), 5) / sockets}


def saturate(posts: int, extra_cache_mib: int) -> Costs:
    with Node(None, {**BARE, "storage.cache_bytes": (4 + extra_cache_mib) << 20}) as node:
        town = Town(node, SENDERS, [[user] for user in range(SENDERS)])
        kib, began = rss_kib(node.pid), time.monotonic()
        return {
            "embedded_append_us": 1e3 * cost_ms(node, lambda: post_all(node, town, posts, window=4)) / posts,
            "embedded_appends_per_s": posts / (time.monotonic() - began),
            "channel_mib": (rss_kib(node.pid) - kib) / 1024 * FULL_CACHE / posts,
        }


def embedded_store(posts: int) -> Costs:
    """The cache's cost is the difference of two longer runs, so that it exceeds the spread of their memory."""
    filling = CACHE_FILL_FACTOR * posts
    small, large = saturate(filling, 0), saturate(filling, EXTRA_CACHE_MIB)
    growth_mib = (large["channel_mib"] - small["channel_mib"]) * filling / FULL_CACHE
    return saturate(posts, 0) | {"store_cache_factor": growth_mib / EXTRA_CACHE_MIB}


def disk_bytes(paths: Iterable[Path]) -> int:
    return sum(512 * path.stat().st_blocks for path in paths)


def import_archive(node: Node, archive: str) -> None:
    Operator(node.operator).ask("workspace.create", name="bench")
    timed_import(node, archive)


def index_ms(node: Node, archive: str) -> float:
    """Imports the archive while indexing is paused, and returns the node's CPU time for indexing it."""
    Operator(node.operator).ask("search.pause")
    import_archive(node, archive)
    operator, before = Operator(node.operator), cpu_ms(node.pid)
    operator.ask("search.resume")
    wait_until_indexed(operator)
    return cpu_ms(node.pid) - before


def embedded_history(archive: str, messages: int) -> Costs:
    with Node(None, PLAIN) as node:
        took_ms = index_ms(node, archive)
        node.child.terminate()
        node.child.wait(machine.STEP_S)
        return {
            "index_us": 1e3 * took_ms / messages,
            "index_bytes": disk_bytes(Path(node.data).glob("search*/**/*")) / messages,
        }


def on_opensearch(archive: str, messages: int, repeats: int) -> Iterator[Costs]:
    with opensearch() as (server, url):
        for number in range(repeats):
            with Node(None, {**PLAIN, "search.url": url, "search.index": f"costs{number}x"}) as node:
                before, took_ms = cpu_ms(server.pid), index_ms(node, archive)
            for step in ("_refresh", "_forcemerge?max_num_segments=1", "_refresh", "_flush"):
                fetch_json(f"{url}/costs{number}x*/{step}", "POST")
            indexes = fetch_json(f"{url}/costs{number}x*/_stats/store")["_all"]["primaries"]
            yield {
                "opensearch_feed_us": 1e3 * took_ms / messages,
                "opensearch_us": 1e3 * (cpu_ms(server.pid) - before) / messages,
                "opensearch_bytes": indexes["store"]["size_in_bytes"] / messages,
            }


def current() -> Costs:
    kept = re.findall(r"const (\w+): f64 = (.+);", Path(machine.ROOT, SOURCE).read_text())
    return {name.lower(): float(value) for name, value in kept}


def derived(benchmark: str, samples: dict[str, list[float]], known: Costs) -> Costs:
    """Returns the unit costs that come from this benchmark, without the parts that the `known` ones cover."""
    medians = {name: statistics.median(values) for name, values in samples.items()}

    def rest(figure: str) -> float:
        return medians[f"day.{figure}"] - medians[f"alone.{figure}"]

    match benchmark:
        case "costs":
            return medians
        case "compare":
            # A post has ten deliveries. The difference can be within the spread, and the planner then ignores it.
            return {"live_index_us": max(1, 10 * (medians["chat_us.waggle"] - medians["chat_us.unindexed"]))}
        case "workday":
            return {
                "presence_us_per_s": 1e6 * medians["idle.waggle_cores"] / medians["people"],
                "embedded_bytes": medians["alone.stored_bytes"],
                "embedded_day_bytes": rest("stored_bytes"),
            }
        case "workday-rates":
            return {
                "post_us": medians["alone.total_us"] - MEMBERS * known["delivery_us"],
                "day_us": rest("waggle_us"),
                "embedded_day_us": rest("database_us"),
                "process_cores": max(medians["day.fixed_cores"], medians["idle_cores"]) / medians["processes"],
            }
        case "workday-memory":
            person_mib = (medians["all.mib"] - medians["few.mib"]) / (medians["all.people"] - medians["few.people"])
            covered_mib = medians["few.people"] * person_mib + STORE_CACHE_MIB * known["store_cache_factor"]
            return {
                "person_kib": 1024 * person_mib - known["connection_kib"],
                "process_mib": medians["few.mib"] - covered_mib,
                # The difference can be within the spread between runs.
                "index_mib": max(INDEX_SHARE_MIN_MIB, medians["indexed.mib"] - medians["few.mib"]),
            }
        case "workday-mysql":
            return {"mysql_cpu_factor": medians["cpu_factor"], "mysql_bytes_factor": medians["bytes_factor"]}
        case "workday-cassandra" | "workday-postgres":
            # The rise between the two highest rates leaves out the server's idle time.
            engine = benchmark.removeprefix("workday-")
            low, high = ("busy", "peak") if "peak.posts_per_s" in medians else ("day", "busy")
            posts = medians[f"{high}.posts_per_s"] - medians[f"{low}.posts_per_s"]
            post_us = 1e6 * (medians[f"{high}.database_cores"] - medians[f"{low}.database_cores"]) / posts
            append_us = post_us / medians[f"{high}.calls_append"]
            return {
                f"{engine}_append_us": append_us,
                f"{engine}_day_us": post_us - append_us,
                f"{engine}_bytes": medians["alone.stored_bytes"],
                f"{engine}_day_bytes": rest("stored_bytes"),
            }
    return {}


def source(benchmarks: dict[str, dict[str, list[float]]]) -> str:
    """Returns the planner's source with the costs of these benchmarks replaced."""
    costs = current()
    for benchmark, samples in sorted(benchmarks.items()):
        costs |= derived(benchmark, samples, costs)
    medians = {name.upper(): float(f"{cost:.3g}") for name, cost in sorted(costs.items())}
    if min(medians.values()) <= 0:
        raise RuntimeError(f"a cost is not positive, so nothing was written; repeat on an idle machine: {medians}")
    header = "//! The values of the unit costs, written by `tests/benches/publish`.\n"
    header += '#![allow(clippy::approx_constant, reason = "a measurement may resemble a constant")]\n\n'
    return header + "".join(f"pub(crate) const {name}: f64 = {cost};\n" for name, cost in medians.items())


def measure(repeats: int, scale: float) -> Samples:
    samples, sockets, messages = Samples("costs"), int(SOCKETS * scale), int(MESSAGES * scale) // CHANNELS * CHANNELS
    with tempfile.TemporaryDirectory(dir=machine.OUT) as folder:
        archive = f"{folder}/history.zip"
        write_archive(archive, 0, messages)
        for _ in range(repeats):
            costs = connections(sockets, has_tls=False) | connections(sockets, has_tls=True)
            costs |= embedded_store(SENDERS * int(FULL_CACHE * scale)) | embedded_history(archive, messages)
            samples.add(**rounded(costs))
        for costs in on_opensearch(archive, messages, repeats):
            samples.add(**rounded(costs))
    return samples


ROWS = {"costs": measure}
