"""The cost of a post with the rest of a working day, and of a post alone.

| Variable | Default | Meaning |
|---|---|---|
| `WORKDAY_MARKS` | `timer` | `at-once` marks messages as the web client of 5e51ed64 does. |
| `WORKDAY_PEOPLE` | 2000 | The rate and the time of the set-up grow with it. |
| `WORKDAY_SPEED` | 1 | People act this many times as often. Merged calls then gain more than they would in real use. |
| `WORKDAY_SECONDS` | 10 | The length of a sample. The warm-up is twice as long. |
"""

import asyncio
import dataclasses
import os
import re
import statistics
import subprocess
import tempfile
import time
import zipfile
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import machine
from node import PLAIN, Cluster, Node, Town, metrics
from rows import Samples, rounded
from scale import post_all
from servers import Cassandra
from subjects import UNINDEXED
from workday_clients import DAY, POSTS_ALONE, Office, Person, Room

PEOPLE = int(os.environ.get("WORKDAY_PEOPLE", "2000"))
WORKSPACE_PEOPLE, MEMBERS = 200, 20
# Everyone has one channel open, so this many channels for each person give the mix's readers.
CHANNELS_EACH = MEMBERS // DAY.readers
# The design load's ratio of posts to connections: one post in 67 s.
POSTS_PER_PERSON_S = 75_000 / 5_000_000 * float(os.environ.get("WORKDAY_SPEED", "1"))
MARKS = os.environ.get("WORKDAY_MARKS", "timer")
SECONDS = float(os.environ.get("WORKDAY_SECONDS", "10"))
# The busy day has this share of the people, who act this many times as often.
BUSY_SHARE, BUSY_SPEED = 0.5, 8
SEQUENTIAL_POSTS = 200
FILE_POSTS, FILE_CHANNELS = 32_000, 32
# The set-up may queue for longer than the limits allow, especially while the JVM is cold.
SETTINGS = {**PLAIN, "actors.overload_delay_ms": 0, "cassandra.timeout_ms": 20000}
COUNTERS = {
    "calls": re.compile(r'waggle_store_calls_total\S*[{,]op\w*="(\w+)"'),
    "statements": re.compile(r'waggle_(?:cassandra|postgres)_statements_total\S*kind="(\w+)"'),
}
Figures = dict[str, float]


@dataclasses.dataclass
class Deployment:
    """The measured processes. The last one holds the data."""

    server: Node | Cluster
    ports: list[int]
    pids: list[int]
    # Each returns CPU seconds.
    clocks: dict[str, Callable[[], float]]
    stored_bytes: Callable[[], float] | None = None

    @staticmethod
    def of_cluster(cluster: Cluster) -> "Deployment":
        nodes = [cluster.pids[name] for name in cluster.gateways]
        (store,) = set(cluster.pids.values()) - set(nodes)
        clocks = {"waggle": lambda: sum(map(machine.cpu_s, nodes)), "database": lambda: machine.cpu_s(store)}
        return Deployment(cluster, list(cluster.gateways.values()), [*nodes, store], clocks)

    def cpu_s(self) -> float:
        return sum(map(machine.cpu_s, self.pids))

    def counts(self) -> Counter[str]:
        written = re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{self.pids[-1]}/io").read_text(), re.MULTILINE)
        counts = Counter(written_bytes=int(written[0]))
        for series, value in (item for port in self.ports for item in metrics(port).items()):
            for name, pattern in COUNTERS.items():
                if found := pattern.match(series):
                    counts.update({f"{name}_{found[1]}": value, name: value})
        return counts


async def open_office(deployment: Deployment, people: int, marks: str = MARKS) -> Office:
    """Creates and connects the people, and posts once in each channel, so that a reply has a parent."""
    office, size, ask_all = Office(marks), min(people, WORKSPACE_PEOPLE), deployment.server.ask_all
    teams = ask_all([("workspace.create", {"name": f"team{number}"}) for number in range(people // size)])
    seats = [(team["id"], f"user{number}") for team in teams for number in range(size)]
    users = ask_all([("user.create", {"workspace": team, "name": name}) for team, name in seats])
    tokens = ask_all([("token.create", {"workspace": team, "user": name}) for team, name in seats])
    for user, token in zip(users, tokens, strict=True):
        office.people.append(Person(office, user["id"], token["token"], deployment.ports[0]))

    async def create(name: str, members: list[Person]) -> Room:
        room = Room((await members[0].call("conversations.create", name=name))["channel"]["id"], members)
        await members[0].call("conversations.invite", channel=room.id, users=",".join(one.id for one in members[1:]))
        return room

    for first in range(0, len(seats), size):
        team = office.people[first : first + size]
        shuffled = [person for _ in range(CHANNELS_EACH) for person in office.random.sample(team, size)]
        groups = range(0, len(shuffled), MEMBERS)
        office.rooms += await asyncio.gather(*(create(f"room{at}", shuffled[at : at + MEMBERS]) for at in groups))
    for room in office.rooms:
        for member in room.members:
            member.rooms.append(room)
    for person in office.people:
        person.room = office.random.choice(person.rooms)
    await office.connect()
    office.mix = POSTS_ALONE
    for first in range(0, len(office.rooms), MEMBERS):
        await asyncio.gather(*map(office.post, office.rooms[first : first + MEMBERS]))
    await office.finish()
    office.mix = DAY
    return office


def people_at(scale: float) -> int:
    """Returns a number that fills whole channels and workspaces."""
    step = WORKSPACE_PEOPLE if PEOPLE * scale >= WORKSPACE_PEOPLE else MEMBERS
    return max(1, round(PEOPLE * scale / step)) * step


async def sample(office: Office, deployment: Deployment, rate: float, seconds: float) -> Figures:
    """Returns the cores in use, and the costs per post. These include the idle time and the people's presence."""
    counts, sent, meter = deployment.counts(), office.sent.copy(), machine.Meter(deployment)
    before = {name: clock() for name, clock in deployment.clocks.items()}
    office.acks_ms.clear()
    await office.work(rate, seconds)
    cpu_s, used = {name: clock() - before[name] for name, clock in deployment.clocks.items()}, meter.stop()
    figures = {f"{name}_cores": value / used["wall_s"] for name, value in cpu_s.items()}
    counts = deployment.counts() - counts
    figures["appends_per_s"] = counts["calls_append"] / used["wall_s"]
    if posts := round(rate * seconds):
        totals = {f"{name}_us": 1e6 * value for name, value in cpu_s.items()} | dict(sorted(counts.items()))
        totals["reads"] = counts["calls"] - counts["calls_append"]
        totals |= {f"sent_{kind}": count for kind, count in sorted((office.sent - sent).items())}
        figures |= {name: total / posts for name, total in totals.items()}
        figures |= {"posts_per_s": posts / used["wall_s"], "ack_p50_ms": statistics.median(office.acks_ms)}
    return figures | {"foreign_core": used["foreign_core"]}


async def measure(samples: Samples, deployment: Deployment, repeats: int, scale: float) -> Samples:
    """Measures the day, and then with one sample each: posts alone, one sender, and no posts."""

    def add(phase: str, figures: Figures) -> None:
        samples.add(**rounded({f"{phase}.{name}": value for name, value in figures.items()}, 4))

    async def stored() -> tuple[float, int]:
        await office.finish()
        return await asyncio.to_thread(deployment.stored_bytes or float), office.sent["post"]

    began, people = time.monotonic(), people_at(scale)
    office, rate = await open_office(deployment, people), people * POSTS_PER_PERSON_S
    sizes = [await stored()]
    samples.add(people=people, marks=MARKS, set_up_s=round(time.monotonic() - began))
    await office.work(rate, 2 * SECONDS)
    for _ in range(repeats):
        add("day", await sample(office, deployment, rate, SECONDS))
    sizes.append(await stored())
    office.mix = POSTS_ALONE
    await office.work(rate, SECONDS / 5)
    add("alone", await sample(office, deployment, rate, SECONDS))
    office.acks_ms.clear()
    for _ in range(SEQUENTIAL_POSTS):
        await asyncio.wait_for(office.post(office.rooms[0]), machine.STEP_S)
    samples.add(one_sender_p50_ms=round(statistics.median(office.acks_ms), 3))
    await office.sleep(SECONDS / 10)
    add("idle", await sample(office, deployment, 0, SECONDS / 2))
    sizes.append(await stored())
    for phase, start, end in zip(("day", "alone"), sizes, sizes[1:], strict=False):
        if deployment.stored_bytes:
            add(phase, {"stored_bytes": (end[0] - start[0]) / (end[1] - start[1])})
    return samples


def row_bytes(node: Node) -> int:
    """Returns the size of the embedded store's rows, which is that of an unpacked backup."""
    with tempfile.TemporaryDirectory(dir=machine.OUT) as folder:
        command = [machine.WAGGLE, "admin", "--node", node.operator, "backup", f"{folder}/backup.zip"]
        subprocess.run(command, check=True, capture_output=True, timeout=machine.STEP_S)
        with zipfile.ZipFile(command[-1]) as backup:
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
    samples, factor = Samples("workday"), file_factor(int(FILE_POSTS * min(scale, 1)))
    samples.add(file_factor=round(factor, 3))
    with Node(None, SETTINGS) as node:
        deployment = Deployment(node, [node.port], [node.pid], {"waggle": node.cpu_s}, lambda: factor * row_bytes(node))
        return asyncio.run(measure(samples, deployment, repeats, scale))


def on_cassandra(repeats: int, scale: float) -> Samples:
    with Cassandra() as server, Node(None, {**SETTINGS, "cassandra.url": server.url("day")}) as node:
        clocks = {"waggle": node.cpu_s, "database": server.cpu_s, "compiler": server.compiler_cpu_s}
        deployment = Deployment(node, [node.port], [node.pid, server.pid], clocks, lambda: server.stored_bytes("day"))
        return asyncio.run(measure(Samples("workday-cassandra"), deployment, repeats, scale))


async def measure_busy(samples: Samples, deployment: Deployment, repeats: int, scale: float) -> Samples:
    """A compressed day that keeps the database's threads awake. Clients mark at once, so that no timer merges marks."""
    people = people_at(scale * BUSY_SHARE)
    office, rate = await open_office(deployment, people, "at-once"), people * POSTS_PER_PERSON_S * BUSY_SPEED
    await office.work(rate, 2 * SECONDS)
    for _ in range(repeats):
        samples.add(**rounded(await sample(office, deployment, rate, SECONDS), 4))
    await office.finish()
    return samples


def busy(repeats: int, scale: float) -> Samples:
    with Cassandra() as server, Node(None, {**SETTINGS, "cassandra.url": server.url("day")}) as node:
        clocks = {"waggle": node.cpu_s, "database": server.cpu_s}
        deployment = Deployment(node, [node.port], [node.pid, server.pid], clocks)
        return asyncio.run(measure_busy(Samples("workday-busy"), deployment, repeats, scale))


def in_cluster(repeats: int, scale: float) -> Samples:
    """Runs the smallest planned cluster. The planner counts the index separately, so it is off."""
    with Cluster(2, settings=SETTINGS | UNINDEXED, cells=3) as cluster:
        return asyncio.run(measure(Samples("workday-cluster"), Deployment.of_cluster(cluster), repeats, scale))


ROWS = {"workday": embedded, "workday-cassandra": on_cassandra, "workday-busy": busy, "workday-cluster": in_cluster}
