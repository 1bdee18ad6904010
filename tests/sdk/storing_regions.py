"""Two storing regions as real processes: a standby, a move under load, the loss of the home, and its return.

`tests/run sdk` runs `Embedded`, and `tests/run nightly` runs `TwoDatabases` and `Nightly`.
"""

import contextlib
import http.client
import itertools
import json
import os
import pathlib
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import unittest
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from machines import wait_for
from node import STEP_MAX_S, Node, binary, end, pidfd_open
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError

CASSANDRA = pathlib.Path(__file__).resolve().parents[1] / "servers/cassandra/cassandra.sh"
REGIONS = ["--storing-regions", "2", "--region-rtt-ms", "20"]
SETTINGS = ["--set", "actors.api_rate_factor=0", "--set", "cassandra.timeout_ms=20000"]
WORKSPACE = ["--workspace", "demo"]
# Each writer has this many posts acknowledged before a change of home, and as many after a move.
POSTS = 5
POST_INTERVAL_S = 0.05
# Each table of a new keyspace waits for all database nodes.
SCHEMA_MAX_S = 300
# The errors of a client whose server is gone.
FAILURES = (SlackApiError, OSError, http.client.HTTPException)


class Up(Node):
    words = ["up", "--nodes", "1"]  # noqa: RUF012


class Region:
    def __init__(self, up: Up, index: int, workspace: str) -> None:
        ready = up.ready["regions"][index]
        # Unlike its name, a workspace's id is found without the other region while the copy is being replaced.
        self.workspace = workspace
        self.up, self.name, self.balancer, self.data = up, ready["region"], ready["base_url"], ready["data"]
        nodes = {node["node"]: node for node in up.ready["nodes"]}
        self.processes = [nodes[name] for name in ready["processes"]]
        self.url, self.operator = (nodes[ready["nodes"][0]][key] for key in ("base_url", "operator"))

    def admin(self, *words: str) -> dict[str, Any]:
        command = [binary(), "admin", "--node", self.operator, *words, "--json"]
        run = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=STEP_MAX_S)
        assert run.returncode == 0, f"{words} failed in {self.name}: {run.stderr}"
        return json.loads(run.stdout)

    def reaches_peer(self) -> bool:
        return self.admin("region", "status")["peers"][0]["reachable"]

    def is_ready_standby(self) -> bool:
        row = self.admin("workspace", "home", "--workspace", self.workspace)
        return (row["standby"], row["state"]) == (self.name, "ready")

    def troubles(self) -> str:
        command = [binary(), "cluster", "--node", self.operator, "health", "--json"]
        run = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=STEP_MAX_S)
        return " ".join(json.loads(run.stdout)["troubles"])

    def erase(self) -> None:
        """Removes all data of a killed region, and keeps its settings."""
        shutil.rmtree(f"{self.data}/files")
        for process in self.processes:
            folder = pathlib.Path(self.data, process["node"])
            settings = (folder / "waggle.toml").read_text()
            shutil.rmtree(folder)
            folder.mkdir(mode=0o700)
            (folder / "waggle.toml").write_text(settings)

    def kill(self) -> None:
        for process in reversed(self.processes):
            with os.fdopen(pidfd_open(process["pid"]), "rb", buffering=0) as handle:
                os.kill(process["pid"], signal.SIGKILL)
                assert select.select([handle], [], [], STEP_MAX_S)[0], f"{process['node']} did not exit"


class Regions(unittest.TestCase):
    def start(self, *flags: str) -> None:
        """Starts `waggle up`, and gives the first region a user, a message and a file."""
        self.up = Up(*flags)
        self.addCleanup(self.up.close)
        self.addCleanup(self.show_log)
        self.has_passed, self.numbers = False, itertools.count()
        # The timestamps of the acknowledged posts, and the URLs of the files, by their text.
        self.acknowledged: dict[str, str] = {}
        self.files: dict[str, str] = {}
        self.user, self.token = self.up.user("ann")
        self.channel = self.client(self.up.base_url).conversations_create(name="talk")["channel"]["id"]
        self.post(self.up.base_url, "earliest")
        self.upload(self.up.base_url, "before the standby")

    def show_log(self) -> None:
        if not self.has_passed:
            print((self.up.root / "stderr.log").read_text()[-8192:])

    def client(self, url: str, token: str | None = None) -> WebClient:
        return WebClient(token or self.token, base_url=f"{url}api/", timeout=STEP_MAX_S, retry_handlers=[])

    def post(self, url: str, text: str) -> None:
        body, headers = {"channel": self.channel, "text": text}, {"Idempotency-Key": text}
        self.acknowledged[text] = self.client(url).api_call("chat.postMessage", json=body, headers=headers)["ts"]

    def upload(self, url: str, text: str) -> None:
        client = self.client(url)
        file = client.files_upload_v2(content=text, filename="note.txt")["file"]["id"]
        self.files[text] = client.files_info(file=file)["file"]["url_private"]

    def history(self, region: Region) -> dict[str, str]:
        """Returns the timestamps of the posts by their text, each of which must occur once."""
        pages = self.client(region.url).conversations_history(channel=self.channel, limit=200)
        posts = [message for page in pages for message in page["messages"] if "subtype" not in message]
        self.assertEqual([text for text, count in Counter(post["text"] for post in posts).items() if count > 1], [])
        return {post["text"]: post["ts"] for post in posts}

    def check_search_and_files(self, region: Region, *words: str) -> None:
        search = self.client(region.url).search_messages
        wait_for(lambda: all(search(query=word)["messages"]["total"] == 1 for word in words), f"a search for {words}")
        for text, url in self.files.items():
            moved = urllib.parse.urljoin(region.url, urllib.parse.urlsplit(url).path)
            request = urllib.request.Request(moved, headers={"Authorization": f"Bearer {self.token}"})
            with urllib.request.urlopen(request, timeout=STEP_MAX_S) as response:
                self.assertEqual(response.read().decode(), text)

    @contextlib.contextmanager
    def load(self, *urls: str, unanswered: list[str] | None = None) -> Iterator[None]:
        """Posts through each URL before, during and after the block. A post may fail only into `unanswered`."""
        stop, counts = threading.Event(), [0] * len(urls)

        def write(writer: int) -> None:
            while not stop.wait(POST_INTERVAL_S):
                text = f"post-{next(self.numbers)}"
                try:
                    self.post(urls[writer], text)
                except FAILURES:
                    if unanswered is None or counts[writer] < POSTS:
                        raise
                    unanswered.append(text)
                    return
                counts[writer] += 1

        def advance() -> None:
            goals = [count + POSTS for count in counts]
            wait_for(lambda: all(task.done() or counts[at] >= goals[at] for at, task in enumerate(tasks)), "posts")

        with ThreadPoolExecutor(len(urls)) as pool:
            tasks = [pool.submit(write, writer) for writer in range(len(urls))]
            try:
                advance()
                yield
                advance()
            finally:
                stop.set()
            for task in tasks:
                task.result()

    def move(self, home: Region, target: Region) -> None:
        with self.load(home.balancer, target.balancer):
            self.assertEqual(home.admin("workspace", "move", *WORKSPACE, "--to", target.name)["home"], target.name)
        self.assertEqual(self.history(target), self.acknowledged)
        wait_for(home.is_ready_standby, "the previous home to be the standby")

    def survive(self, mode: str, *, kills: bool = True, database: Callable[[bool], None] = lambda _: None) -> None:
        """Moves to the second region, loses it, and gets it back. `database` stops or starts that region's database."""
        workspace = self.client(self.up.base_url).auth_test()["team_id"]
        first, second = Region(self.up, 0, workspace), Region(self.up, 1, workspace)
        wait_for(lambda: first.reaches_peer() and second.reaches_peer(), "the links between the regions")
        revoked = self.up.admin("token", "create", *WORKSPACE, "--user", self.user)
        first.admin("workspace", "standby", *WORKSPACE, "--region", second.name, "--mode", mode)
        wait_for(lambda: first.admin("workspace", "home", *WORKSPACE)["state"] == "ready", "the standby")
        self.upload(second.balancer, "through the standby")
        self.move(first, second)
        self.check_search_and_files(second, "earliest")

        unanswered: list[str] = []
        with self.load(second.url, second.url, unanswered=unanswered):
            # The links between the regions pass through this process.
            if mode == "async":
                self.up.process.send_signal(signal.SIGSTOP)
                os.waitpid(self.up.process.pid, os.WUNTRACED)
            self.post(second.url, "latest")
            self.client(second.url, revoked).auth_revoke()
            if kills:
                second.kill()
                self.reserve_ports(second)
                database(False)
            self.assertEqual(first.admin("region", "failover", "--from", second.name)["promoted"], 1)
        self.post(first.url, "promoted")
        missing = self.acknowledged.keys() - self.history(first).keys()
        self.assertTrue("latest" in missing if mode == "async" else not missing, missing)
        for text in unanswered:
            self.post(first.url, text)
        self.check_search_and_files(first, "earliest", "promoted")

        self.up.process.send_signal(signal.SIGCONT)
        self.upload(first.url, "after the failover")
        if kills:
            database(True)
            self.restart(second)
        wait_for(second.is_ready_standby, "the lost region to be the standby")
        wait_for(second.reaches_peer, "the returned region's own link")
        recovered = self.history(first)
        self.assertEqual(recovered.keys(), self.acknowledged.keys())
        # Only the recovered posts have new timestamps. The move back shows that the rewound copy is complete.
        self.acknowledged |= {text: recovered[text] for text in missing}
        self.move(first, second)
        self.check_search_and_files(second, "earliest", "latest", "promoted")
        with self.assertRaisesRegex(SlackApiError, "token_revoked"):
            self.client(second.url, revoked).auth_test()
        self.has_passed = True

    def reserve_ports(self, region: Region) -> None:
        """Keeps the kernel from assigning a killed region's TCP ports. The region can still listen on them again."""
        for node in region.processes:
            for url in (node["base_url"], f"//{node['address']}"):
                holder = self.enterContext(socket.socket())
                holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                holder.bind(("127.0.0.1", urllib.parse.urlsplit(url).port))

    def restart(self, region: Region, *flags: str) -> None:
        for node in region.processes:
            config = f"{region.data}/{node['node']}/waggle.toml"
            process, _ = self.up.spawn("serve", "--config", config, *SETTINGS, *flags)
            node["pid"] = process.pid
            self.addCleanup(end, process)

    def start_cassandra(self, *datacenters: str) -> list[str]:
        """Starts a cluster with one node in each data centre, and returns their addresses."""
        folder = tempfile.TemporaryDirectory(prefix="waggle-cassandra-")
        self.addCleanup(folder.cleanup)
        settings = {"NODES": str(len(datacenters)), "DATACENTERS": " ".join(datacenters), "DATA": folder.name}
        settings |= {"PORT": "auto", "HEAP": "512M", "CLUSTER": "regions"}
        self.environment = os.environ | {f"CASSANDRA_{name}": value for name, value in settings.items()}
        words = [CASSANDRA, "run", "sh", "-c", 'echo "$CASSANDRA_CONTACT" && exec cat']
        script = subprocess.Popen(words, env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(script.communicate)
        contact = script.stdout.readline().strip()
        self.assertTrue(contact, "Cassandra did not start")
        return contact.split(",")

    def cassandra(self, *words: str) -> None:
        subprocess.run([CASSANDRA, *words], env=self.environment, stdin=subprocess.DEVNULL, check=True)

    def create_keyspace(self, url: str, datacenter: str) -> None:
        environment = os.environ | {"WAGGLE_CASSANDRA__DATACENTER": datacenter, "WAGGLE_CASSANDRA__TIMEOUT_MS": "20000"}
        for verb in ("migrate", "check"):
            words = [binary(), "admin", "store", verb, "--store", url, "--json"]
            output = subprocess.check_output(words, env=environment, timeout=SCHEMA_MAX_S)
        self.assertEqual(json.loads(output)["replication"].keys(), {"class", datacenter})

    def start_on_cassandra(self, *contacts: str) -> None:
        first, second = (f"cassandra://{contact}/region_{os.getpid()}_{at}" for at, contact in enumerate(contacts))
        self.create_keyspace(first, "datacenter1")
        self.create_keyspace(second, "datacenter2")
        flags = ["--store", first, "--region-set", f"region-2:cassandra.url={second}"]
        flags += [f"--region-set=region-{number}:cassandra.datacenter=datacenter{number}" for number in (1, 2)]
        self.start(*REGIONS, *SETTINGS, *flags)


class Embedded(Regions):
    def test_posts_that_a_failover_loses_are_recovered_once(self) -> None:
        self.start(*REGIONS, *SETTINGS)
        self.survive("async")

    def test_a_restored_standby_is_not_promoted_and_an_emptied_home_erases_nothing(self) -> None:
        self.start(*REGIONS, *SETTINGS)
        workspace = self.client(self.up.base_url).auth_test()["team_id"]
        home, standby = Region(self.up, 0, workspace), Region(self.up, 1, workspace)
        wait_for(lambda: home.reaches_peer() and standby.reaches_peer(), "the links between the regions")
        home.admin("workspace", "standby", *WORKSPACE, "--region", standby.name, "--mode", "sync")
        wait_for(standby.is_ready_standby, "the standby")
        backup, restored = str(self.up.root / "standby.zip"), self.up.root / "restored"
        subprocess.run([binary(), "admin", "--node", standby.data, "backup", backup], check=True, capture_output=True)
        subprocess.run([binary(), "admin", "restore", backup, "--data", restored], check=True, capture_output=True)
        self.post(home.url, "latest")

        for region in (home, standby):
            region.kill()
            self.reserve_ports(region)
        standby.erase()
        (restored / "store.redb").rename(f"{standby.data}/{standby.processes[0]['node']}/store.redb")
        self.restart(standby)
        command = [binary(), "admin", "--node", standby.operator, "region", "failover", "--from", home.name, "--json"]
        self.assertEqual(json.loads(subprocess.run(command, capture_output=True).stdout)["promoted"], 0)
        self.restart(home)
        wait_for(standby.is_ready_standby, "a new copy")

        home.kill()
        home.erase()
        self.restart(home)
        wait_for(lambda: f"region failover --from {home.name}" in standby.troubles(), "the advice to fail over")
        self.assertEqual(standby.admin("region", "failover", "--from", home.name)["promoted"], 1)
        wait_for(home.is_ready_standby, "the emptied region to be the standby")
        self.assertEqual(self.history(standby), self.acknowledged)
        self.check_search_and_files(standby, "earliest", "latest")
        self.has_passed = True


class TwoDatabases(Regions):
    def test_each_region_needs_only_its_own_data_centre(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, WAGGLE=os.environ["WAGGLE_REAL"]))
        self.start_on_cassandra(os.environ["CASSANDRA_CONTACT"], *self.start_cassandra("datacenter2"))
        self.survive("async", database=lambda runs: self.cassandra("resume" if runs else "pause", "1"))


class Nightly(Regions):
    def test_a_failover_in_sync_mode_loses_nothing(self) -> None:
        self.start(*REGIONS, *SETTINGS)
        self.survive("sync")

    def test_a_home_that_is_cut_off_keeps_writing_until_it_hears_of_the_failover(self) -> None:
        self.start(*REGIONS, *SETTINGS)
        self.survive("async", kills=False)

    def test_a_released_installation_becomes_the_first_region(self) -> None:
        with mock.patch.dict(os.environ, WAGGLE=os.environ["WAGGLE_RELEASED"]):
            self.start()
        self.up.stop()
        self.up.start(*REGIONS, *SETTINGS)
        self.survive("async")

    def test_one_cassandra_cluster_loses_a_data_centre(self) -> None:
        def database(runs: bool) -> None:
            for words in [("start", "2"), ("wait",)] if runs else [("kill", "2")]:
                self.cassandra(*words)

        self.start_on_cassandra(*self.start_cassandra("datacenter1", "datacenter2"))
        self.survive("sync", database=database)
