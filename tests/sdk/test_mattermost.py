"""Imports of Mattermost bulk exports, and of the photos and emoji in Slack's, into a real node."""

import itertools
import json
import pathlib
import random
import re
import struct
import subprocess
import time
import unittest
import urllib.request
import zipfile
import zlib

from node import STEP_MAX_S, Node, binary
from slack_sdk import WebClient

START_MS = 1_700_000_000_000
NUMBERS = itertools.count()


def png() -> bytes:
    def chunk(kind: str, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = chunk(b"IHDR", struct.pack(">IIBBBBB", 2, 2, 8, 0, 0, 0, 0))
    return b"\x89PNG\r\n\x1a\n" + header + chunk(b"IDAT", zlib.compress(b"\0\1\2" * 2)) + chunk(b"IEND", b"")


def line(kind: str, /, **fields: object) -> dict:
    return {"type": kind, kind: fields}


def channel(name: str | int, kind: str = "O", team: str = "north", **more: object) -> dict:
    return line("channel", team=team, name=name, type=kind, **more)


def user(name: str, *channels: str | int, team: str = "north", **more: object) -> dict:
    teams = [{"name": team, "roles": "team_user", "channels": [{"name": name} for name in channels]}]
    return line("user", **{"username": name, "email": f"{name}@example.org", "teams": teams, **more})


def said(author: str, text: str, after_ms: int, **more: object) -> dict:
    return {"user": author, "message": text, "create_at": START_MS + after_ms, **more}


def post(
    author: str, text: str, after_ms: int, where: str | int = "plaza", team: str = "north", **more: object
) -> dict:
    return line("post", team=team, channel=where, **said(author, text, after_ms, **more))


def direct(members: list[str], author: str, text: str, after_ms: int) -> dict:
    return line("direct_post", channel_members=members, **said(author, text, after_ms))


def liked(*names: str) -> list[dict]:
    return [{"user": name, "emoji_name": "+1"} for name in names]


VERSION = {"type": "version", "version": 1}
BASE = [VERSION, channel("plaza"), user("ann", "plaza"), user("bob", "plaza")]
FILES = {
    "data/2023/plan ü.txt": b"step one",
    "data/2023/users.json": b"[]",
    "data/users/ann/profile.png": png(),
    "data/emoji/1/image": png(),
}
FULL = [
    VERSION,
    {"type": "role", "role": {"name": "system_user"}},
    line("team", name="north"),
    channel("plaza", header="See ~2019", purpose="Talk"),
    channel("board", "P"),
    channel(2019, deleted_at=START_MS),
    user("ann", "plaza", "board", roles="system_admin system_user", profile_image="users/ann/profile.png"),
    user("bob", "plaza", 2019, first_name="Bob", last_name="Ray", position="Cook"),
    user("gil", "plaza", roles="system_guest"),
    user("old", delete_at=START_MS, teams=None),
    user("new", teams=None),
    line("bot", username="robot", display_name="Robot", owner="ann"),
    post(
        "ann",
        "**Hi** @bob, see ~2019 and `@bob <b>`\0",
        0,
        edit_at=START_MS + 9,
        is_pinned=True,
        reactions=[*liked("bob"), {"user": "ann", "emoji_name": "wave_dark_skin_tone"}],
        replies=[said("gil", "later", 5000), said("bob", "at once", 0, reactions=liked("ann"))],
        attachments=[{"path": "2023/plan ü.txt"}, {"path": "2023/users.json"}, {"path": "../../outside"}],
    ),
    post("bob", "bob joined the channel.", 1000, type="system_join_channel"),
    post("robot", "", 2000, props={"attachments": [{"text": "**up**", "actions": [{"context": "secret"}]}]}),
    post("gone", "from a deleted account", 3000),
    post("ann", "salaries", 0, "board"),
    post("bob", "archived", 0, 2019),
    post("bob", "unlisted", 0, "nowhere"),
    line("direct_channel", participants=[{"username": "ann"}, {"username": "bob"}]),
    line("direct_channel", members=["ann", "bob", "gil"]),
    line("direct_channel", members=["gil", "bob", "ann"]),
    direct(["bob", "ann"], "bob", "pair", 0),
    direct(["ann", "bob", "gil"], "gil", "group", 0),
    direct(["ann", "ann"], "ann", "note", 0),
    direct([], "ann", "no members", 0),
    line("emoji", name="bee", image="emoji/1/image"),
]
TEAMS = [
    *BASE,
    channel("plaza", team="south"),
    user("sue", "plaza", team="south"),
    user("sam", "plaza", team="south"),
    post("ann", "north", 0),
    post("sue", "south", 0, team="south"),
    direct(["ann", "sue"], "sue", "across", 0),
    direct(["sam", "sue"], "sue", "within south", 0),
]


def jsonl(lines: list) -> bytes:
    return "".join((item if isinstance(item, str) else json.dumps(item)) + "\n" for item in lines).encode()


class Browser:
    """Sends the requests of the page Import and export."""

    def __init__(self, base_url: str, link: str) -> None:
        self.base_url = base_url
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        self.call("link/confirm", code=re.split("[/=#]", link)[-1])

    def send(self, path: str, body: bytes, content_type: str) -> bytes:
        headers = {"Content-Type": content_type, "Origin": self.base_url.rstrip("/")}
        request = urllib.request.Request(self.base_url + path, body, headers)
        with self.opener.open(request, timeout=STEP_MAX_S) as response:
            return response.read()

    def call(self, route: str, **arguments: object) -> dict:
        answer = json.loads(self.send(f"web/{route}", json.dumps(arguments).encode(), "application/json"))
        assert answer["ok"], answer
        return answer

    def upload(self, content: bytes) -> str:
        reserved = self.call("admin/import.upload", bytes=len(content))
        self.send(reserved["url"].lstrip("/"), content, "application/octet-stream")
        return reserved["id"]

    def run_job(self, **arguments: object) -> dict:
        self.call("admin/import.start", **arguments)
        deadline = time.monotonic() + STEP_MAX_S
        while (job := self.call("admin/archives.list")["archives"][0])["state"] in ("queued", "running"):
            assert time.monotonic() < deadline, job
            time.sleep(0.2)
        return job


class Workspace(unittest.TestCase):
    """Gives each test an empty workspace."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = Node("--set", "outbound.private=true", "--set", "actors.api_rate_factor=0")
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.workspace = f"w{next(NUMBERS)}"
        self.node.admin("workspace", "create", self.workspace)
        self.clients = {}

    def admin(self, *words: str) -> str:
        return self.node.admin(*words, "--workspace", self.workspace)

    def pack(self, files: dict) -> pathlib.Path:
        path = self.node.root / f"{next(NUMBERS)}.zip"
        with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
            for name, content in files.items():
                archive.writestr(name, content)
        return path

    def run_import(self, export: pathlib.Path | list, *flags: str) -> dict:
        path = export if isinstance(export, pathlib.Path) else self.pack({"import.jsonl": jsonl(export)})
        return json.loads(self.admin("--json", "import", str(path), *flags))

    def refusal(self, export: pathlib.Path | list, *flags: str) -> str:
        with self.assertRaises(AssertionError) as raised:
            self.run_import(export, *flags)
        self.assertIn("nothing was imported", str(raised.exception))
        return str(raised.exception)

    def client(self, name: str = "ann") -> WebClient:
        if name not in self.clients:
            self.clients[name] = WebClient(self.admin("token", "create", "--user", name), self.node.api_url)
        return self.clients[name]

    def users(self) -> dict:
        return {member["name"]: member for member in self.client().users_list()["members"]}

    def conversations(self, name: str = "ann", types: str = "public_channel,private_channel") -> dict:
        found = self.client(name).conversations_list(types=types)["channels"]
        return {item.get("name", item["id"]): item for item in found}

    def history(self, where: str = "plaza", name: str = "ann") -> list[dict]:
        where = where if where[0].isupper() else self.conversations(name)[where]["id"]
        pages = self.client(name).conversations_history(channel=where, limit=999)
        return [message for page in pages for message in page["messages"]][::-1]

    def texts(self, where: str = "plaza", name: str = "ann") -> list[str]:
        return [message["text"] for message in self.history(where, name)]

    def direct_texts(self, name: str = "ann") -> list[str]:
        found = self.conversations(name, "im,mpim").values()
        return sorted(text for item in found for text in self.texts(item["id"], name))

    def assert_nothing_new(self, summary: dict) -> None:
        added = {kind: count["new"] for kind, count in summary.items() if kind not in ("skipped", "lines read")}
        self.assertEqual(added, dict.fromkeys(added, 0))


class Imports(Workspace):
    def test_everything_arrives_in_any_order_and_once(self) -> None:
        lines = FULL[::-1]
        export = self.pack({"import.jsonl": jsonl(lines), **FILES})
        preview = self.run_import(export, "--dry-run")
        self.assertEqual(json.loads(self.admin("--json", "user", "list"))["users"], [])
        summary = self.run_import(export)
        self.assertEqual(summary, preview)
        added = {kind: count["new"] for kind, count in summary.items() if kind != "skipped"}
        expected = {"users": 7, "conversations": 6, "messages": 11, "reactions": 3, "emoji": 1, "photos": 1}
        self.assertEqual(added, {**expected, "attached files": 2, "lines read": len(lines)})
        self.assertEqual(sum(summary["skipped"].values()), 7, summary["skipped"])
        self.assertEqual(summary["skipped"]['lines: the type "role" is not imported'], 1)
        self.assert_nothing_new(self.run_import(export))
        self.check_users()
        self.check_conversations()
        self.check_messages()

    def check_users(self) -> None:
        users = self.users()
        having = {
            flag: {name for name, member in users.items() if member.get(flag) and name != "slackbot"}
            for flag in ("is_admin", "is_restricted", "is_bot", "deleted")
        }
        self.assertEqual((having["is_admin"], having["is_bot"]), ({"ann"}, {"robot"}))
        self.assertEqual(having["deleted"], {"old", "gone"})
        self.assertEqual(having["is_restricted"] - having["deleted"], {"gil", "new"})
        self.assertEqual((users["bob"]["real_name"], users["bob"]["profile"]["title"]), ("Bob Ray", "Cook"))
        for url in (users["ann"]["profile"]["image_48"], self.client().emoji_list()["emoji"]["bee"]):
            self.assertTrue(self.download(url).startswith(b"\x89PNG"))

    def download(self, url: str) -> bytes:
        self.assertTrue(url.startswith(self.node.base_url), url)
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {self.client().token}"})
        with urllib.request.urlopen(request, timeout=STEP_MAX_S) as response:
            return response.read()

    def check_conversations(self) -> None:
        channels = self.conversations()
        self.assertEqual({name for name, item in channels.items() if item["is_archived"]}, {"2019"})
        self.assertEqual(channels["plaza"]["topic"]["value"], f"See <#{channels['2019']['id']}>")
        self.assertEqual(self.texts("board"), ["salaries"])
        self.assertNotIn("board", self.conversations("bob"))
        self.assertEqual(self.direct_texts(), ["group", "note", "pair"])
        self.assertEqual(self.direct_texts("gil"), ["group"])

    def check_messages(self) -> None:
        plaza = self.conversations()["plaza"]["id"]
        first, joined, robot, _ = self.history()
        mentions = f"<@{self.users()['bob']['id']}>, see <#{self.conversations()['2019']['id']}>"
        self.assertEqual(first["text"], f"*Hi* {mentions} and `@bob &lt;b&gt;`")
        self.assertEqual((first["ts"], first["edited"]["ts"]), ("1700000000.000000", "1700000000.009000"))
        self.assertEqual({item["name"] for item in first["reactions"]}, {"+1", "wave::skin-tone-6"})
        thread = self.client().conversations_replies(channel=plaza, ts=first["ts"])["messages"]
        self.assertEqual([message["text"] for message in thread[1:]], ["at once", "later"])
        self.assertEqual(self.client().pins_list(channel=plaza)["items"][0]["message"]["ts"], first["ts"])
        self.assertEqual([file["name"] for file in first["files"]], ["plan ü.txt", "users.json", "outside"])
        self.assertEqual(self.download(first["files"][0]["url_private"]), b"step one")
        self.assertEqual(joined["subtype"], "channel_join")
        self.assertEqual(robot["attachments"][0]["text"], "*up*")
        self.assertNotIn("secret", json.dumps(robot))

    def test_a_folder_and_a_bare_file_reach_only_their_own_files(self) -> None:
        folder = self.node.root / "unpacked"
        (folder / "data").mkdir(parents=True)
        (folder / "data" / "a.txt").write_text("inside")
        (self.node.root / "private.txt").write_text("outside")
        (folder / "data" / "link.txt").symlink_to(self.node.root / "private.txt")
        paths = ["a.txt", "link.txt", "../../private.txt", str(self.node.root / "private.txt")]
        lines = [*BASE, post("ann", "files", 0, attachments=[{"path": path} for path in paths])]
        (folder / "any name").write_bytes(jsonl(lines).decode().replace("\n", "\r\n").encode("utf-16"))
        summary = self.run_import(folder / "any name")
        self.assertEqual((summary["attached files"]["new"], sum(summary["skipped"].values())), (1, 3))
        self.assert_nothing_new(self.run_import(folder))

    def test_what_the_markup_cannot_show_becomes_a_block(self) -> None:
        rich = ["| a |\n|---|\n| 1 |", "```python\nprint(1)\n```", "これは**重要**です"]
        plain = ["see https://a.example/__init__.py", "[ERROR]: timeout"]
        posts = [post("ann", text, at) for at, text in enumerate(rich + plain)]
        self.run_import([*BASE, *posts, post("ann", "Bob Ray", 9, type="system_add_to_channel")])

        *messages, notice = self.history()
        blocks = [[block["text"] for block in message.get("blocks", [])] for message in messages]
        self.assertEqual(blocks, [[text] for text in rich] + [[], []])
        self.assertEqual(self.texts()[3:5], ["see <https://a.example/__init__.py>", "[ERROR]: timeout"])
        self.assertEqual((notice["subtype"], notice["text"]), ("me_message", "added Bob Ray to the channel"))

    def test_a_channel_has_the_name_that_people_know_and_whole_links_in_its_topic(self) -> None:
        shown = {"it": "IT部門", "q3-launch": "Customer Support", "off-topic": "Off Topic", "fun": "🎉"}
        header = " | ".join(f"[Page](https://wiki.example/{'a' * 60}/{number})" for number in range(5))
        channels = [channel(name, display_name=known, header=header) for name, known in shown.items()]
        self.run_import([*BASE, *channels, post("ann", "ask in ~it", 0)])

        found = self.conversations()
        self.assertEqual(sorted(found), ["customer-support", "fun", "it部門", "off-topic", "plaza"])
        self.assertEqual(self.texts(), [f"ask in <#{found['it部門']['id']}>"])
        self.assertRegex(found["fun"]["topic"]["value"], r"^(<[^<>]+\|Page> \| )+$")

    def test_a_crowded_millisecond_loses_nothing(self) -> None:
        posts = [post("ann", f"m{number}", 0) for number in range(1100)]
        posts += [post("bob", "next", 1, replies=[said("ann", "too early", 0)]), posts[0]]
        summary = self.run_import(BASE + posts)
        self.assertEqual((summary["messages"]["new"], summary["skipped"]), (1102, {"messages: duplicate": 1}))
        self.assertEqual(self.texts(), [f"m{number}" for number in range(1100)] + ["next"])
        self.assertEqual(self.history()[-1]["reply_count"], 1)
        random.Random(1).shuffle(posts)
        self.assertEqual(self.run_import(BASE + posts)["messages"], {"new": 0, "known": 1102})

    def test_a_later_export_finds_the_messages_of_one_millisecond(self) -> None:
        authors = {"deleted": "cy", "typo": "ann", "kept": "ann"}
        first = [user("cy"), *(post(author, text, 0, reactions=liked("ann")) for text, author in authors.items())]
        self.run_import(BASE + first)
        later = [
            *BASE,
            user("cy"),
            post("bob", "same millisecond", 0),
            post("ann", "kept", 0, reactions=liked("ann", "bob"), replies=[said("bob", "reply", 7000)]),
            post("ann", "typo", 0, edit_at=START_MS + 1),
        ]
        summary = self.run_import(later)
        gone = {"deletions: the message is gone at the source, and stays here": 1}
        self.assertEqual((summary["messages"], summary["skipped"]), ({"new": 2, "known": 2}, gone))
        self.assert_nothing_new(self.run_import(later))
        later[-1]["post"]["message"] = "corrected"
        self.assertEqual(self.run_import(later)["edits"]["new"], 1)
        shown = [
            (item["text"], item.get("reply_count", 0), sum(given["count"] for given in item.get("reactions", [])))
            for item in self.history()
        ]
        self.assertEqual(shown, [("deleted", 0, 1), ("corrected", 0, 1), ("kept", 1, 2), ("same millisecond", 0, 0)])

    def test_renames_neither_double_nor_expose_history(self) -> None:
        before = [channel("board", "P"), channel("quiet", "P", header="soon"), user("ann", "board", "quiet")]
        self.run_import([*before, post("ann", "salaries", 0, "board")])
        after = [
            *(channel(name, "P") for name in ("board", "former", "quiet")),
            user("anna", "board", "former", "quiet", email="ann@example.org"),
            user("bob", "board"),
            post("anna", "salaries", 0, "former"),
            post("anna", "welcome", 9000, "board"),
            post("anna", "at last", 9000, "quiet"),
        ]
        summary = self.run_import(after)
        self.assertEqual((summary["users"], summary["skipped"]), ({"new": 1, "known": 1}, {}))
        self.assertEqual([self.texts(name, "bob") for name in self.conversations("bob")], [["welcome"]])
        self.assertEqual(self.texts("quiet"), ["at last"])
        self.assertEqual(summary["messages"], {"new": 2, "known": 1})

    def test_a_known_name_with_another_address_stops_the_import(self) -> None:
        self.run_import(BASE)
        self.assertIn("bob has the address", self.refusal([*BASE[:3], user("bob", email="other@example.org")]))
        moved = [*BASE[:3], user("bob-old", email="bob@example.org"), user("bob", email="other@example.org")]
        self.assertEqual(self.run_import(moved)["users"], {"new": 1, "known": 2})

    def test_a_name_does_not_match_another_kind_of_account(self) -> None:
        self.admin("user", "create", "ann", "--bot")
        self.admin("user", "create", "bob", "--guest")
        self.admin("user", "create", "cy")
        self.assertEqual(self.run_import([*BASE, user("cy")])["users"], {"new": 2, "known": 1})
        self.assertIn("keeps their role", str(self.run_import([*BASE, user("cy", roles="system_guest")])["skipped"]))

    def test_private_channels_with_the_same_first_post_stay_apart(self) -> None:
        def export(name: str, after_ms: int, *members: str) -> list[dict]:
            posts = [post("ann", "Welcome", 0, name), post("ann", f"in {name}", after_ms, name)]
            return [channel(name, "P"), *(user(member, name) for member in members), *posts]

        self.run_import(export("board", 1000, "ann"))
        self.run_import(export("staff", 2000, "ann", "bob"))
        self.assertEqual([self.texts(name, "bob") for name in self.conversations("bob")], [["Welcome", "in staff"]])
        self.assertEqual(self.run_import(export("staff", 2000, "ann"))["departures"]["new"], 1)
        self.assertEqual(self.conversations("bob"), {})

    def test_an_erased_person_does_not_return_with_another_address(self) -> None:
        self.run_import([*BASE, post("bob", "erase this", 0)])
        self.admin("user", "erase", "bob", "--messages", "--confirm", "bob")
        summary = self.run_import([*BASE[:3], user("bob", email="new@example.org"), post("bob", "erase this", 0)])
        self.assertEqual((summary["users"]["new"], summary["messages"]["new"]), (0, 0))

    def test_the_longest_posts_arrive(self) -> None:
        posts = [post("ann", "```\n" + "<&>" * 5400 + "\n```", 0), post("ann", "@bob " * 3200, 1)]
        summary = self.run_import(BASE + posts)
        self.assertEqual((summary["messages"]["new"], summary["skipped"]), (2, {}))

    def test_several_teams_need_a_choice(self) -> None:
        self.assertIn("2 teams: north, south", self.refusal(TEAMS))
        self.assertIn("no team", self.refusal(TEAMS, "--team", "west"))
        self.assertIn("--widen-access", self.refusal(TEAMS, "--merge-teams"))
        self.run_import(TEAMS, "--team", "north")
        users = self.users()
        self.assertTrue(users["sue"]["deleted"] and "sam" not in users)
        self.assertEqual((self.texts(), self.direct_texts()), (["north"], ["across"]))

    def test_merged_teams_keep_their_channels_apart(self) -> None:
        self.run_import(TEAMS, "--merge-teams", "--widen-access")
        self.assertEqual((self.texts(), self.texts("plaza-south")), (["north"], ["south"]))
        self.assert_nothing_new(self.run_import(TEAMS[::-1], "--merge-teams", "--widen-access"))

    def test_a_merge_that_widens_nothing_needs_no_flag(self) -> None:
        lines = [*BASE, channel("board", "P", "south"), post("ann", "hello", 0)]
        self.assertEqual(self.run_import(lines, "--merge-teams")["conversations"]["new"], 2)

    def test_bad_lines_are_counted_and_bad_users_stop_the_import(self) -> None:
        self.assertIn("line 5", self.refusal([*BASE, '{"type":"user","user":{"username":"cu']))
        self.assertIn("no users", self.refusal([channel("plaza"), post("ann", "hello", 0)]))
        self.assertIn("version 2", self.refusal([{"type": "version", "version": 2}]))
        bad = ["[]", "", '{"type":"post"}', '{"type":"post","post":{"us', {"type": "\x1b[2J", "user": "ann"}]
        path = self.pack({"top/import.jsonl": jsonl([*BASE, *bad, post("ann", "cut \ud83d", 0)])})
        command = [binary(), "admin", "--node", self.node.operator, "import", path, "--workspace", self.workspace]
        run = subprocess.run(command, capture_output=True, text=True, timeout=STEP_MAX_S, check=True)
        self.assertIn("lines read: 9", run.stdout)
        self.assertIn("left out: 3 lines: invalid", run.stdout)
        self.assertNotIn("\x1b", run.stdout + run.stderr)
        self.assertEqual(self.texts(), ["cut \ufffd"])

    def test_more_posts_than_one_run_of_the_sort_holds(self) -> None:
        order = random.Random(2).sample(range(150), 150)
        padding = {"message": random.Random(3).randbytes(32_000).hex()}
        self.run_import([*BASE, *(post("ann", str(number), number, props=padding) for number in order)])
        self.assertEqual(self.texts(), [str(number) for number in range(150)])

    def test_an_administrator_chooses_a_team_in_the_browser(self) -> None:
        self.admin("user", "create", "boss")
        self.admin("user", "role", "boss", "owner")
        browser = Browser(self.node.base_url, self.admin("user", "link", "boss"))
        upload = browser.upload(jsonl(TEAMS))
        job = browser.run_job(id=upload, dry_run=True, files=True)
        self.assertEqual((job["state"], job["teams"]), ("failed", ["north", "south"]))
        self.assertIn("such as ann in south", browser.run_job(id=upload, merge_teams=True)["error"])
        for kind in ("new", "known"):
            job = browser.run_job(id=upload, files=True, team="north")
            counts = {count["what"]: count[kind] for count in job["summary"]["counts"]}
            self.assertEqual(counts, {"users": 3, "conversations": 2, "messages": 2})
        self.assertEqual((self.texts(), self.direct_texts()), (["north"], ["across"]))

    def test_an_administrator_imports_no_role_and_changes_no_photo(self) -> None:
        self.admin("user", "create", "boss")
        self.admin("user", "role", "boss", "owner")
        browser = Browser(self.node.base_url, self.admin("user", "link", "boss"))
        lines = [*FULL, user("boss", profile_image="users/ann/profile.png")]
        upload = browser.upload(self.pack({"import.jsonl": jsonl(lines), **FILES}).read_bytes())
        self.assertEqual(browser.run_job(id=upload, files=True)["state"], "done")
        users = self.users()
        self.assertFalse(users["ann"]["is_admin"])
        has_photo = {name for name, member in users.items() if member["profile"].get("is_custom_image")}
        self.assertEqual(has_photo, {"ann"})
        self.check_conversations()
        self.check_messages()

    def test_photos_and_emoji_of_a_slack_export_arrive_once(self) -> None:
        files = {
            "users.json": json.dumps([{"id": "U0ANN", "name": "ann"}]),
            "channels.json": "[]",
            "__avatars/U0ANN/original.png": png(),
            "emojis/bee.png": png(),
            "emojis/broken.png": b"no image",
            "index.json": json.dumps({"honey": "alias:bee", "far": f"{self.node.base_url}far.png"}),
        }
        summary = self.run_import(self.pack(files))
        self.assertEqual((summary["photos"]["new"], summary["emoji"]["new"], len(summary["skipped"])), (1, 2, 2))
        self.assertEqual(self.client().emoji_list()["emoji"]["honey"], "alias:bee")
        self.assertTrue(self.download(self.users()["ann"]["profile"]["image_48"]).startswith(b"\x89PNG"))
        self.admin("emoji", "remove", "bee")
        self.client().users_deletePhoto()
        self.assert_nothing_new(self.run_import(self.pack(files)))

    def test_linked_photos_and_emoji_are_downloaded_on_request(self) -> None:
        self.run_import(self.pack({"import.jsonl": jsonl([*BASE, FULL[-1]]), **FILES}))
        link = self.client().emoji_list()["emoji"]["bee"]
        users = [{"id": "U0CY", "name": "cy", "profile": {"image_original": link}}]
        export = self.pack({"users.json": json.dumps(users), "emoji.json": json.dumps({"wasp": link})})
        self.assertEqual(sum(self.run_import(export)["skipped"].values()), 2)
        summary = self.run_import(export, "--fetch-files")
        self.assertEqual((summary["photos"]["new"], summary["emoji"]["new"], summary["skipped"]), (1, 1, {}))
