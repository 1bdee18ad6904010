"""Real PostgreSQL servers, and nodes on them. POSTGRES_PORT names the server that tests share."""

import os
import pathlib
import secrets
import shutil
import socket
import subprocess
import tempfile
import unittest
from collections.abc import Sequence

from machines import wait_for
from node import STEP_MAX_S, Node, binary, first_line
from slack_sdk import WebClient
from test_readme import TOP

SCRIPT = TOP / "tests/servers/postgres/postgres.sh"
# Every password of these tests, right or wrong, contains this one. No output may.
PASSWORD = "test-password"


def run(*command: str | pathlib.Path, text: str = "") -> str:
    result = subprocess.run(command, input=text, capture_output=True, text=True, timeout=STEP_MAX_S)
    assert result.returncode == 0, f"{command} failed: {result.stderr}"
    return result.stdout.strip()


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def issue(path: pathlib.Path, authority: pathlib.Path | None = None) -> pathlib.Path:
    """Writes a certificate for 127.0.0.1 with the file's name as its subject, or a CA. Its key ends in `.key`."""
    words = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={path.stem}".split()
    if authority:
        words += ["-CA", authority, "-CAkey", authority.with_suffix(".key")]
        words += ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    run(*words, "-out", path, "-keyout", path.with_suffix(".key"))
    return path


class Database:
    """A database, as its server's superuser sees it."""

    def __init__(self, port: int, name: str = "waggle") -> None:
        self.port, self.name, self.host = port, name, f"127.0.0.1:{port}"
        self.url = f"postgres://waggle:{PASSWORD}@{self.host}/{name}"

    def tool(self, program: str, *words: str | pathlib.Path, text: str = "") -> str:
        path = pathlib.Path(os.environ.get("POSTGRES_BIN", ""), program)
        return run(path, f"--dbname=postgres://postgres@{self.host}/{self.name}", *words, text=text)

    def sql(self, script: str) -> str:
        return self.tool("psql", "-qXAt", "--set=ON_ERROR_STOP=1", text=script)

    def url_of(self, *hosts: str) -> str:
        return self.url.replace(self.host, ",".join(hosts))


class Server(Database):
    """A server of one test. `within` is a command that runs it."""

    def __init__(self, test: unittest.TestCase, primary: Database | None = None, within: Sequence[str] = ()) -> None:
        environment = os.environ | {"POSTGRES_PRIMARY": str(primary.port) if primary else ""}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self.process = test.enterContext(subprocess.Popen([*within, SCRIPT, "serve"], env=environment, **pipes))
        port, data = first_line(self.process, "PostgreSQL starting").decode().split()
        super().__init__(int(port))
        self.data = pathlib.Path(data)

    def ctl(self, *words: str) -> None:
        run(SCRIPT, "ctl", self.data, *words)

    def crash(self) -> None:
        self.ctl("stop", "--mode=immediate")

    def set(self, name: str, value: str) -> None:
        self.sql(f"ALTER SYSTEM SET {name} = '{value}'; SELECT pg_reload_conf()")
        wait_for(lambda: self.sql(f"SHOW {name}") == value, f"{name} to change")

    def require_tls(self, authority: pathlib.Path, method: str = "scram-sha-256") -> None:
        certificate = issue(self.data / "server.crt", authority)
        for file in (certificate, certificate.with_suffix(".key"), shutil.copy(authority, self.data / "root.crt")):
            os.chown(file, self.data.stat().st_uid, -1)
        rules = f"host all,replication postgres 127.0.0.0/8 trust\nhostssl all all 127.0.0.0/8 {method}\n"
        (self.data / "pg_hba.conf").write_text(rules)
        self.set("ssl_ca_file", "root.crt")
        self.set("ssl", "on")

    def wait_for_standbys(self, count: int) -> None:
        """Waits until that many standbys have all commits so far."""
        position = self.sql("SELECT pg_current_wal_flush_lsn()")
        query = f"SELECT count(*) FROM pg_stat_replication WHERE flush_lsn >= '{position}'"
        wait_for(lambda: self.sql(query) == str(count), f"{count} standbys")


class Chat(Node):
    """A node with one user and one channel."""

    words = ("serve", "--set=actors.api_rate_factor=0", "--set=node.drain_window_ms=100")

    def sign_in(self) -> None:
        self.token = self.user("ann")[1]
        self.client = WebClient(self.token, base_url=self.api_url, timeout=STEP_MAX_S, retry_handlers=[])
        self.channel = self.client.conversations_create(name="talk")["channel"]["id"]

    def post(self, text: str) -> str:
        return self.client.chat_postMessage(channel=self.channel, text=text)["ts"]

    def messages(self) -> list[dict]:
        pages = self.client.conversations_history(channel=self.channel, limit=200)
        return [message for page in pages for message in page["messages"] if "subtype" not in message][::-1]

    def texts(self) -> list[str]:
        return [message["text"] for message in self.messages()]

    def found(self, word: str) -> list[str]:
        return sorted(match["text"] for match in self.client.search_messages(query=word)["messages"]["matches"])

    def log(self) -> str:
        return (self.root / "stderr.log").read_text()


class PostgresTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-")))

    def database(self) -> Database:
        """Creates a database on the shared server."""
        database = Database(int(os.environ["POSTGRES_PORT"]), f"test_{secrets.token_hex(6)}")
        Database(database.port).sql(f"CREATE DATABASE {database.name} OWNER waggle")
        return database

    def chat(self, *flags: str) -> Chat:
        node = Chat(*flags)
        self.addCleanup(node.close)
        self.addCleanup(lambda: self.assertNotIn(PASSWORD, f"{node.ready} {node.log()}"))
        node.sign_in()
        return node

    def waggle(self, *words: str, fails: bool | None = False) -> str:
        """Returns all output of a command. With `fails=None`, it may have any exit code."""
        result = subprocess.run([binary(), *words], input="", capture_output=True, text=True, timeout=STEP_MAX_S)
        output = result.stdout + result.stderr
        self.assertIn(fails, (None, result.returncode != 0), f"{words}: {output}")
        self.assertNotIn(PASSWORD, output)
        return output

    def check(self, url: str, *flags: str, fails: bool = False) -> str:
        return self.waggle("admin", "store", "check", "--store", url, *flags, fails=fails)

    def assert_refused(self, url: str, remedy: str, *flags: str) -> None:
        """Requires both the check and a node's start to fail with the remedy."""
        self.assertIn(remedy, self.check(url, *flags, fails=True))
        place = f"--data={self.folder}/refused", "--listen=127.0.0.1:0"
        self.assertIn(remedy, self.waggle("serve", *place, "--store", url, *flags, fails=True))
