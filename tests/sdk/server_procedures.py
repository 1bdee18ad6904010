"""Runs the procedures that need S3 or Cassandra.

`tests/run postgres` runs `FilesInBucket`. `tests/run nightly guides` starts a database and runs `OnCassandra`.
"""

import json
import os
import re
import socket
import subprocess

import machines
from machines import runs, wait_for
from node import STEP_MAX_S
from test_readme import TOP

KEY = "AWS_ACCESS_KEY_ID=waggle-test AWS_SECRET_ACCESS_KEY=waggle-test-secret"
NODES = [f"{zone}{number}" for zone in "abc" for number in (1, 2)]


class WithBucket(machines.Machines):
    def start_s3(self) -> str:
        """Starts a server with the bucket `waggle-files`, and returns its URL."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        words = [TOP / "tests/servers/s3", "run", self.folder / "s3", str(port), "waggle-files"]
        server = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        self.addCleanup(server.wait, STEP_MAX_S)
        self.addCleanup(server.kill)
        url = f"http://127.0.0.1:{port}"
        check = ["curl", "--silent", "--fail", f"{url}/minio/health/cluster"]
        wait_for(lambda: subprocess.run(check).returncode == 0, "the S3 server to start")
        return url


class FilesInBucket(WithBucket):
    @runs("data", "S3")
    def test_files_go_into_the_bucket(self, up: list[str]) -> None:
        self.install_standalone("one")
        changes = {"AWS_ACCESS_KEY_ID=... AWS_SECRET_ACCESS_KEY=...": KEY, "https://s3.example.com": self.start_s3()}
        self.serve("one", up[0], changes)
        self.sign_in("one")
        self.assert_downloads("one", self.upload("one"))
        objects = (self.folder / "s3/buckets/waggle-files").rglob("xl.meta")
        self.assertTrue(any(b"kept" in file.read_bytes() for file in objects))


class OnCassandra(WithBucket):
    @runs("data", "Moving between stores")
    def test_data_moves_to_cassandra(self, move: list[str]) -> None:
        self.install_standalone("one")
        self.serve("one", "waggle serve")
        self.sign_in("one")
        self.post("one")
        file = self.upload("one")
        self.run_on("one", "kill $!; wait $!")
        self.serve("one", move[0], {"db1:9042/waggle": f"{os.environ['CASSANDRA_CONTACT']}/moved_{os.getpid()}"})
        self.post("one")
        self.assert_downloads("one", file)

    def production_config(self, name: str, database: str) -> str:
        """Returns the shipped configuration, with the settings that it marks as per node, and the test's database."""
        config = (TOP / "cells/config/production/waggle.toml").read_text()
        zone, number = name
        address = f"10.0.{'abc'.index(zone) + 1}.1{number}"
        for pattern, new in [
            ('"a1"', f'"{name}"'),
            ('"zone-a"', f'"zone-{zone}"'),
            (r'listen = "10\.0\.1\.11', f'listen = "{address}'),
            ('cassandra://[^"]*', database),
            ("ca_file = .*", ""),
        ]:
            config, count = re.subn(pattern, new, config)
            self.assertGreater(count, 0, pattern)
        return config

    def install_production(self, names: list[str], keyspace: str) -> None:
        """Gives the machines the shipped configuration and a new bucket."""
        environment = f"{KEY} AWS_ENDPOINT_URL={self.start_s3()}".replace(" ", "\n")
        database = f"cassandra://{os.environ['CASSANDRA_CONTACT']}/{keyspace}_{os.getpid()}"
        for name in names:
            self.install(name, self.production_config(name, database), environment)
            (self.folder / name / "etc/waggle/cassandra-password").write_bytes(b"\xef\xbb\xbfsecret\r\n")

    @runs("production-cassandra", "2. Issue certificates", "3. Install the nodes")
    def test_three_zones_are_set_up(self, issue: list[str], install: list[str]) -> None:
        self.run_on("admin", issue[0])
        self.install_production(NODES, "production")
        self.run_on("a1", install[0])
        for name in NODES:
            self.run_on(name, install[1])
        for name in NODES:
            self.ready(name)
        self.assertRegex(self.run_on("b2", install[2]), r"keyspace: production_\d+\n.*\nschema version: [1-9]")
        cells = json.loads(self.operate("b2", "cluster status --json"))["cells"]
        self.assertEqual({cell["cell"]: cell["up"] for cell in cells}, {"zone-a": 2, "zone-b": 2, "zone-c": 2})
        self.assertIn("https://chat.example.com/", self.run_on("c1", install[3]))
        self.sign_in("a1", "acme", "ada")
        client = self.client("a1")
        self.assertTrue(client.users_info(user=client.auth_test()["user_id"])["user"]["is_owner"])
        self.assertIn("general", [channel["name"] for channel in client.users_conversations()["channels"]])
        self.post(*NODES)
