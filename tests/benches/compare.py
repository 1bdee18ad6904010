"""The same workloads on Waggle, nats-server, Centrifugo and the C floor, interleaved."""

import contextlib
import dataclasses
import time

import machine
from machine import Floor, Meter
from office import BASELINE
from rows import Samples, rounded
from subjects import UNINDEXED, Centrifugo, Members, Nats, Subject, Template, Waggle

FIGURES = {
    "fan_out_us": "One channel of 10,000, saturated: CPU per delivery, µs",
    "quiet_us": "The same at 2 posts a second: CPU per delivery, µs",
    "chat_us": "1,000 channels of 10, saturated: CPU per delivery, µs",
    "acks_per_s": "Durable posts a second, 32 senders (higher is better)",
    "idle_kib": "Memory per idle connection, KiB",
    "connect_us": "CPU per connect, µs",
}
# These settings keep cached pages and loaded channels out of the memory per connection.
SMALL_CACHES = {"storage.cache_bytes": 4 << 20, "actors.channel_idle_ms": 2000}
SMALL_CHANNEL_POSTS = 20_000


@dataclasses.dataclass
class Comparison:
    """One run of a row. Its stack removes the servers' data."""

    samples: Samples
    repeats: int
    scale: float
    stack: contextlib.ExitStack
    templates: dict[tuple, Template] = dataclasses.field(default_factory=dict)

    def template(self, users: int, members: Members) -> Template:
        key = (users, *map(tuple, members))
        if key not in self.templates:
            self.templates[key] = self.stack.enter_context(contextlib.closing(Template(users, members)))
        return self.templates[key]

    def subjects(self, users: int, members: Members, settings: dict, *extra: str) -> dict[str, Subject]:
        """Prepares the servers that all workloads measure, and the extra ones, with the same users and channels."""

        def waggle(own_settings: dict) -> Waggle:
            return Waggle(settings | own_settings, self.template(users, members))

        makers = {
            "waggle": lambda: waggle({}),
            "baseline": lambda: Waggle(settings, self.template(users, members), BASELINE),
            "unindexed": lambda: waggle(UNINDEXED),
            "nats": lambda: Nats(False, users, members),
            "jetstream": lambda: Nats(True, users, members),
            "centrifugo": lambda: Centrifugo(users, members),
        }
        builds = ["waggle", "baseline"] if BASELINE else ["waggle"]
        names = [*builds, "nats", "centrifugo", *extra]
        return {name: self.stack.enter_context(contextlib.closing(makers[name]())) for name in names}

    def add(self, name: str, **figures: float) -> None:
        self.samples.add(**{f"{figure}.{name}": value for figure, value in rounded(figures).items()})


def run_load(
    subject: Subject, server: machine.Process, watch: machine.Watch, posts: tuple, listeners: int
) -> tuple[float, float]:
    """Returns the server's CPU time per delivery in µs, and its acknowledgements per second.

    The CPU time includes the deferred work of these posts, and none of earlier ones.
    """
    subject.catch_up(server)
    watch.reset()
    meter, count = Meter(server, watch), posts[1][2]
    sent = subject.post(*posts)
    seen = watch.settle(count * listeners)
    if (sent["acked"], seen["deliveries"]) != (count, count * listeners):
        raise RuntimeError(f"{subject.protocol} did not deliver all of {count} posts: {sent} {seen}")
    subject.catch_up(server)
    return 1e6 * meter.stop()["server_cpu_s"] / seen["deliveries"], count / sent["span_s"]


def one_channel(run: Comparison) -> None:
    sockets, users, quiet_posts, saturated_posts = int(10_000 * run.scale), 100, 10, 64
    subjects = run.subjects(users, [list(range(users))], {})
    for _ in range(run.repeats):
        with Floor(sockets) as floor:
            run.add("floor", fan_out_us=floor.broadcast(16, 8)[0], quiet_us=floor.broadcast(1, quiet_posts, 500)[0])
        for name, subject in subjects.items():
            with subject.start(0) as server, subject.watch(sockets, range(users), 1) as watch:
                # At a log's first post, a consumer may read the events of earlier runs again.
                run_load(subject, server, watch, ([[0]], (1, 0, 1), 1), sockets)
                quiet_us, _ = run_load(subject, server, watch, ([[0]], (32, 2, quiet_posts), 1), sockets)
                fan_out_us, rate = run_load(subject, server, watch, ([[0]], (32, 0, saturated_posts), 1), sockets)
                run.add(name, fan_out_us=fan_out_us, fan_out_per_s=rate, quiet_us=quiet_us)


def small_channel_members() -> tuple[Members, Members]:
    """Returns the members of 1,000 channels of 1,000 users, and the channels to which each sender posts."""
    users = 1000
    members = [[(channel + 100 * step) % users for step in range(10)] for channel in range(users)]
    # The first hundred users are members of the channels with their own numbers, and cover all channels.
    return members, members[:100]


def small_channels(run: Comparison) -> None:
    members, targets = small_channel_members()
    users, posts = len(members), int(SMALL_CHANNEL_POSTS * run.scale)
    subjects = run.subjects(users, members, {}, "unindexed", "jetstream")
    for _ in range(run.repeats):
        with Floor(users) as floor:
            run.add("floor", chat_us=floor.broadcast(1, 160)[0])
        for name, subject in subjects.items():
            if name != "jetstream":
                with subject.start(0) as server, subject.watch(users, range(users), 1) as watch:
                    run_load(subject, server, watch, (targets, (4, 0, 2 * users), 1), 10)
                    chat_us, rate = run_load(subject, server, watch, (targets, (4, 0, posts), 1), 10)
                    run.add(name, chat_us=chat_us, chat_per_s=rate)
            if name in ("waggle", "baseline", "jetstream"):
                with subject.start(None) as server, subject.watch(users, range(users), None) as watch:
                    run_load(subject, server, watch, (targets[:32], (1, 0, users), None), 10)
                    _, rate = run_load(subject, server, watch, (targets[:32], (1, 0, posts // 2), None), 10)
                    run.add(name, acks_per_s=rate)


def connecting_users(scale: float) -> tuple[range, range, Members]:
    """Returns the users that warm a server up, those that are measured, and channels for 20 subscriptions each."""
    users = int(5000 * scale)
    members = [list(range(channel % 50, users, 50)) for channel in range(18 * 50)]
    return range(users // 5), range(users // 5, users), members


def connects(run: Comparison) -> None:
    """CPU time per connect, each of another user."""
    first, rest, members = connecting_users(run.scale)
    subjects = run.subjects(rest.stop, members, {})
    for name, subject in [*subjects.items()] * run.repeats:
        with subject.start(0) as server, subject.watch(len(first), first, 1):
            subject.catch_up(server)
            before_s = server.cpu_s()
            with subject.watch(len(rest), rest, 1):
                subject.catch_up(server)
                run.add(name, connect_us=1e6 * (server.cpu_s() - before_s) / len(rest))


def connections(run: Comparison) -> None:
    """Memory per idle connection, in the last of three batches.

    The first batch takes up what the start left free, and the allocator returns its surplus only during the second.
    Memory is read only after the threads for store reads have ended, which takes 10 s. Each repeat has its own servers,
    and all of them wait together.
    """
    first, rest, members = connecting_users(run.scale)
    second = rest[: len(first)]
    measured = rest[len(first) :]
    subjects = [pair for _ in range(run.repeats) for pair in run.subjects(rest.stop, members, SMALL_CACHES).items()]
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(subject.start(0)) for _, subject in subjects]
        sizes_kib = []
        for users, wait_s in ((first, 20), (second, 15), (measured, 15)):
            watches = [stack.enter_context(subject.watch(len(users), users, 1)) for _, subject in subjects]
            time.sleep(wait_s)
            sizes_kib.append([machine.rss_kib(server.pid) for server in servers])
            if any(watch.seen()["closed"] for watch in watches):
                raise RuntimeError("a server has closed idle connections")
        for (name, _), before_kib, after_kib in zip(subjects, *sizes_kib[-2:], strict=True):
            run.add(name, idle_kib=(after_kib - before_kib) / len(measured))


def compare(repeats: int, scale: float) -> Samples:
    samples = Samples("compare")
    with contextlib.ExitStack() as stack:
        run = Comparison(samples, repeats, scale, stack)
        for workload in (one_channel, small_channels, connects, connections):
            workload(run)
    return samples


ROWS = {"compare": compare}
