"""The comparison row: the same workloads on Waggle, nats-server and the C floor, interleaved.

WAGGLE_BASELINE may name the binary of an earlier release, which is then measured too. The row prints Waggle's ratios to
the others, and draws them in target/benches/compare.svg.
"""

import contextlib
import os
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

import chart
import machine
from machine import Floor, Meter
from node import PLAIN, Cluster
from rows import Samples, idle, rounded
from subjects import UNINDEXED, Members, Nats, Subject, Template, Waggle

FIGURES = {
    "fan_out_us": "One channel of 10,000, saturated: CPU per delivery, µs",
    "quiet_us": "The same at 2 posts a second: CPU per delivery, µs",
    "chat_us": "1,000 channels of 10, saturated: CPU per delivery, µs",
    "acks_per_s": "Durable posts a second, 32 senders (higher is better)",
    "idle_kib": "Memory per idle connection, KiB",
    "connect_us": "CPU per connect, µs",
}


@contextlib.contextmanager
def subjects(names: list[str], users: int, members: Members, settings: dict) -> Iterator[dict[str, Subject]]:
    """Prepares the named servers, and the baseline if there is one, with the same users and channels."""
    baseline = os.environ.get("WAGGLE_BASELINE", "")
    makers = {
        "waggle": lambda: Waggle(machine.WAGGLE, {**settings, **UNINDEXED}, template),
        "indexing": lambda: Waggle(machine.WAGGLE, settings, template),
        "baseline": lambda: Waggle(baseline, settings, template),
        "nats": lambda: Nats(False, users, members),
        "jetstream": lambda: Nats(True, users, members),
    }
    with contextlib.ExitStack() as stack:
        template = stack.enter_context(contextlib.closing(Template(users, members)))
        wanted = [*names, "baseline"] if baseline else names
        yield {name: stack.enter_context(contextlib.closing(makers[name]())) for name in wanted}


def run_load(
    subject: Subject, server: machine.Process, watch: machine.Watch, posts: tuple, listeners: int
) -> tuple[float, float]:
    """Returns the server's CPU time per delivery in µs, and its acknowledgements per second."""
    watch.reset()
    meter, count = Meter(server, watch), posts[1][2]
    sent = subject.post(*posts)
    seen = watch.settle(count * listeners)
    if (sent["acked"], seen["deliveries"]) != (count, count * listeners):
        raise RuntimeError(f"{subject.protocol} did not deliver all of {count} posts: {sent} {seen}")
    return 1e6 * meter.stop()["server_cpu_s"] / seen["deliveries"], count / sent["span_s"]


def add(samples: Samples, name: str, **figures: float) -> None:
    samples.add(**{f"{figure}.{name}": value for figure, value in rounded(figures).items()})


def one_channel(samples: Samples, repeats: int, scale: float) -> None:
    sockets, users, quiet_posts = int(10_000 * scale), 100, 10
    with subjects(["waggle", "nats"], users, [list(range(users))], {}) as all_subjects:
        for _ in range(repeats):
            with Floor(sockets) as floor:
                fan_out_us, quiet_us = floor.broadcast(16, 8)[0], floor.broadcast(1, quiet_posts, 500)[0]
                add(samples, "floor", fan_out_us=fan_out_us, quiet_us=quiet_us)
            for name, subject in all_subjects.items():
                with subject.start(0) as server, subject.watch(sockets, range(users), 1) as watch:
                    time.sleep(3)
                    quiet_us, _ = run_load(subject, server, watch, ([[0]], (32, 2, quiet_posts), 1), sockets)
                    fan_out_us, _ = run_load(subject, server, watch, ([[0]], (32, 0, 256), 1), sockets)
                    add(samples, name, fan_out_us=fan_out_us, quiet_us=quiet_us)


def small_channels(samples: Samples, repeats: int, scale: float) -> None:
    users, posts = 1000, int(40_000 * scale)
    members = [[(channel + 100 * step) % users for step in range(10)] for channel in range(users)]
    # The first hundred users are members of the channels with their own numbers, and cover all channels.
    targets = members[:100]
    with subjects(["waggle", "indexing", "nats", "jetstream"], users, members, {}) as all_subjects:
        for _ in range(repeats):
            with Floor(users) as floor:
                add(samples, "floor", chat_us=floor.broadcast(1, 160)[0])
            for name, subject in all_subjects.items():
                if name != "jetstream":
                    with subject.start(0) as server, subject.watch(users, range(users), 1) as watch:
                        run_load(subject, server, watch, (targets, (4, 0, users), 1), 10)
                        add(samples, name, chat_us=run_load(subject, server, watch, (targets, (4, 0, posts), 1), 10)[0])
                if name != "nats":
                    with subject.start(None) as server, subject.watch(users, range(users), None) as watch:
                        run_load(subject, server, watch, (targets[:32], (1, 0, users), None), 10)
                        _, rate = run_load(subject, server, watch, (targets[:32], (1, 0, posts // 2), None), 10)
                        add(samples, name, acks_per_s=rate)


def connections(samples: Samples, repeats: int, scale: float) -> None:
    """Each connection has its own user and 20 subscriptions. The first fifth use up what the start left free.

    Memory is read only after the threads for store reads have ended, which takes 10 s. The servers wait together.
    """
    users = int(5000 * scale)
    members = [list(range(channel % 50, users, 50)) for channel in range(18 * 50)]
    first, rest = range(users // 5), range(users // 5, users)
    settings = {"storage.cache_bytes": 4 << 20, "actors.channel_idle_ms": 2000}
    with subjects(["waggle", "nats"], users, members, settings) as all_subjects:
        for _ in range(repeats):
            with contextlib.ExitStack() as stack:
                servers = {name: stack.enter_context(subject.start(0)) for name, subject in all_subjects.items()}
                for subject in all_subjects.values():
                    stack.enter_context(subject.watch(len(first), first, 1))
                time.sleep(20)
                before_kib = {name: machine.rss_kib(server.pid) for name, server in servers.items()}
                for name, subject in all_subjects.items():
                    cpu_s = servers[name].cpu_s()
                    stack.enter_context(subject.watch(len(rest), rest, 1))
                    add(samples, name, connect_us=1e6 * (servers[name].cpu_s() - cpu_s) / len(rest))
                time.sleep(15)
                for name, server in servers.items():
                    add(samples, name, idle_kib=(machine.rss_kib(server.pid) - before_kib[name]) / len(rest))


def idle_cluster(samples: Samples, repeats: int, scale: float) -> None:
    with Cluster(6, settings=PLAIN) as cluster:
        time.sleep(10 * scale)
        for _ in range(repeats):
            add(samples, "waggle", idle_cluster_percent=100 * idle(cluster, 5))


def report(samples: Samples) -> None:
    panels: dict[str, dict[str, float]] = {}
    for key, values in samples.items():
        figure, name = key.split(".")
        # Resident memory can fall while clients connect, if the server is still freeing what its start needed.
        if figure in FIGURES and (name == "waggle" or statistics.median(values) > 0):
            panels.setdefault(FIGURES[figure], {})[name] = statistics.median(values)
    for title, medians in panels.items():
        others = {name: value for name, value in medians.items() if name != "waggle"}
        ratios = ", ".join(f"{medians['waggle'] / value:.2f} x {name}" for name, value in others.items())
        print(f"{title}: {medians['waggle']:.4g} = {ratios}")
    Path(machine.OUT, "compare.svg").write_text(chart.bars(panels, ours=("waggle", "indexing")))


def compare(repeats: int, scale: float) -> Samples:
    """All workloads. COMPARE_ONLY may name one of the functions above."""
    samples = Samples("compare")
    for workload in (one_channel, small_channels, connections, idle_cluster):
        if os.environ.get("COMPARE_ONLY", workload.__name__) == workload.__name__:
            workload(samples, repeats, scale)
    report(samples)
    return samples


ROWS = {"compare": compare}
