"""Two storing regions and their witness as real processes. Each of the three is killed and cut off under load.

`tests/run sdk` runs `OneFlag`, and `tests/run nightly` runs `Nightly`.
"""

import contextlib
import itertools
import json
import pathlib
import select
import socket
import socketserver
import subprocess
import tempfile
import threading
import time
import unittest
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from machines import wait_for
from node import STEP_MAX_S, Node, binary
from slack_sdk import WebClient
from storing_regions import FAILURES, POST_INTERVAL_S, POSTS, SETTINGS, WORKSPACE, Region, Up

# A writer repeats its post after this time.
POST_TIMEOUT_S = 5
# Each poll of the status starts a process.
POLL_INTERVAL_S = 0.4
CHUNK_BYTES = 65536
EAST, WEST, THIRD = PLACES = ("east", "west", "third")

Admin = Callable[..., dict[str, Any]]


def is_protected(home: Admin, standby: Admin) -> bool:
    time.sleep(POLL_INTERVAL_S)
    protected = sum(peer.get("witness", {}).get("protected", 0) for peer in home("region", "status")["peers"])
    return protected == 1 and standby("workspace", "home", *WORKSPACE)["state"] == "ready"


def decisions(admin: Admin) -> list[str]:
    verbs = [entry["verb"] for entry in reversed(admin("audit")["entries"])]
    return [verb.removeprefix("witness.") for verb in verbs if verb.startswith("witness.")]


class UnderLoad(unittest.TestCase):
    def client(self, url: str) -> WebClient:
        return WebClient(self.token, base_url=f"{url}api/", timeout=POST_TIMEOUT_S, retry_handlers=[])

    @contextlib.contextmanager
    def load(self, home: Node, *urls: str) -> Iterator[None]:
        """Keeps posting at each URL, also at that of a region which is cut off."""
        _, self.token = home.user("ann")
        self.channel = self.client(urls[0]).conversations_create(name="talk")["channel"]["id"]
        self.acknowledged: dict[str, str] = {}
        self.counts: Counter[str] = Counter()
        stop = threading.Event()

        def write(url: str) -> None:
            while not stop.wait(POST_INTERVAL_S):
                text = f"post-{urls.index(url)}-{self.counts[url]}"
                body, headers = {"channel": self.channel, "text": text}, {"Idempotency-Key": text}
                with contextlib.suppress(*FAILURES):
                    reply = self.client(url).api_call("chat.postMessage", json=body, headers=headers)
                    self.acknowledged[text] = reply["ts"]
                    self.counts[url] += 1

        with ThreadPoolExecutor(len(urls)) as pool:
            tasks = [pool.submit(write, url) for url in urls]
            try:
                yield
            finally:
                stop.set()
            for task in tasks:
                task.result()

    def check_serves(self, url: str) -> None:
        """Posts succeed here, and each acknowledged one is there once. A recovered post would have a new timestamp."""
        goal = self.counts[url] + POSTS
        wait_for(lambda: self.counts[url] >= goal, f"posts at {url}")
        acknowledged = self.acknowledged.copy()
        pages = self.client(url).conversations_history(channel=self.channel, limit=200)
        posts = [(post["text"], post["ts"]) for page in pages for post in page["messages"] if "subtype" not in post]
        self.assertEqual(len(posts), len(dict(posts)))
        self.assertEqual(acknowledged.items() - posts, set())


class OneFlag(UnderLoad):
    def test_the_standby_takes_over_from_a_killed_home(self) -> None:
        up = Up("--witness", *SETTINGS)
        self.addCleanup(up.close)
        home, standby = (Region(up, index, "demo") for index in (0, 1))
        with self.load(up, home.url, standby.url):
            wait_for(lambda: is_protected(home.admin, standby.admin), "the protection of the workspace")
            self.check_serves(standby.url)
            home.kill()
            self.check_serves(standby.url)
        self.assertEqual(decisions(standby.admin), ["failover"])


class Link(socketserver.ThreadingTCPServer):
    """A proxy on loopback. While it is cut, its connections stay open and pass nothing."""

    daemon_threads = True

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target, self.passes = target, threading.Event()
        self.passes.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request: socket.socket, _address: object) -> None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target)) as target:
            other = {request: target, target: request}
            while ready := select.select(list(other), [], [], STEP_MAX_S)[0]:
                chunk = ready[0].recv(CHUNK_BYTES)
                if not self.passes.wait(STEP_MAX_S) or not chunk:
                    return
                other[ready[0]].sendall(chunk)


class Place(Node):
    def __init__(self, *flags: str) -> None:
        self.flags = flags
        super().__init__(*flags)

    def ask(self, *words: str) -> dict[str, Any]:
        return json.loads(self.admin(*words, "--json"))


class Nightly(UnderLoad):
    def reserve(self, port: int = 0) -> int:
        """Keeps the kernel from assigning a port. A node can still listen on it."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", port))
        return holder.getsockname()[1]

    def start(self, *, third_stores: bool = False) -> None:
        """Starts three standalone processes with a proxy on each link, and the load."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-witness-")), "credentials")
        ports = {name: self.reserve() for name in PLACES}
        self.links = {pair: self.enterContext(Link(ports[pair[1]])) for pair in itertools.permutations(PLACES, 2)}
        for link in self.links.values():
            self.addCleanup(link.shutdown)

        def issue(*words: str) -> None:
            subprocess.check_output([binary(), "admin", "cluster", *words, "--credentials", folder, "--json"])

        issue("init")
        self.places: dict[str, Place] = {}
        for name in PLACES:
            others = [f"{to}=127.0.0.1:{self.links[name, to].server_address[1]}" for to in PLACES if to != name]
            roles = ["--role", "witness"] if name == THIRD and not third_stores else []
            sets = [f"node.name={name}", f"node.region={name}", f"node.bootstrap={'demo' if name == EAST else 'none'}"]
            own = {"listen": f"127.0.0.1:{ports[name]}", "credentials": folder, "witness_period_s": 2}
            if third_stores:
                own |= {"peers": ",".join(others), "witnesses": ",".join(PLACES)}
            elif not roles:
                own |= {"peers": others[0], "witnesses": others[1]}
            sets += [f"replication.{key}={value}" for key, value in own.items()]
            issue("cert", name, *roles)
            self.places[name] = Place(*roles, *SETTINGS, *(f"--set={setting}" for setting in sets))
            self.addCleanup(self.places[name].close)
        east, west = self.places[EAST], self.places[WEST]
        wait_for(lambda: all(peer["reachable"] for peer in east.ask("region", "status")["peers"]), "the links")
        east.ask("region", "standby", "--region", WEST, "--mode", "sync")
        self.enterContext(self.load(east, east.base_url, west.base_url))
        self.check_protected(EAST)

    def check_protected(self, home: str) -> None:
        regions = [self.places[name] for name in (home, WEST if home == EAST else EAST)]
        wait_for(lambda: is_protected(*(region.ask for region in regions)), f"the protection of {home}")
        self.assertEqual(regions[0].ask("workspace", "home", *WORKSPACE)["mode"], "sync")
        for region in regions:
            self.check_serves(region.base_url)

    @contextlib.contextmanager
    def killed(self, name: str) -> Iterator[None]:
        place = self.places[name]
        place.kill()
        self.reserve(place.port)
        yield
        place.start(*place.flags)

    @contextlib.contextmanager
    def cut(self, *names: str) -> Iterator[None]:
        """Cuts one place off, or two places from each other."""
        links = [link for pair, link in self.links.items() if set(names) <= set(pair)]
        for link in links:
            link.passes.clear()
        yield
        for link in links:
            link.passes.set()

    def lose_each(self, fault: Callable[[str], contextlib.AbstractContextManager[None]]) -> None:
        for lost, home in ((THIRD, EAST), (WEST, EAST), (EAST, WEST)):
            with fault(lost):
                if lost == THIRD:
                    self.assertIn("(third) is unreachable", self.places[home].admin("region", "status"))
                self.check_serves(self.places[home].base_url)
            self.check_protected(home)
        self.assertEqual(decisions(self.places[EAST].ask), ["suspend", "resume"])
        self.assertEqual(decisions(self.places[WEST].ask), ["failover", "resume"])

    def test_each_of_the_three_is_killed(self) -> None:
        self.start()
        self.lose_each(self.killed)

    def test_each_of_the_three_is_cut_off(self) -> None:
        self.start()
        self.lose_each(self.cut)

    def test_a_third_storing_region_is_the_witness(self) -> None:
        self.start(third_stores=True)
        self.lose_each(self.killed)

    def test_an_operator_cannot_promote_a_standby_that_was_left_behind(self) -> None:
        self.start()
        with self.cut(EAST, WEST):
            self.check_serves(self.places[EAST].base_url)
            with self.assertRaisesRegex(AssertionError, "the witness has let east continue alone"):
                self.places[WEST].ask("region", "failover", "--from", EAST)
        self.check_protected(EAST)

    def test_an_operator_decides_when_two_of_the_three_are_lost(self) -> None:
        self.start()
        west = self.places[WEST]
        for order in (("failover", "--from", EAST), ("override", "--lost", EAST)):
            with self.killed(THIRD), self.killed(EAST):
                with self.assertRaisesRegex(AssertionError, "the witness does not answer"):
                    west.ask("region", *order)
                west.ask("region", *order, "--ignore-witness")
                self.check_serves(west.base_url)
            wait_for(lambda: west.ask("region", "status")["unfinished"] == 0, "the return of east")
            west.ask("region", "standby", "--region", EAST, "--mode", "sync")
            self.check_protected(WEST)

    def test_the_witness_can_be_removed(self) -> None:
        self.start()
        self.places[THIRD].kill()
        for place in (self.places[WEST], self.places[EAST]):
            place.stop()
            place.start(*place.flags, "--set=replication.witnesses=")

        def needs_no_witness() -> bool:
            with contextlib.suppress(AssertionError):
                return self.places[WEST].ask("region", "failover", "--from", EAST, "--dry-run")["promoted"] == 1
            return False

        wait_for(needs_no_witness, "the removal of the term")
        self.check_serves(self.places[EAST].base_url)
