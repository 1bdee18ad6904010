"""Machines for the manual's procedures: each is a folder with a loopback address, and has the packaged service."""

import datetime
import functools
import json
import os
import pathlib
import random
import re
import shutil
import tempfile
import time
import tomllib
import unittest
import urllib.parse
import urllib.request
from collections.abc import Callable

from node import STEP_MAX_S, binary
from slack_sdk import WebClient
from test_readme import TOP, Shell, sections

# The pages of which every shell block must be run.
PAGES = {
    "runbook": "docs/operating/runbook.md",
    "production": "docs/operating/production.md",
    "production-cassandra": "docs/operating/production-cassandra.md",
    "mysql": "docs/operating/mysql.md",
    "data": "docs/operating/data.md",
    "retention": "docs/administering/retention.md",
    "upgrading": "docs/operating/upgrading.md",
}
# The languages of blocks that hold no shell commands.
NOT_SHELL = ("toml", "json", "yaml", "sql")
# The page and the heading of each section that a test runs.
TESTED: set[tuple[str, str]] = set()


def commands(page: str) -> dict[str, list[str]]:
    """Returns the shell blocks of a page, by heading."""
    found = {
        heading: [block for language, block in blocks if language not in NOT_SHELL]
        for heading, blocks in sections(PAGES[page]).items()
    }
    return {heading: blocks for heading, blocks in found.items() if blocks}


def runs(page: str, *headings: str) -> Callable:
    """Passes the blocks under each heading to a test, which fails unless it runs all of them."""
    TESTED.update((page, heading) for heading in headings)

    def decorate(test: Callable) -> Callable:
        @functools.wraps(test)
        def checked(self: Machines) -> None:
            blocks = [commands(page)[heading] for heading in headings]
            test(self, *blocks)
            missed = [block for section in blocks for block in section if block not in self.typed]
            self.assertEqual(missed, [], f"blocks of {PAGES[page]} that the test did not run")

        return checked

    return decorate


def wait_for(holds: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + STEP_MAX_S
    while not holds():
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {STEP_MAX_S} s for {what}")
        time.sleep(0.05)


class Machines(unittest.TestCase):
    """A shell in which blocks are typed, as on any of the machines. `admin` is the one that has the CA."""

    def setUp(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="waggle-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        # The manual's 10.0.x.y becomes 127.n.x.y, so its ports can stay as they are.
        self.network = f"127.{random.randint(2, 254)}."
        self.typed: set[str] = set()
        self.posted: list[str] = []
        self.binary = os.environ.get("WAGGLE_REAL") or binary()
        environment = {
            "MACHINES": str(self.folder),
            "UNIT": str(TOP / "cells/package/waggle.service"),
            "PATH": f"{pathlib.Path(self.binary).parent}:{os.environ['PATH']}",
            "WAGGLE_NODE__DRAIN_WINDOW_MS": "100",
        }
        self.shell = Shell(environment, self.folder)
        self.addCleanup(self.shell.close)
        self.shell.type(f'unset WAGGLE_DATA "${{!AWS_@}}"; source {TOP}/tests/sdk/machines.sh\n')
        self.shell.type("exec 3>&1; trap 'echo failed >&3' EXIT\n")
        (self.folder / "admin").mkdir()

    def localized(self, machine: str, text: str) -> str:
        """Moves the absolute paths into the machine's folder, and the addresses to loopback."""
        text = re.sub(r"(?<![\w/:.$}~-])/(?=(?!dev/null)\w)", f"{self.folder / machine}/", text)
        return re.sub(r"\b10\.0\.", self.network, text)

    def run_on(self, machine: str, block: str, changes: dict[str, str] | None = None) -> str:
        """Runs a block, after replacing each key of `changes`. Returns its output. Every command must succeed."""
        self.typed.add(block)
        block, root, output = self.localized(machine, block), self.folder / machine, self.folder / "output"
        for old, new in (changes or {}).items():
            self.assertIn(old, block)
            block = block.replace(old, new)
        self.shell.type(f"ROOT={root}; cd $ROOT\n{{\n{block}\n}} </dev/null >{output} 2>&1\necho finished\n")
        try:
            self.assertEqual(self.shell.until("finished|failed")[0], "finished")
        except AssertionError as error:
            logs = "".join(f"\n{log}: {log.read_text()[-600:]}" for log in self.folder.glob("*/log"))
            raise AssertionError(f"{error}\n{block}\n{output.read_text()[-1500:]}{logs}") from None
        return output.read_text()

    def install(self, machine: str, config: str, environment: str = "") -> None:
        """Sets up a machine as the package does, with a node's credentials if it has any. `./waggle` is a new build."""
        root = self.folder / machine
        for folder in ("etc/waggle/credentials", "usr/bin", "var/lib"):
            (root / folder).mkdir(parents=True, exist_ok=True)
        (root / "etc/waggle/waggle.toml").write_text(self.localized(machine, config))
        (root / "etc/waggle/environment").write_text(environment)
        for file, build in (("usr/bin/waggle", "old"), ("waggle", "new")):
            (root / file).write_text(f'#!/bin/sh\necho {build} >{root}/build\nexec {self.binary} "$@"\n')
            (root / file).chmod(0o755)
        if "[cluster]" in config:
            for name in ("authority.pem", "gossip.keys", f"{machine}.pem", f"{machine}.key"):
                shutil.copy(self.folder / "admin/waggle-credentials" / name, root / "etc/waggle/credentials")

    def install_standalone(self, machine: str) -> None:
        config = (TOP / "cells/package/waggle.toml").read_text()
        self.install(machine, config.replace("127.0.0.1:8065", "10.0.0.1:8065"))

    def start(self, *machines: str) -> None:
        for machine in machines:
            self.run_on(machine, "systemctl start waggle")
        for machine in machines:
            self.ready(machine)

    def serve(self, machine: str, block: str, changes: dict[str, str] | None = None) -> None:
        """Runs a block whose last command is a server."""
        self.typed.add(block)
        background = " --listen 10.0.0.1:8065 >ready 2>>log & echo $! >pid"
        self.run_on(machine, "rm -f ready exit\n" + block.rstrip() + background, changes)
        self.ready(machine)

    def ready(self, machine: str) -> dict:
        """Waits for a node's ready line, and returns it."""
        root = self.folder / machine
        line = root / "ready"
        wait_for(lambda: (root / "exit").exists() or (line.exists() and line.read_text()), f"{machine} to start")
        self.assertTrue(line.read_text(), (root / "log").read_text()[-1500:])
        return json.loads(line.read_text())

    def build(self, machine: str) -> str:
        """Returns whether a machine runs the `old` or the `new` binary."""
        self.ready(machine)
        return (self.folder / machine / "build").read_text().strip()

    def operate(self, machine: str, command: str) -> str:
        return self.run_on(machine, f"waggle {command} --node SOCKET", {"SOCKET": self.ready(machine)["operator"]})

    def wait_until_healthy(self, machine: str) -> None:
        self.run_on(machine, "until waggle cluster health --node /var/lib/waggle; do sleep 1; done")

    def wait_for_log(self, machine: str, message: str) -> None:
        """Waits until a node has logged a message after the last change to its credentials."""
        root = self.folder / machine
        changed = max(file.stat().st_mtime for file in (root / "etc/waggle/credentials").iterdir())

        def is_logged() -> bool:
            times = re.findall(rf'"timestamp":"([^"]+)".*{message}', (root / "log").read_text())
            return any(datetime.datetime.fromisoformat(at).timestamp() > changed for at in times)

        wait_for(is_logged, f"{machine} to log {message!r}")

    def sign_in(self, machine: str, workspace: str = "demo", user: str = "admin") -> None:
        """Creates the token and the channel that `post` uses."""
        self.token = self.operate(machine, f"admin token create --workspace {workspace} --user {user}").strip()
        self.channel = self.client(machine).conversations_create(name="procedures")["channel"]["id"]

    def client(self, machine: str) -> WebClient:
        config = self.folder / machine / "etc/waggle/waggle.toml"
        self.ready(machine)
        listen = tomllib.loads(config.read_text())["gateway"]["listen"]
        return WebClient(token=self.token, base_url=f"http://{listen}/api/", retry_handlers=[])

    def history(self, machine: str) -> list[str]:
        messages = self.client(machine).conversations_history(channel=self.channel)["messages"]
        return [message["text"] for message in reversed(messages) if message["text"].startswith("post ")]

    def post(self, *machines: str) -> None:
        """Posts through each machine, and checks that it shows all earlier posts."""
        for machine in machines:
            self.posted.append(f"post {len(self.posted)} through {machine}")
            self.client(machine).chat_postMessage(channel=self.channel, text=self.posted[-1])
            self.assertEqual(self.history(machine), self.posted)

    def upload(self, machine: str) -> str:
        """Uploads a file, and returns its id."""
        reply = self.client(machine).files_upload_v2(channel=self.channel, filename="a.txt", content="kept")
        return reply["file"]["id"]

    def assert_downloads(self, machine: str, file: str) -> None:
        client = self.client(machine)
        # The public URL may name a load balancer, which the tests do not have.
        path = urllib.parse.urlsplit(client.files_info(file=file)["file"]["url_private"]).path
        url = urllib.parse.urljoin(client.base_url, path)
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {self.token}"})
        with urllib.request.urlopen(request, timeout=STEP_MAX_S) as response:
            self.assertEqual(response.read(), b"kept")
