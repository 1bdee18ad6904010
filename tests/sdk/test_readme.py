"""Runs the shell examples of the README and of docs/ as they are written."""

import contextlib
import json
import os
import pathlib
import queue
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from slack_sdk import WebClient

from node import STEP_MAX_S, Node, binary
from test_apps import until

TOP = pathlib.Path(__file__).resolve().parents[2]


def sections(page: str) -> dict[str, list[tuple[str, str]]]:
    """Returns the language and the text of a page's code blocks, by the heading above them."""
    found, heading = {}, ""
    parts = r"^#+ ([^\n]+)|^ *```(\w*)\n(.*?)^ *```$"
    for title, language, block in re.findall(parts, (TOP / page).read_text(), re.DOTALL | re.MULTILINE):
        heading = title or heading
        if not title:
            found.setdefault(heading, []).append((language, block))
    return found


def blocks(page):
    """The shell examples of a page, except those that build, install, test or run a server in the foreground."""
    found = [block for section in sections(page).values() for language, block in section if language == "sh"]
    elsewhere = r"^ *(cargo|sudo|tests/run|cells/package/build|waggle (serve|up --nodes 3)$)|pip install"
    return [block for block in found if not re.search(elsewhere, block, re.MULTILINE)]


class Shell:
    """A person's shell: one after the other, what is typed and what it prints."""

    def __init__(self, environment, folder=TOP):
        self.process = subprocess.Popen(
            ["bash", "-e"],
            cwd=folder,
            # Whole lines: others write to the same terminal.
            env={**os.environ, **environment, "PYTHONUNBUFFERED": ""},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        self.lines = queue.Queue()
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()

    def listen(self):
        for line in self.process.stdout:
            self.lines.put(line.strip())
        self.lines.put(None)

    def type(self, text):
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def until(self, pattern):
        said = []
        while True:
            try:
                line = self.lines.get(timeout=STEP_MAX_S)
            except queue.Empty:
                raise AssertionError(f"hung for {STEP_MAX_S} s before {pattern!r}, after {said}") from None
            if line is None:
                raise AssertionError(f"the shell ended before {pattern!r}, after {said}")
            found = re.fullmatch(pattern, line)
            if found:
                return found
            said.append(line)

    def until_all(self, patterns):
        """Waits for lines that come in any order; answers those."""
        found = {}
        while len(found) < len(patterns):
            line = self.until("|".join(f"({pattern})" for pattern in patterns if pattern not in found))[0]
            found[next(pattern for pattern in patterns if re.fullmatch(pattern, line))] = line
        return found

    def close(self):
        """Ends the shell and what it started in the background: they are a group of their own."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(STEP_MAX_S)
        self.listener.join(STEP_MAX_S)
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.process.stdout.close()


class Readme(unittest.TestCase):
    def follow(self, page, *outputs):
        """Runs a page's examples against a new node, expecting one list of line patterns for each example.

        Returns the node and the values that the patterns captured."""
        node = Node()
        self.addCleanup(node.close)
        binaries = str(pathlib.Path(binary()).parent)
        shell = Shell({"WAGGLE_DATA": str(node.root / "data"), "PATH": f"{binaries}:{os.environ['PATH']}"}, node.root)
        self.addCleanup(shell.close)
        here = {
            "http://127.0.0.1:8065/": node.base_url,
            "ws://127.0.0.1:8065/": node.base_url.replace("http", "ws"),
            "$PWD/target/release": binaries,
            "tests/.venv/bin/python": sys.executable,
            " tests/sdk/": f" {TOP}/tests/sdk/",
        }
        examples = blocks(page)
        self.assertEqual(len(examples), len(outputs), f"shell examples in {page}")
        captured = set()
        for block, lines in zip(examples, outputs):
            for there, ours in here.items():
                block = block.replace(there, ours)
            shell.type(block)
            captured |= {found.group(1) for found in map(shell.until, lines) if found.groups()}
        shell.type("echo finished\n")
        shell.until("finished")
        return node, captured

    def test_the_first_bot_answers(self):
        self.follow("docs/building-apps/first-bot.md", [], ["connected"], [r"\['ping', 'pong <@U\w+>'\]"])

    def test_getting_started_posts_by_api_webhook_and_native_protocol(self):
        native = [r"acknowledged at (\d+)", r"received (\d+) Good morning", r"caught up on \[(\d+)\]"]
        _, places = self.follow("docs/getting-started.md", [], [r'.*"ok":true.*'], ["ok"], [], native)
        self.assertEqual(len(places), 1, "all three name the same event")

    def test_an_export_is_imported_into_another_workspace(self):
        node, _ = self.follow("docs/administering/import-export.md", [])
        node.admin("token", "create", "--workspace", "copy", "--user", "admin")

    def test_the_settings_are_explained(self):
        self.follow("docs/operating/configuration.md", [r"\[node\]"])

    def test_the_first_app_greets(self):
        node, _ = self.follow("docs/building-apps/apps.md", [".*Bolt app is running!"])
        mia, token = node.user("mia")
        web = WebClient(token=token, base_url=node.api_url)
        (greeter,) = (user["id"] for user in web.users_list()["members"] if user["name"] == "greeter")
        (general,) = (c["id"] for c in web.conversations_list()["channels"] if c["name"] == "general")
        web.conversations_join(channel=general)
        asked = web.chat_postMessage(channel=general, text=f"<@{greeter}>")["ts"]
        thread = lambda: [m["text"] for m in web.conversations_replies(channel=general, ts=asked)["messages"][1:]]
        until(lambda: thread() == [f"Hello <@{mia}>!"], "the app's greeting")

    def test_a_cell_is_drained_in_steps(self):
        folder = tempfile.mkdtemp(prefix="waggle-readme-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        shell = Shell({"PATH": f"{pathlib.Path(binary()).parent}:{os.environ['PATH']}"}, folder)
        self.addCleanup(shell.close)
        (block,) = blocks("docs/operating/cells.md")
        shell.type(block.replace("waggle up", "waggle up --listen 127.0.0.1:0") + "wait; echo stopped\n")
        for state in ("10 % drained", "drained", "no longer drained"):
            shell.until(rf"cell-2 is {state}: \d+ slots moved in .* s")
        shell.until("stopped")

    def test_people_chat_on_while_the_readme_drains_their_cell(self):
        folder = tempfile.mkdtemp(prefix="waggle-readme-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        shell = Shell({"PATH": f"{pathlib.Path(binary()).parent}:{os.environ['PATH']}"}, folder)
        self.addCleanup(shell.close)
        start, drain = (block.replace("target/quick/", "") for block in blocks("README.md"))
        shell.type(f"{start.strip()} --listen 127.0.0.1:0 2> log &\n")
        ready = json.loads(shell.until(r"\{.*")[0])
        shell.type("waggle admin token create --workspace demo --user admin --node zones\n")
        web = WebClient(token=shell.until("xoxp-.*")[0], base_url=ready["api_url"])
        shell.type("waggle cluster why general --node zones\n")
        home = shell.until(r".*?(cell-[1-3]).*")[1]
        self.assertIn(f"drain {home} ", drain, "the README must drain the cell that serves the demo")
        shell.type(drain)
        sent = []
        with ThreadPoolExecutor(1) as pool:
            drained = pool.submit(shell.until, rf"{home} is drained: [1-9]\d* slots moved in .*")
            while not sent or not drained.done():
                sent.append(web.chat_postMessage(channel="general", text="during")["ts"])
            drained.result()
        last = web.chat_postMessage(channel="general", text="after")
        pages = web.conversations_history(channel=last["channel"], oldest=sent[0], inclusive=True)
        self.assertEqual(sorted(message["ts"] for page in pages for message in page["messages"]), [*sent, last["ts"]])
        shell.type("kill $!; wait; echo stopped\n")
        shell.until("stopped")

    def test_the_common_problems_quote_real_messages(self):
        node = Node()
        self.addCleanup(node.close)
        _, token = node.user("alice")
        node.admin("channel", "create", "--workspace", "demo", "ops")
        code = node.admin("user", "link", "admin", "--workspace", "demo").rsplit("/", 1)[1]
        post = f"curl -s {node.api_url}chat.postMessage -d channel=ops -d text=Hello -d token="
        body = json.dumps({"code": code})
        confirm = f"curl -s {node.base_url}web/link/confirm -H Content-Type:application/json -d '{body}'"
        sign_in = f"{confirm} -H Origin:{node.base_url.rstrip('/')}"
        mistakes = [
            f"{binary()} serve --listen {node.port} --data other",
            f"{binary()} serve --listen 0 --data data",
            f"mkdir stopped; cp data/store.redb stopped; {binary()} up --listen 0 --data stopped",
            f"mkdir -p local/store; cp data/store.redb local/store; {binary()} serve --listen 0 --data local",
            f"{binary()} admin workspace list --node missing",
            f"{sign_in}; {sign_in}",
            f"{confirm} -H Origin:https://chat.example.com",
            post,
            f"{post}xoxp-1",
            f"{post}{token}",
        ]
        table = (TOP / "docs/getting-started.md").read_text().partition("## Common problems")[2]
        for quote, mistake in zip(re.findall(r"^\| `(.+?)` \|", table, re.MULTILINE), mistakes, strict=True):
            run = subprocess.run(
                ["bash", "-c", mistake], cwd=node.root, capture_output=True, text=True, timeout=STEP_MAX_S, check=False
            )
            self.assertIn(quote, run.stdout + run.stderr)

    def test_a_region_is_drained(self) -> None:
        folder = tempfile.mkdtemp(prefix="waggle-readme-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        shell = Shell({"PATH": f"{pathlib.Path(binary()).parent}:{os.environ['PATH']}"}, folder)
        self.addCleanup(shell.close)
        block, _ = blocks("docs/operating/regions.md")
        shell.type(block.replace("waggle up", "waggle up --listen 127.0.0.1:0") + "wait; echo stopped\n")
        shell.until(r"region-2 is drained: 0 connections moved to region-1 in .* s")
        shell.until("region-2 is no longer drained: .*")
        shell.until("stopped")

    def test_a_workspace_moves_to_another_storing_region(self) -> None:
        folder = tempfile.mkdtemp(prefix="waggle-readme-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        shell = Shell({"PATH": f"{pathlib.Path(binary()).parent}:{os.environ['PATH']}"}, folder)
        self.addCleanup(shell.close)
        _, block = blocks("docs/operating/regions.md")
        shell.type(block.replace("waggle up", "waggle up --listen 127.0.0.1:0") + "wait; echo stopped\n")
        shell.until(r"demo +\w+ +1 +region-2 .* region-1 .*")
        shell.until("stopped")

    def test_two_people_talk_on_while_the_owner_of_their_channel_is_killed(self):
        folder = tempfile.mkdtemp(prefix="waggle-readme-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        shell = Shell({"PATH": f"{pathlib.Path(binary()).parent}:{os.environ['PATH']}"}, folder)
        self.addCleanup(shell.close)
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        block, credentials = blocks("docs/operating/cluster.md")
        here = {
            "waggle up": f"waggle up --listen {address}",
            "127.0.0.1:8065": address,
            "tests/.venv/bin/python tests": f"{sys.executable} {TOP / 'tests'}",
        }
        for there, ours in here.items():
            block = block.replace(there, ours)
        shell.type(credentials + block)
        texts = [r"shall we\?", "let us", r"did you notice\?", r"notice what\?"]
        placed = r"T\w+ +C\w+ .* node-[1-3] +\d+ +node-[1-3]"
        heir = r"node-[1-3](, the queried node,)? has owned it since epoch [2-9].*"
        heard = [f"{who} hears: {text}" for who in ("admin", "bo") for text in texts]
        lines = shell.until_all([placed, heir, *heard, *(f"{text}: answered after .* s" for text in texts)])
        owner = re.findall(r"node-[1-3]", lines[placed])[0]
        self.assertNotEqual(owner, lines[heir][:6])
        shell.type("until [ -s again.json ]; do sleep 0.1; done; echo back; kill $(jobs -p); wait\n")
        shell.until("back")


if __name__ == "__main__":
    unittest.main()
