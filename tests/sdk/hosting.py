"""A node as a small team hosts it, for the tests of its surroundings. Everything listens on loopback."""

import http.client
import json
import pathlib
import socket
import ssl
import subprocess
import tempfile
import unittest
import urllib.parse
from collections.abc import Sequence

from node import STEP_MAX_S, Node, binary
from slack_sdk import WebClient
from test_apps import until

PASSWORD = "a long password"


class Hosted(Node):
    def __init__(self, *settings: str, words: Sequence[str] = ("serve",)) -> None:
        self.words = list(words)
        super().__init__(*(word for setting in ("node.drain_window_ms=100", *settings) for word in ("--set", setting)))

    def start(self, *args: str) -> None:
        super().start(*args)
        if self.words[0] == "serve":
            # The ready line's own URL is the public one.
            self.base_url = self.ready["nodes"][0]["base_url"]
            self.port = urllib.parse.urlsplit(self.base_url).port

    @property
    def data(self) -> pathlib.Path:
        return self.root / "data"

    def run(self, *words: object, **options: object) -> subprocess.CompletedProcess:
        """Runs a command on this node, and returns the finished process with its output as bytes."""
        command = [binary(), *map(str, words), "--node", self.operator]
        options = {"stdout": subprocess.PIPE, **options}
        return subprocess.run(command, stderr=subprocess.PIPE, cwd=self.root, timeout=STEP_MAX_S, **options)

    def client(self, user: str) -> WebClient:
        """Returns a client with a new token of this user."""
        return WebClient(self.admin("token", "create", "--workspace", "demo", "--user", user), base_url=self.api_url)

    def doctor(self) -> dict[str, dict]:
        """Returns the most serious finding of each check, and checks the exit code and the remedies."""
        done = self.run("doctor", "--json")
        findings = json.loads(done.stdout)["findings"]
        assert done.returncode == any(finding["status"] == "problem" for finding in findings), done
        assert all(("remedy" in finding) == (finding["status"] in ("warning", "problem")) for finding in findings)
        findings.sort(key=lambda finding: ["skipped", "ok", "warning", "problem"].index(finding["status"]))
        return {finding["check"]: finding for finding in findings}

    def records(self, text: str) -> list[dict]:
        """Returns the records of the log whose message contains this text."""
        lines = (self.root / "stderr.log").read_text().split("\n")[:-1]
        return [record for record in map(json.loads, lines) if text in record.get("message", "")]

    def until_logged(self, text: str, count: int = 1) -> list[dict]:
        until(lambda: len(self.records(text)) >= count, f"{count} records with {text!r}")
        return self.records(text)

    def web(self, route: str, headers: dict[str, str] | None = None, **body: object) -> http.client.HTTPResponse:
        """Calls a route as a browser does."""
        own = {"Origin": f"http://127.0.0.1:{self.port}", "Content-Type": "application/json"}
        return fetch(f"{self.base_url}web/{route}", json.dumps(body), own | (headers or {}))

    def sign_in(self, headers: dict[str, str] | None = None) -> dict[str, str]:
        """Signs the administrator in by a link, and returns the cookie."""
        code = self.admin("user", "link", "admin", "--workspace", "demo").rsplit("/", 1)[1]
        return {"Cookie": self.web("link/confirm", headers, code=code).headers["Set-Cookie"].split(";")[0]}


class HostingTest(unittest.TestCase):
    def node(self, *settings: str, **options: object) -> Hosted:
        node = Hosted(*settings, **options)
        self.addCleanup(node.close)
        return node

    def folder(self) -> pathlib.Path:
        """Returns an empty folder. Its parent is removed after the test."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-")), "folder")
        folder.mkdir()
        return folder

    def assert_finding(self, finding: dict[str, str], status: str, text: str) -> None:
        self.assertEqual(finding["status"], status, finding)
        self.assertIn(text, f"{finding['detail']} {finding.get('remedy')}")


def fetch(
    url: str, body: str | None = None, headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None
) -> http.client.HTTPResponse:
    """Sends one request, and returns the response with its `text`."""
    parts = urllib.parse.urlsplit(url)
    if parts.scheme == "https":
        connection = http.client.HTTPSConnection(parts.netloc, timeout=STEP_MAX_S, context=tls)
    else:
        connection = http.client.HTTPConnection(parts.netloc, timeout=STEP_MAX_S)
    try:
        connection.request("GET" if body is None else "POST", parts.path, body, headers or {})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response
    finally:
        connection.close()


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def certificate(folder: pathlib.Path, name: str = "localhost") -> list[pathlib.Path]:
    """Creates a self-signed certificate for a server, and returns its file and that of its key."""
    files = [pathlib.Path(folder, f"{name}.{kind}") for kind in ("pem", "key")]
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}", "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run([*command, "-out", files[0], "-keyout", files[1]], check=True, capture_output=True)
    return files
