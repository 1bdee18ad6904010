"""Runs the production guide, and the growth of one node into its cluster, with PostgreSQL, S3 and HAProxy."""

import contextlib
import itertools
import json
import re
import shutil
import subprocess
import threading
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from machines import PAGES, commands, runs, wait_for
from node import STEP_MAX_S
from postgres import PASSWORD, Server, free_port, is_listening, issue
from server_procedures import KEY, WithBucket
from slack_sdk import WebClient
from storing_regions import FAILURES, POST_INTERVAL_S, POSTS
from test_readme import TOP, sections

NODES = {"a1": "10.0.1.11", "b1": "10.0.2.11", "c1": "10.0.3.11"}
CELLS = {"zone-a", "zone-b", "zone-c"}
ORIGIN = "https://chat.example.com"
COMMANDS_MAX = 10


class Guide(WithBucket):
    def setUp(self) -> None:
        super().setUp()
        self.bucket, self.authority = self.start_s3(), issue(self.folder / "postgres-ca.pem")
        self.primary = Server(self)
        self.primary.require_tls(self.authority)

    def configure(self, name: str, hosts: str) -> None:
        """Fills in the template, gives a machine the files of the guide's table, and installs them as it says."""
        config, root = (TOP / "cells/config/production/waggle-postgres.toml").read_text(), self.folder / name
        for old, new in {
            '"a1"': f'"{name}"',
            "zone-a": f"zone-{name[0]}",
            'listen = "10.0.1.11': f'listen = "{NODES[name]}',
            '"10.0.1.2"': '"127.0.0.1"',
            "db.example.com": hosts,
            "https://s3.example.com": self.bucket,
            "BUCKET_KEY": "waggle-test",
            "BUCKET_SECRET": "waggle-test-secret",
            "[actors]": "[actors]\napi_rate_factor = 0",
        }.items():
            self.assertIn(old, config)
            config = config.replace(old, new)
        (root / "waggle.toml").write_text(self.localized(name, config))
        (root / "postgres-password").write_text(f"{PASSWORD}\n")
        shutil.copy(self.authority, root)
        for file in ("authority.pem", "gossip.keys", f"{name}.pem", f"{name}.key"):
            shutil.copy(self.folder / "admin/waggle-credentials" / file, root)
        self.run_on(name, commands("production")["2. Configure the nodes"][0], {"--owner=waggle": "--owner=$UID"})

    def cells_with_slots(self) -> set[str]:
        nodes = json.loads(self.operate("a1", "cluster status --json"))["nodes"]
        return {node["cell"] for node in nodes if node["slots"]}


class Production(Guide):
    def start_balancer(self) -> None:
        port, file = free_port(), self.folder / "haproxy.cfg"
        config = (TOP / "cells/config/haproxy.cfg").read_text().replace("127.0.0.1:8065", f"127.0.0.1:{port}")
        for example, (name, address) in enumerate(NODES.items(), 8066):
            config = config.replace(f"127.0.0.1:{example}", self.localized(name, f"{address}:8065"))
        file.write_text(config)
        self.addCleanup(self.enterContext(subprocess.Popen(["haproxy", "-q", "-db", "-f", file])).kill)
        wait_for(lambda: is_listening(port), "HAProxy to start")
        self.balancer, self.cookie = f"http://127.0.0.1:{port}", ""

    def browse(self, path: str, **body: str) -> dict:
        """Makes a call of the web client."""
        headers = {"Content-Type": "application/json", "Origin": ORIGIN, "Cookie": self.cookie}
        headers["Host"] = ORIGIN.removeprefix("https://")
        request = urllib.request.Request(f"{self.balancer}/web/{path}", json.dumps(body).encode(), headers)
        with urllib.request.urlopen(request, timeout=STEP_MAX_S) as response:
            self.cookie, reply = response.headers.get("Set-Cookie", self.cookie).split(";")[0], json.load(response)
        self.assertTrue(reply["ok"], reply)
        return reply

    def owner(self) -> WebClient:
        """Returns a client of the load balancer, with a token from the browser's session."""
        self.token = self.browse("token")["token"]
        return WebClient(self.token, base_url=f"{self.balancer}/api/", timeout=STEP_MAX_S, retry_handlers=[])

    @contextlib.contextmanager
    def load(self, label: str) -> Iterator[None]:
        """Posts before, during and after the block. A post that fails is sent again under the same key."""
        client, stop = self.owner(), threading.Event()
        last = float("inf")

        def write() -> None:
            while len(self.posted) < last and not stop.wait(POST_INTERVAL_S):
                body = {"channel": self.channel, "text": f"{label}-{len(self.posted)}"}
                with contextlib.suppress(*FAILURES):
                    client.api_call("chat.postMessage", json=body, headers={"Idempotency-Key": body["text"]})
                    self.posted.append(body["text"])

        with ThreadPoolExecutor(1) as pool:
            first, writer = len(self.posted), pool.submit(write)
            try:
                wait_for(lambda: len(self.posted) >= first + POSTS, "posts")
                yield
                last = len(self.posted) + POSTS
                writer.result(STEP_MAX_S)
            finally:
                stop.set()

    def fail_over(self, standbys: list[Server]) -> None:
        """Does what a provider does: promotes the most advanced standby, and makes the other follow it."""
        behind, ahead = sorted(standbys, key=lambda it: int(it.sql("SELECT pg_last_wal_receive_lsn() - '0/0'")))
        ahead.ctl("promote")
        behind.set("primary_conninfo", f"host=127.0.0.1 port={ahead.port} user=postgres")

    def lose_each_zone(self, servers: dict[str, Server]) -> None:
        # An upload's URL names the public host, which the test does not have.
        upload = self.owner().files_getUploadURLExternal(filename="a.txt", length=4)
        urllib.request.urlopen(upload["upload_url"].replace(ORIGIN, self.balancer), b"kept", STEP_MAX_S).close()
        self.owner().files_completeUploadExternal(files=[{"id": upload["file_id"]}])
        # The primary is in the last zone, so no server has to be rebuilt.
        for lost, server in servers.items():
            others = [name for name in NODES if name != lost]
            self.operate(lost, "cluster rebalance")
            self.assertEqual(self.cells_with_slots(), CELLS)
            with self.load(lost):
                self.run_on(lost, 'kill -KILL "$(<pid)"')
                server.crash()
                if server is self.primary:
                    self.fail_over([servers[name] for name in others])
            for name in others:
                pages = self.client(name).conversations_history(channel=self.channel)
                texts = [it["text"] for page in pages for it in page["messages"] if "subtype" not in it]
                self.assertEqual(texts[::-1], self.posted)
                self.assert_downloads(name, upload["file_id"])
            self.assertEqual(self.owner().auth_test()["user"], "ada")
            if server is not self.primary:
                server.ctl("start")
                self.primary.wait_for_standbys(2)
            self.start(lost)
            for name in NODES:
                self.wait_until_healthy(name)

    @runs("production", "1. Issue certificates", "2. Configure the nodes", "3. Start the nodes", "4. Sign in")
    def test_owner_signs_in_and_each_zone_is_lost(self, *steps: list[str]) -> None:
        lines = "".join(itertools.chain(*steps)).splitlines()
        self.assertLessEqual(sum(not re.match("for |done$", line) for line in lines), COMMANDS_MAX)
        certificates, _, start, sign_in = steps
        self.primary.set("synchronous_standby_names", "ANY 1 (standby)")
        servers = {"a1": Server(self, self.primary), "b1": Server(self, self.primary), "c1": self.primary}
        self.start_balancer()
        self.run_on("admin", certificates[0])
        for name in NODES:
            self.install_standalone(name)
            self.configure(name, ",".join(server.host for server in servers.values()))
        for name in NODES:
            self.run_on(name, start[0])
        self.run_on("b1", start[1])
        link = re.search(rf"{ORIGIN}/\S+", self.run_on("b1", sign_in[0]))[0]
        self.browse("link/confirm", code=link.rpartition("/")[2])
        owner = self.owner()
        self.assertTrue(owner.users_info(user=owner.auth_test()["user_id"])["user"]["is_owner"])
        general = owner.conversations_create(name="general")["channel"]
        self.assertTrue(general["is_general"])
        self.channel = general["id"]
        for name in NODES:
            self.wait_until_healthy(name)
        self.lose_each_zone(servers)


class Restore(Guide):
    @runs("data", "Restoring into a database")
    def test_a_backup_replaces_the_data_of_a_database(self, restore: list[str]) -> None:
        self.install_standalone("a1")
        with (self.folder / "a1/etc/waggle/waggle.toml").open("a") as config:
            config.write(f'\n[postgres]\nurl = "{self.primary.url}"\n')
        self.start("a1")
        self.sign_in("a1")
        self.post("a1")
        self.operate("a1", "admin backup waggle-monday.zip")
        self.post("a1")
        self.run_on("a1", "systemctl stop waggle")
        blocks = sections(PAGES["data"])["Restoring into a database"]
        self.primary.sql(next(block for language, block in blocks if language == "sql"))
        self.run_on("a1", restore[0], {"waggle:": "$UID"})
        self.posted.pop()
        self.ready("a1")
        self.post("a1")


class Growth(Guide):
    @runs("production", "Prepare", "Move the data", "Start the cluster", "Drain a zone")
    def test_one_node_grows_to_three_zones(
        self, prepare: list[str], move: list[str], start: list[str], drain: list[str]
    ) -> None:
        for name in NODES:
            self.install_standalone(name)
        self.start("a1")
        self.sign_in("a1")
        self.post("a1")
        file = self.upload("a1")
        self.run_on("a1", prepare[0])
        self.run_on("admin", commands("production")["1. Issue certificates"][0])
        for name in NODES:
            self.configure(name, self.primary.host)
        changes = {"db.example.com": self.primary.host, "sudo aws": f"sudo {KEY} AWS_ENDPOINT_URL={self.bucket} aws"}
        self.run_on("a1", move[0], changes)
        for name in NODES:
            self.run_on(name, start[0])
        for name in NODES:
            self.ready(name)
        self.run_on("b1", start[1])
        self.assertEqual(self.cells_with_slots(), CELLS)
        self.post(*NODES)
        self.assert_downloads("c1", file)
        self.run_on("a1", drain[0])
        self.assertEqual(self.cells_with_slots(), CELLS - {"zone-b"})
        self.post("a1", "c1")
        self.run_on("a1", drain[1])
        self.assertEqual(self.cells_with_slots(), CELLS)
        self.post("b1")
