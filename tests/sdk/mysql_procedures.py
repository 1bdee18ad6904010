"""Runs the manual's page for MySQL as it is written: one server, the move to Vitess, and the split of a shard."""

import re

from machines import Machines, commands, runs, wait_for
from mysql import Server
from postgres import PASSWORD
from test_readme import TOP, sections

PAGE = "docs/operating/mysql.md"


class Guide(Machines):
    def prepare(self) -> None:
        """Starts a server with only the page's user, and configures a machine as the page says."""
        self.server = Server(self)
        blocks = dict(sections(PAGE)["One server"])
        self.server.sql("DROP USER waggle; DROP DATABASE waggle;" + blocks["sql"].replace("…", PASSWORD))

        settings = blocks["toml"].replace("db.example.com", self.server.host).replace("VERIFY_IDENTITY", "VERIFY_CA")
        standalone = (TOP / "cells/package/waggle.toml").read_text().replace("127.0.0.1:8065", "10.0.0.1:8065")
        self.install("one", f"{standalone}\n{settings}")
        folder = self.folder / "one/etc/waggle"
        (folder / "mysql-password").write_text(f"{PASSWORD}\n")
        (folder / "mysql-ca.pem").write_bytes((self.server.folder / "data/ca.pem").read_bytes())

    def start_and_post(self, block: str) -> str:
        output = self.run_on("one", block)
        self.sign_in("one")
        self.post("one")
        return output


class OneServer(Guide):
    @runs("mysql", "One server")
    def test_a_node_starts_and_its_backup_is_restored(self, one_server: list[str]) -> None:
        self.prepare()
        self.assertRegex(self.start_and_post(one_server[0]), r"(?s)primary: 127.0.0.1.*8\.4.*cannot verify")
        self.run_on("one", "waggle admin backup waggle-monday.zip --node /var/lib/waggle")

        self.run_on("one", "systemctl stop waggle")
        self.server.sql("RENAME TABLE waggle_rows TO waggle_before_restore")
        self.run_on("one", commands("data")["Restoring into a database"][0], {"waggle: /": "$UID /"})
        self.post("one")


class Shards(Guide):
    @runs("mysql", "Moving to Vitess", "Splitting a shard")
    def test_the_store_moves_to_vitess_and_is_split(self, move: list[str], split: list[str]) -> None:
        self.prepare()
        self.start_and_post(commands("mysql")["One server"][0])
        vitess = Server(self, "vitess.sh", VITESS_SHARDS="- -80 80-")

        config = self.folder / "one/etc/waggle/waggle.toml"
        old = re.search(r"mysql://[^\"]+", config.read_text())[0]
        new = f"mysql://waggle@{vitess.host}/waggle"
        self.shell.type(f"OLD='{old}' NEW='{new}' PATH={vitess.folder}:$PATH\n")
        self.assertIn("copied and verified", self.run_on("one", move[0]))
        config.write_text(config.read_text().replace(old, new))
        self.start("one")
        self.post("one")

        self.run_on("one", split[0])
        wait_for(lambda: self.run_on("one", split[1]).count("Running") == 2, "the copy")
        self.post("one")
        self.assertRegex(self.run_on("one", split[2]), r"(?s)Vitess: .*\n-80 .*\n80- ")
        self.post("one")
        self.run_on("one", split[3])
        self.post("one")
