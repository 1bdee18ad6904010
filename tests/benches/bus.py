"""The bus row: CPU time and latency of a post, on direct links and through Valkey, by the number of other gateways.

Two clusters take turns. They differ only in `bus.gateways_min`. Each gateway has one listener. `pays_from` is the
number of gateways from which all processes together, Valkey included, need less CPU time with the bus.
`owner_pays_from` is the same for the channel's owner alone. Each is 0 if there is no such number. Needs micromamba.
"""

import contextlib
import statistics
import time

import machine
import servers
from node import PLAIN, Cluster, Town, counted, write_lines
from rows import Samples, rounded

GATEWAYS = (1, 4, 6, 8, 12)
POSTS = 450
POSTS_PER_SECOND = 300
WARM_UP_POSTS = 30
WARM_UPS_MAX = 50


def metric(port: int, name: str) -> float:
    with contextlib.suppress(KeyError):
        return counted(port, name)[0]
    return 0


class Subject:
    """A cluster with one channel. Posts go to the channel's owner, and the other nodes get listeners one by one."""

    def __init__(self, stack: contextlib.ExitStack, url: str, nodes: int, uses_bus: bool) -> None:
        settings = {**PLAIN, "bus.url": url, "bus.gateways_min": 1 if uses_bus else nodes}
        # Links that open on demand would add their handshakes to each turn.
        settings["cluster.full_mesh_nodes_max"] = 2 * nodes
        self.stack, self.uses_bus = stack, uses_bus
        self.cluster = stack.enter_context(Cluster(nodes, settings=settings))
        self.town = Town(self.cluster, 1, [[0]])
        self.watches: list[machine.Watch] = []
        ports = self.cluster.gateways
        self.owner = next(iter(ports))
        self.post(WARM_UP_POSTS)
        self.owner = max(ports, key=lambda name: metric(ports[name], "waggle_events_total"))

    def post(self, posts: int) -> None:
        for watch in self.watches:
            watch.reset()
        hellos, channels = self.town.hellos(manual=True), write_lines("channels.txt", self.town.channels)
        machine.post(self.cluster.gateways[self.owner], 1, hellos, channels, 16, POSTS_PER_SECOND, posts, core=None)
        wanted = posts * len(self.watches)
        if machine.deliveries(machine.settle(self.watches, wanted)) != wanted:
            raise RuntimeError("not all posts were delivered")

    def bus_copies(self) -> float:
        return metric(self.cluster.gateways[self.owner], "waggle_bus_copies_total")

    def widen(self, gateways: int) -> None:
        """Adds listeners, and posts until their gateways have joined the bus."""
        ports = [port for name, port in self.cluster.gateways.items() if name != self.owner]
        for port in ports[len(self.watches) : gateways]:
            self.watches.append(self.stack.enter_context(machine.Watch(port, 1, self.town.hellos(), core=None)))
        time.sleep(0.5)
        for _ in range(WARM_UPS_MAX):
            before = self.bus_copies()
            self.post(WARM_UP_POSTS)
            if not self.uses_bus or self.bus_copies() - before == WARM_UP_POSTS * gateways:
                return
        raise RuntimeError("the gateways did not join the bus")

    def measure(self, posts: int, valkey: int) -> dict[str, float]:
        pids, copies = {**self.cluster.pids, "valkey": valkey}, self.bus_copies()
        before = {name: machine.cpu_s(pid) for name, pid in pids.items()}
        self.post(posts)
        used = {name: 1e6 * (machine.cpu_s(pid) - before[name]) / posts for name, pid in pids.items()}
        return {
            "all_us": sum(used.values()),
            "owner_us": used[self.owner],
            "p50_ms": statistics.median(machine.last_pushes(self.watches)),
            "bus_copies": (self.bus_copies() - copies) / posts,
        }


def pays_from(samples: Samples, counts: list[int], figure: str) -> int:
    """Returns the smallest count from which the bus has the lower median at every count."""
    found = 0
    for count in reversed(counts):
        direct, on_bus = (statistics.median(samples[f"{path}_{count}_{figure}"]) for path in ("direct", "bus"))
        if on_bus >= direct:
            break
        found = count
    return found


def bus(repeats: int, scale: float) -> Samples:
    samples, counts = Samples("bus"), list(GATEWAYS)
    with servers.valkey() as (valkey, port), contextlib.ExitStack() as stack:
        url = f"redis://127.0.0.1:{port}"
        subjects = {path: Subject(stack, url, counts[-1] + 1, path == "bus") for path in ("direct", "bus")}
        for count in counts:
            for subject in subjects.values():
                subject.widen(count)
            for path, subject in [*subjects.items()] * repeats:
                figures = rounded(subject.measure(int(POSTS * scale), valkey.pid), 2)
                samples.add(**{f"{path}_{count}_{name}": value for name, value in figures.items()})
    samples.add(pays_from=pays_from(samples, counts, "all_us"), owner_pays_from=pays_from(samples, counts, "owner_us"))
    return samples


ROWS = {"bus": bus}
