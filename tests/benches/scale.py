"""The rows that compare a store of many workspaces with one of a tenth of that size, on one node with its defaults."""

import tempfile
import time
from collections.abc import Callable

import machine
import programs
from node import Node, Operator, Town, write_lines
from office import SETTINGS
from rows import Samples, rounded, wait_until_quiet
from search import wait_until_indexed
from servers import Cassandra

# The work of a start or takeover is counted for at least this long, and until the search index is current.
SETTLE_SECONDS = 4


def cpu_ms(pid: int) -> float:
    return 1e3 * machine.cpu_s(pid)


def cost_ms(node: Node, work: Callable[[], object], times: int = 1) -> float:
    """Returns the node's CPU time for each run of `work`."""
    before = cpu_ms(node.pid)
    for _ in range(times):
        work()
    return (cpu_ms(node.pid) - before) / times


def post_all(node: Node, town: Town, count: int, window: int = 1) -> None:
    """Posts from each user to the channel with the same number, as fast as the node accepts."""
    channels = write_lines("channels.txt", town.channels)
    sent = machine.post(node.port, len(town.channels), town.hellos(manual=True), channels, window, 0, count, core=None)
    if sent["acked"] != count:
        raise RuntimeError(f"not all posts were accepted: {sent}")


def settle(node: Node) -> float:
    """Returns the node's CPU time since its start, once it has caught up."""
    time.sleep(SETTLE_SECONDS)
    wait_until_indexed(Operator(node.operator))
    return cpu_ms(node.pid)


class Installation:
    """A store, and the nodes that start on it."""

    def __init__(self, data: str, url: str, binary: str | None = None) -> None:
        self.data, self.url, self.binary, self.takeovers = data, url, binary, 0

    def seed(self, workspaces: int) -> Installation:
        """Fills the store with old workspaces, and lets its consumers read them once."""
        programs.output("WAGGLE_SEED", self.url or f"{self.data}/store.redb", workspaces)
        with self.start() as node:
            settle(node)
            wait_until_quiet(node)
        return self

    def start(self) -> Node:
        store = {f"{self.url.split(':')[0]}.url": self.url} if self.url else {}
        return Node(None, {**SETTINGS, **store, "node.name": f"n{self.takeovers}"}, self.data, self.binary)

    def measure(self) -> dict[str, float]:
        """A node takes all slots over from a killed one of another name. It is then stopped and started again."""
        self.takeovers += 1
        with self.start() as node:
            figures = {"takeover_ready_ms": node.ready_ms, "takeover_cpu_ms": settle(node)}
            node.child.terminate()
            node.child.wait(machine.STEP_S)
        with self.start() as node:
            figures |= {"start_ready_ms": node.ready_ms, "start_cpu_ms": settle(node)}
        return figures


def compare(samples: Samples, repeats: int, workspaces: int, url_of: Callable[[str], str]) -> Samples:
    with tempfile.TemporaryDirectory(dir=machine.OUT) as small, tempfile.TemporaryDirectory(dir=machine.OUT) as large:
        installations = {
            "small": Installation(small, url_of("small")).seed(workspaces // 10),
            "large": Installation(large, url_of("large")).seed(workspaces),
        }
        for _ in range(repeats):
            for size, installation in installations.items():
                samples.add(**rounded({f"{name}_{size}": value for name, value in installation.measure().items()}))
    return samples


def embedded(repeats: int, scale: float) -> Samples:
    return compare(Samples("scale"), repeats, int(100_000 * scale), lambda _: "")


def on_cassandra(repeats: int, scale: float) -> Samples:
    with Cassandra() as server:
        server.warm_up(scale)
        return compare(Samples("scale-cassandra"), repeats, int(2000 * scale), server.url)


ROWS = {"scale": embedded, "scale-cassandra": on_cassandra}
