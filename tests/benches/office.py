"""The people of the working day: their stored past, and the program in tests/workday that acts for them."""

import dataclasses
import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

import machine
import programs
from node import PLAIN, Node, Operator
from rows import wait_until_quiet
from search import wait_until_indexed

PEOPLE = int(os.environ.get("WORKDAY_PEOPLE", "2000"))
WORKSPACE_PEOPLE, MEMBERS = 200, 20
# The design load's ratio of posts to connections: one post in 67 s.
POSTS_PER_PERSON_S = 75_000 / 5_000_000
# The set-up may queue for longer than the limits allow, especially while the JVM is cold.
SETTINGS = {**PLAIN, "actors.overload_delay_ms": 0, "cassandra.timeout_ms": 20000}
BASELINE = os.environ.get("WAGGLE_BASELINE")
SEEDS = Path(os.environ.get("WAGGLE_SEEDS") or Path(machine.OUT, "seeds"))
# A node would begin with the daily upkeep of an older store.
SEED_SECONDS_MAX = 12 * 3600


@dataclasses.dataclass(frozen=True)
class Mix:
    """The readers of a channel, and how often each action of tests/workday/src/actions.rs occurs per post."""

    readers: int
    actions: dict[str, float]


# All are assumptions. The readers, replies, mentions and reactions are the defaults of `waggle cluster plan`.
POSTS = {"post": 0.45, "reply": 0.25, "mention": 0.15, "direct": 0.15}
WRITING = {"reaction": 0.2, "typing": 2, "draft": 0.1, "pause": 0.2}
BROWSING = {"switch": 0.5, "first_visit": 0.1, "search": 0.02, "reconnect": 0.02}
DAY, POSTS_ALONE, IDLE = Mix(5, POSTS | WRITING | BROWSING), Mix(0, {"post": 1}), Mix(0, {})


class Office(machine.Process):
    """The running program. tests/workday/src/main.rs lists its commands."""

    def __init__(self, name: str, core: int | None = None) -> None:
        super().__init__([programs.path("WAGGLE_WORKDAY")], core, f"office-{name}")
        self.allows_shedding = False
        # The number of reports in whose time the server shed a command, if that is allowed.
        self.shed_reports = 0

    def command(self, name: str, **arguments: object) -> Any:
        return json.loads(self.ask(json.dumps({name: arguments}) + "\n"))

    def report(self) -> dict[str, Any]:
        """Any refusal, timeout or lost socket since the last report fails the run, unless it is allowed."""
        report = self.command("report")
        failure = report.pop("failure")
        if failure and self.allows_shedding and "ratelimited" in failure:
            self.shed_reports += 1
        elif failure:
            raise RuntimeError(failure)
        return report


def admin(binary: str, *words: object) -> None:
    command = [binary, "admin", *map(str, words)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=machine.STEP_S)


class Seed:
    """A store with the people's past. It is made once, by the baseline if there is one, and each run gets a copy.

    The backup, from which clusters and databases are restored, lacks the month of read marks in the people's logs.
    That month is added to the store when it is first copied.
    """

    def __init__(self, scale: float) -> None:
        size = WORKSPACE_PEOPLE if PEOPLE * scale >= WORKSPACE_PEOPLE else MEMBERS
        self.people, binary = max(1, round(PEOPLE * scale / size)) * size, BASELINE or machine.WAGGLE
        version = subprocess.check_output([binary, "--version"], text=True).split()[-1].strip("()")
        folder = SEEDS / f"{version}-{self.people}"
        self.data, self.backup, roster = folder / "data", folder / "backup.zip", folder / "roster.json"
        if not roster.exists() or time.time() - roster.stat().st_mtime > SEED_SECONDS_MAX:
            shutil.rmtree(folder, ignore_errors=True)
            self.data.mkdir(parents=True)
            roster.write_text(json.dumps(self.create(binary)))
        self.binary = binary
        self.roster = json.loads(roster.read_text())

    def create(self, binary: str) -> object:
        size, workspaces = min(self.people, WORKSPACE_PEOPLE), []
        with Node(None, SETTINGS, str(self.data), binary) as node, Office("seed") as office:
            for team in (f"team{number}" for number in range(self.people // size)):
                node.ask_all([("workspace.create", {"name": team})])
                users = node.ask_all([("user.create", {"workspace": team, "name": f"user{at}"}) for at in range(size)])
                links = node.ask_all([("user.link", {"workspace": team, "user": user["id"]}) for user in users])
                codes = (link["url"].rsplit("/", 1)[1] for link in links)
                workspaces.append([{"user": user["id"], "code": next(codes)} for user in users])
            roster = office.command("seed", port=node.port, workspaces=workspaces)
            wait_until_indexed(Operator(node.operator))
            wait_until_quiet(node)
            admin(binary, "--node", node.operator, "backup", self.backup)
            node.child.terminate()
            node.child.wait(machine.STEP_S)
        return roster

    def fill_logs(self) -> None:
        """Adds the month, and lets a node's consumers read it, so that no run begins with that."""
        programs.output("WAGGLE_OLD_LOGS", self.data / "store.redb")
        with Node(None, SETTINGS, str(self.data), self.binary) as node:
            wait_until_indexed(Operator(node.operator))
            wait_until_quiet(node)
            node.child.terminate()
            node.child.wait(machine.STEP_S)

    def copy(self, to: Path) -> None:
        if not (filled := self.data.with_name("filled")).exists():
            self.fill_logs()
            filled.touch()
        shutil.copytree(self.data, to, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock"))


def scratch() -> tempfile.TemporaryDirectory:
    return tempfile.TemporaryDirectory(prefix="data-", dir=machine.OUT)
