"""Real MySQL servers and Vitess clusters. MYSQL_PORT names the server that tests share."""

import os
import pathlib
import secrets
import subprocess
import unittest

from node import first_line
from postgres import PASSWORD, run
from test_readme import TOP

SCRIPTS = TOP / "tests/servers/mysql"


class Database:
    """A database, as its server's root sees it."""

    def __init__(self, port: int, name: str = "waggle") -> None:
        self.port = port
        self.name = name
        self.host = f"127.0.0.1:{port}"
        self.url = f"mysql://waggle:{PASSWORD}@{self.host}/{name}"

    def tool(self, program: str, *words: str, text: str = "") -> str:
        return run(SCRIPTS / "mysql.sh", "client", str(self.port), program, *words, self.name, text=text)

    def sql(self, script: str) -> str:
        return self.tool("mysql", "--skip-column-names", text=script)

    def dump(self) -> str:
        return self.tool("mysqldump", "--single-transaction", "--hex-blob", "--set-gtid-purged=OFF")


def new_database() -> Database:
    """Creates a database on the shared server."""
    database = Database(int(os.environ["MYSQL_PORT"]), f"test{secrets.token_hex(6)}")
    rights = f"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON {database.name}.* TO waggle"
    Database(database.port).sql(f"CREATE DATABASE {database.name}; {rights}")
    return database


class Server(Database):
    """The server of one test, or with `vitess.sh` its cluster."""

    def __init__(self, test: unittest.TestCase, script: str = "mysql.sh", **variables: str) -> None:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        process = test.enterContext(subprocess.Popen([SCRIPTS / script, "serve"], env=os.environ | variables, **pipes))
        port, folder = first_line(process, "MySQL starting").decode().split()
        super().__init__(int(port))
        self.folder = pathlib.Path(folder)

    def restart(self) -> None:
        run(SCRIPTS / "mysql.sh", "kill", self.folder)
        run(SCRIPTS / "mysql.sh", "start", self.folder, str(self.port))
