"""The rows that compare a store of many workspaces with one of a tenth of that size, on one node with its defaults."""

import http.client
import json
import tempfile
import time
from collections.abc import Callable

import machine
import programs
from node import PLAIN, Node, Operator, Town, write_lines
from rows import Samples, rounded, wait_until_quiet
from search import wait_until_indexed
from servers import Cassandra

SENDERS, POSTS, FORMS, SIGN_INS = 16, 2000, 300, 5
# The work of a start or takeover is counted for at least this long, and until the search index is current.
SETTLE_SECONDS, IDLE_SECONDS = 4, 5
FORM = {"workspace": "bench", "name": "user0", "password": "a long enough password"}


def cpu_ms(pid: int) -> float:
    return 1e3 * machine.cpu_s(pid)


def cost_ms(node: Node, work: Callable[[], object], times: int = 1) -> float:
    """Returns the node's CPU time for each run of `work`."""
    before = cpu_ms(node.pid)
    for _ in range(times):
        work()
    return (cpu_ms(node.pid) - before) / times


def web(node: Node, action: str, body: dict[str, str], cookie: str = "") -> str:
    """Sends a browser's request, and returns the cookies of the response."""
    connection = http.client.HTTPConnection("127.0.0.1", node.port)
    headers = {"Origin": f"http://127.0.0.1:{node.port}", "Content-Type": "application/json", "Cookie": cookie}
    connection.request("POST", f"/web/{action}", json.dumps(body), headers)
    reply = connection.getresponse()
    if reply.status != 200:
        raise RuntimeError(f"{action}: {reply.read()!r}")
    return "; ".join(value.split(";")[0] for value in reply.headers.get_all("Set-Cookie", []))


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
    """A seeded store that its consumers have read once."""

    def __init__(self, data: str, url: str, workspaces: int) -> None:
        self.data, self.url, self.takeovers = data, url, 0
        programs.output("WAGGLE_SEED", url or f"{data}/store.redb", workspaces)
        with self.start() as node:
            self.town = Town(node, SENDERS, [[user] for user in range(SENDERS)])
            link = Operator(node.operator).ask("user.link", workspace="bench", user="user0")["url"]
            web(node, "password", FORM, web(node, "link/confirm", {"code": link.rsplit("/", 1)[1]}))
            settle(node)
            wait_until_quiet(node)

    def start(self) -> Node:
        return Node(None, {**PLAIN, "cassandra.url": self.url, "node.name": f"n{self.takeovers}"}, self.data)

    def measure(self) -> dict[str, float]:
        """A node takes all slots over from a killed one of another name. It is then stopped and started again."""
        self.takeovers += 1
        with self.start() as node:
            figures = {"takeover_ready_ms": node.ready_ms, "takeover_cpu_ms": settle(node)}
            node.child.terminate()
            node.child.wait(machine.STEP_S)
        with self.start() as node:
            figures |= {"start_ready_ms": node.ready_ms, "start_cpu_ms": settle(node)}
            figures["form_cpu_ms"] = cost_ms(node, lambda: web(node, "info", {}), FORMS)
            figures["sign_in_cpu_ms"] = cost_ms(node, lambda: web(node, "signin", FORM), SIGN_INS)
            figures["idle_cpu_ms_per_s"] = cost_ms(node, lambda: time.sleep(1), IDLE_SECONDS)
            figures["post_cpu_ms"] = cost_ms(node, lambda: post_all(node, self.town, POSTS)) / POSTS
        return figures


def compare(samples: Samples, repeats: int, workspaces: int, url_of: Callable[[str], str]) -> Samples:
    with tempfile.TemporaryDirectory(dir=machine.OUT) as small, tempfile.TemporaryDirectory(dir=machine.OUT) as large:
        installations = {
            "small": Installation(small, url_of("small"), workspaces // 10),
            "large": Installation(large, url_of("large"), workspaces),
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
