"""Slack's Python clients walk through every method (`tests/golden/tour.json`) by the functions that they have for it.
What came of it is their column of the method table in the manual: with WAGGLE_TABLE=write it is written there."""

import asyncio
import json
import os
import pathlib
import re
import subprocess
import time
import unittest
import urllib.request
import warnings

from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from slack_sdk.web.async_client import AsyncWebClient

from node import STEP_MAX_S, Node, first_line, morphism

TOP = pathlib.Path(__file__).resolve().parents[2]
STEPS = json.loads((TOP / "tests/golden/tour.json").read_text())
MANIFEST = {"display_information": {"name": "robo"}, "features": {"unfurl_domains": ["tea.example"]}}
ADMIN_FAMILIES = ("apps", "conversations", "teams", "usergroups", "users")
ADMIN_SCOPES = ",".join(f"admin.{family}:read,admin.{family}:write" for family in ADMIN_FAMILIES)


def plain(answer):
    """What the client got, whoever wrapped it."""
    return answer.data if hasattr(answer, "data") else answer


class Sync:
    """Slack's client; `ask` answers what it got, and whether it has a function for the method."""

    def __init__(self, token, url):
        self.client = WebClient(token=token, base_url=url)

    def ask(self, method, args):
        function = getattr(self.client, method.replace(".", "_"), None)
        try:
            answer = self.call(function, **args) if function else self.call(self.client.api_call, method, json=args)
        except SlackApiError as refused:
            answer = refused.response
        return plain(answer), bool(function)

    def call(self, function, *args, **named):
        return function(*args, **named)

    def close(self):
        pass


class Async(Sync):
    """The asynchronous client, a step at a time."""

    def __init__(self, token, url):
        self.client = AsyncWebClient(token=token, base_url=url)

    def call(self, function, *args, **named):
        async def wait():
            return await function(*args, **named)

        return asyncio.run(wait())


class Morphism:
    """The client in Rust: a program (`tests/sdk/rust`) that is told what to call, a line of JSON each."""

    def __init__(self, token, url):
        env = {**os.environ, "SLACK_API_URL": url, "SLACK_TOKEN": token or ""}
        self.program = subprocess.Popen([morphism(), "tour"], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(self, method, args):
        self.program.stdin.write(json.dumps([method, args]).encode() + b"\n")
        self.program.stdin.flush()
        line = first_line(self.program, f"{method} by slack-morphism")
        assert line, f"slack-morphism cannot do {method} with {args}; stderr says why"
        said = json.loads(line)
        return said["answer"], said["own"]

    def close(self):
        self.program.stdin.close()
        self.program.wait(STEP_MAX_S)
        self.program.stdout.close()


class Tour:
    """Names that the steps use stand for what the first answer that has them says."""

    def __init__(self, node, kind):
        manifest = node.root / "manifest.json"
        manifest.write_text(json.dumps(MANIFEST))
        lines = node.admin("app", "create", "--workspace", "demo", "--manifest", str(manifest)).splitlines()
        app = dict(line.split("=", 1) for line in lines)
        tokens = {name: node.user(name, "--email", f"{name}@example.org")[1] for name in ("ann", "bob")}
        tokens |= {"robo": app["SLACK_BOT_TOKEN"], "program": app["SLACK_APP_TOKEN"], "nobody": None}
        node.user("olga", "--role", "owner")
        tokens["olga"] = node.admin("token", "create", "--workspace", "demo", "--user", "olga", "--scope", ADMIN_SCOPES)
        node.admin("emoji", "add", "tea", "--workspace", "demo", "--url", "https://tea.example/tea.png")
        node.admin("settings", "set", "call_url", "https://meet.example/{room}", "--workspace", "demo")
        self.people = {name: kind(token, node.api_url) for name, token in tokens.items()}
        self.known = {"soon": int(time.time()) + 3600, "app_token": app["SLACK_APP_TOKEN"]}
        self.column = {}

    def filled(self, value):
        if isinstance(value, dict):
            return {self.filled(name): self.filled(inner) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.filled(inner) for inner in value]
        if not isinstance(value, str):
            return value
        if value[:1] == "$" and value[1:] in self.known:
            return self.known[value[1:]]
        return re.sub(r"\$(\w+)", lambda name: str(self.known.get(name[1], name[0])), value)

    def step(self, who, method, args, expected):
        args = self.filled(args)
        if method == "PUT":
            urllib.request.urlopen(urllib.request.Request(args, expected.encode(), method="POST")).close()
            return
        answer, own = self.people[who].ask(method, args)
        for path, value in expected.items():
            there = answer
            try:
                for part in self.filled(path).split("."):
                    there = there[int(part) if part.isdigit() else part]
            except (LookupError, TypeError):
                raise AssertionError(f"{method} {args}: no {path} in {answer}") from None
            if value == "*":
                assert there, f"{method}: no {path} in {answer}"
            elif isinstance(value, str) and value[:1] == "$" and value[1:] not in self.known:
                self.known[value[1:]] = there
            else:
                assert there == self.filled(value), f"{method}: {path} is {there!r} in {answer}"
        assert answer["ok"] == ("error" not in expected), f"{method} {args}: {answer}"
        done = "yes" if own else "by name"
        if "error" not in expected:
            self.column[method] = done
        self.column.setdefault(method, f"`{expected.get('error')}`")


def table(client, column):
    """Compares a client's column of the method table with what came of the tour, or writes it there."""
    readme = TOP / "docs/reference/web-api.md"
    text = readme.read_text()
    head = next(line for line in text.splitlines() if line.startswith("| method |"))
    begin = text.index(head)
    end = text.index("\n\n", begin)
    names, rule, *rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in text[begin:end].splitlines()]
    at = names.index(client)
    there = {row[0].strip("`"): row[at] for row in rows}
    if os.environ.get("WAGGLE_TABLE") == "write":
        known = {row[0].strip("`"): row for row in rows}
        rows = []
        for method in sorted(column):
            row = known.get(method, [f"`{method}`"] + [""] * (len(names) - 1))
            row[at] = column[method]
            rows.append(row)
        lines = ["| " + " | ".join(row) + " |" for row in [names, *rows]]
        lines.insert(1, "|" + "---|" * len(names))
        readme.write_text(text[:begin] + "\n".join(lines) + text[end:])
        return
    assert there == column, f"the method table's column of {client} is old: run these tests with WAGGLE_TABLE=write"


class Tours(unittest.TestCase):
    maxDiff = None

    def walk(self, client, kind):
        node = Node()
        self.addCleanup(node.close)
        tour = Tour(node, kind)
        for person in tour.people.values():
            self.addCleanup(person.close)
        with warnings.catch_warnings():
            # Clients advise against some of their own functions.
            warnings.simplefilter("ignore")
            for step in STEPS:
                with self.subTest(step=step):
                    tour.step(*step)
        table(client, tour.column)

    def test_the_web_client_does_all_that_it_can(self):
        self.walk("`slack_sdk`", Sync)

    def test_the_asynchronous_web_client_does_all_that_it_can(self):
        self.walk("`slack_sdk`", Async)

    def test_the_client_in_rust_does_all_that_it_can(self):
        self.walk("`slack-morphism`", Morphism)


if __name__ == "__main__":
    unittest.main()
