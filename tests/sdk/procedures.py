"""Runs the procedures of the operators' pages as they are written, and checks their outcome."""

import json
import re
import shutil
import subprocess
import tomllib
import unittest

import machines
import mysql_procedures  # noqa: F401 - These three imports register the sections that their tests run.
import postgres_procedures  # noqa: F401
import server_procedures  # noqa: F401
from machines import PAGES, TESTED, commands, runs, wait_for
from node import binary
from test_readme import TOP

# The sections whose blocks no test can run, each with the reason.
NOT_RUN: dict[tuple[str, str], str] = {}
CELLS = {"a1": "zone-a", "b1": "zone-b", "c1": "zone-c"}
NODES = ("store", *CELLS)


class Coverage(unittest.TestCase):
    def test_every_shell_block_has_a_test(self) -> None:
        written = {(page, heading) for page in PAGES for heading in commands(page)}
        self.assertEqual(written, TESTED | NOT_RUN.keys())

    def test_every_command_in_the_text_exists(self) -> None:
        found = set()
        # The command line's reference is generated from the commands themselves.
        for page in set((TOP / "docs").rglob("*.md")) - {TOP / "docs/reference/cli.md"}:
            text = page.read_text()
            found |= set(re.findall(r"`waggle ([a-z][^`.]*)`", text))
            for group, rows in re.findall(r"^\| `waggle (\w+) \.\.\.`.*\n((?:\|.*\n)+)", text, re.MULTILINE):
                firsts = "".join(re.findall(r"^\| (.*?) \| ", rows, re.MULTILINE))
                named = [words for words in re.findall("`(.*?)`", firsts) if not words.startswith("-")]
                found |= {f"{group} {words}".removesuffix(" ...") for words in named}
        self.assertGreater(len(found), 40)
        for command in found:
            parsed = subprocess.run([binary(), *command.split(), "--help"], capture_output=True, text=True)
            self.assertEqual(parsed.returncode, 0, f"waggle {command}: {parsed.stderr}")


class Standalone(machines.Machines):
    def setUp(self) -> None:
        super().setUp()
        self.install_standalone("one")

    def start_and_post(self) -> None:
        self.start("one")
        self.run_on("one", "export WAGGLE_DATA=/var/lib/waggle")
        self.sign_in("one")
        self.post("one")

    @runs("runbook", "Operator commands")
    def test_a_node_is_checked(self, check: list[str]) -> None:
        self.start_and_post()
        output = self.run_on("one", check[0], {"127.0.0.1": f"{self.network}0.1"})
        self.assertRegex(output, r'(?s)node-1 .*the cluster is healthy.*demo.*\{"ready":true\}')

    @runs("retention", "Retention")
    def test_the_retention_is_set(self, retention: list[str]) -> None:
        self.start_and_post()
        self.assertIn("90d", self.run_on("one", retention[0]).splitlines()[-1])

    @runs("data", "Backup", "Restore")
    def test_a_backup_is_restored_elsewhere(self, backup: list[str], restore: list[str]) -> None:
        self.start_and_post()
        file = self.upload("one")
        self.run_on("one", backup[0])
        self.run_on("one", "systemctl stop waggle")
        self.install_standalone("two")
        shutil.copy(self.folder / "one/waggle-monday.zip", self.folder / "two")
        self.run_on("two", restore[0])
        self.start("two")
        self.assert_downloads("two", file)
        self.run_on("two", restore[1], {"waggle:": "$UID"})
        self.post("two")
        self.assert_downloads("two", file)

    @runs("data", "Backup", "Rehearsing a restore")
    def test_a_restore_is_rehearsed_beside_the_server(self, backup: list[str], drill: list[str]) -> None:
        self.start_and_post()
        file = self.upload("one")
        self.run_on("one", backup[0])
        self.install("two", '[gateway]\nlisten = "10.0.0.2:8066"')
        shutil.copy(self.folder / "one/waggle-monday.zip", self.folder / "two")
        self.serve("two", drill[0], {" --listen 127.0.0.1:8066": "", "0.1:8065": "0.2:8066"})

        checked = self.run_on("two", drill[1])
        self.assertRegex(checked, r"(?s)has all of 1 sampled files.*is a rehearsal.*0\.2:8066/signin/")
        self.assertEqual(self.history("two"), self.posted)
        self.assert_downloads("two", file)
        self.post("one")

    @runs("data", "When the store goes back in time")
    def test_a_store_is_marked_as_restored(self, mark: list[str]) -> None:
        self.start_and_post()
        self.run_on("one", "systemctl stop waggle")
        self.run_on("one", mark[0])
        self.start("one")
        self.post("one")
        self.assertIn("the store went back in time", self.operate("one", "cluster health"))

    @runs("upgrading", "Upgrade a standalone node", "Roll back")
    def test_an_upgrade_is_rolled_back(self, upgrade: list[str], back: list[str]) -> None:
        self.start_and_post()
        self.run_on("one", upgrade[0])
        self.assertEqual(self.build("one"), "new")
        self.post("one")
        link = self.operate("one", "admin user link admin --workspace demo")
        self.assertTrue(link.startswith(self.ready("one")["base_url"]))
        self.run_on("one", back[0])
        self.assertEqual(self.build("one"), "old")
        self.posted.pop()
        self.post("one")
        self.assertIn("the store went back in time", self.operate("one", "cluster health"))

    @runs("production-cassandra", "Cell weights")
    def test_the_weights_are_replaced_by_a_rename(self, change: list[str]) -> None:
        cells = self.folder / "one/etc/envoy/envoy-cells.yaml"
        cells.parent.mkdir()
        shutil.copy(TOP / "cells/config/envoy-cells.yaml", cells)
        before = cells.stat().st_ino
        self.run_on("one", "EDIT='s#weight: 100#weight: 25#'")
        self.run_on("one", change[0])
        self.assertIn("weight: 25", cells.read_text())
        self.assertNotEqual(cells.stat().st_ino, before, "Envoy notices only a rename")


class Cluster(machines.Machines):
    def install_node(self, name: str, cell: str) -> None:
        address, is_store = f"10.0.{NODES.index(name)}.11", name == "store"
        self.install(
            name,
            f"""
            [node]
            name = "{name}"
            cell = "{cell}"
            roles = "{"store" if is_store else "gateway,channels"}"
            data = "/var/lib/waggle"
            bootstrap = "{"demo" if name == "a1" else "none"}"
            [cluster]
            credentials = "/etc/waggle/credentials"
            listen = "{address}:7000"
            seeds = ["10.0.0.11", "10.0.1.11"]
            store = "store"
            [gateway]
            listen = "{address}:8065"
            """,
        )

    def start_first_nodes(self, cell: str, options: str = "") -> None:
        self.run_on("admin", "waggle admin cluster init\nwaggle admin cluster cert store --role store")
        self.run_on("admin", f"waggle admin cluster cert a1 --role gateway,channels {options}")
        for name in ("store", "a1"):
            self.install_node(name, cell)
            self.start(name)
        self.sign_in("a1")
        self.post("a1")

    def start_other_cells(self) -> None:
        for name in ("b1", "c1"):
            self.install_node(name, CELLS[name])
        self.start("b1", "c1")
        wait_for(lambda: [node["is_member"] for node in self.status().values()].count(True) == 3, "three members")

    def status(self) -> dict[str, dict]:
        return {node["node"]: node for node in json.loads(self.operate("a1", "cluster status --json"))["nodes"]}

    def health(self, machine: str) -> str:
        return self.run_on(machine, "waggle cluster health --node /var/lib/waggle || true")

    @runs(
        "upgrading", "Upgrade a standalone node", "Upgrade a cluster", "Add cells to a cluster", "Upgrade cell by cell"
    )
    def test_upgrades(self, store: list[str], node: list[str], add: list[str], by_cell: list[str]) -> None:
        self.start_first_nodes("cell-1")
        self.run_on("store", store[0])
        self.assertEqual(self.build("store"), "new")
        self.run_on("a1", node[0])
        self.assertEqual(self.build("a1"), "new")
        self.post("a1")

        self.run_on("admin", add[0])
        self.start_other_cells()
        self.run_on("a1", add[1])
        self.assertTrue(all(self.status()[name]["slots"] for name in CELLS))
        self.post(*CELLS)

        self.run_on("a1", by_cell[0])
        self.run_on("b1", by_cell[1])
        self.assertEqual((self.build("b1"), self.status()["b1"]["slots"]), ("new", 0))
        self.post("a1")
        self.run_on("a1", by_cell[2])
        self.assertGreater(self.status()["b1"]["slots"], 0)
        self.post(*CELLS)

    def misplace_certificates(self) -> None:
        """Gives b1 a certificate without its cell, and lets c1 trust only itself. `health` must name both mistakes."""
        self.run_on(
            "admin",
            """
            cp -a ../b1/etc/waggle/credentials b1; cp -a ../c1/etc/waggle/credentials c1
            mkdir same; cp waggle-credentials/authority.* same
            waggle admin cluster cert b1 --role gateway,channels --credentials same
            scp same/b1.pem same/b1.key b1:/etc/waggle/credentials/
            waggle admin cluster init --credentials other
            waggle admin cluster cert c1 --credentials other --previous waggle-credentials
            scp other/authority.pem other/c1.pem other/c1.key c1:/etc/waggle/credentials/
            """,
        )
        self.wait_for_log("b1", "names no cell")
        self.wait_for_log("c1", "reloaded credentials")
        self.assertRegex(self.health("b1"), "b1 keeps its previous credentials.* issue it with --cell")
        wait_for(lambda: "a1 and c1 cannot make a new link" in self.health("a1"), "a report of the other CA")
        self.run_on("admin", "for node in b1 c1; do scp $node/* $node:/etc/waggle/credentials/; done")

    @runs(
        "runbook",
        "Rotating credentials",
        "Renew a node certificate",
        "Replace the gossip key",
        "Replace the certificate authority",
        "Rolling restart",
    )
    def test_rotations(
        self, define: list[str], renew: list[str], gossip: list[str], authority: list[str], restart: list[str]
    ) -> None:
        self.start_first_nodes("zone-a", "--cell zone-a --days 20")
        for name in ("b1", "c1"):
            self.run_on("admin", f"waggle admin cluster cert {name} --role gateway,channels --cell {CELLS[name]}")
        self.run_on("admin", "waggle admin cluster cert ada --role operator")
        self.start_other_cells()
        wait_for(lambda: "a1 --role gateway,channels --cell zone-a" in self.health("b1"), "a warning about the expiry")
        self.run_on("admin", define[0])
        self.run_on("admin", renew[0])
        self.misplace_certificates()
        self.wait_for_log("a1", "reloaded credentials")

        files = [self.folder / "c1/etc/waggle/credentials" / name for name in ("gossip.keys", "authority.pem")]
        old = [file.read_text() for file in files]
        # The two procedures change different files, so their steps can share the waits.
        for steps in zip(gossip, authority[:3], strict=True):
            for step in steps:
                self.run_on("admin", step)
            for name in NODES:
                self.wait_for_log(name, "reloaded credentials")
            self.post("b1")
        self.assertFalse(any(text in file.read_text() for text, file in zip(old, files, strict=True)))
        self.assertEqual((self.folder / "admin/waggle-credentials/gossip.keys").read_text(), files[0].read_text())

        for name in NODES:
            self.run_on(name, restart[0])
            self.ready(name)
            self.run_on("a1" if name == "store" else name, restart[1])
        self.post(*CELLS)
        self.run_on("admin", authority[3])
        address = tomllib.loads((self.folder / "b1/etc/waggle/waggle.toml").read_text())["cluster"]["listen"]
        remote = f"waggle cluster status --node TLS://{address} --certificate waggle-credentials/ada.pem"
        self.assertIn("zone-c", self.run_on("admin", remote))


if __name__ == "__main__":
    unittest.main()
