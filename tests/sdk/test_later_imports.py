"""A later archive after retention, erasures and deletions, and what is unread after an import."""

import json
import time
import unittest
import zipfile

from node import Node
from slack_sdk import WebClient
from test_apps import until

DEE, EVE, OLD = "U0DEE00001", "U0EVE00001", "C0OLD00001"
DAY_S = 86400
NOW_S = int(time.time())


def message(age_s: int, text: str, user: str = DEE, **more: object) -> dict:
    return {"type": "message", "user": user, "text": text, "ts": f"{NOW_S - age_s}.000100", **more}


def with_file(age_s: int, user: str = DEE) -> dict:
    return message(age_s, "see the file", user, files=[{"id": "F0OLD00001", "name": "salaries.txt", "size": 6}])


class LaterImports(unittest.TestCase):
    def setUp(self) -> None:
        self.node = Node("--set", "actors.retention_interval_ms=200", "--set", "actors.api_rate_factor=0")
        self.addCleanup(self.node.close)

    def admin(self, *words: str) -> str:
        return self.node.admin(*words, "--workspace", "demo")

    def load(self, messages: list[dict], *options: str) -> str:
        channel = {"id": OLD, "name": "old", "created": 1600000000, "members": [DEE, EVE]}
        channel["topic"] = {"value": "by dee", "creator": DEE, "last_set": 1600000001}
        path = self.node.root / "archive.zip"
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("users.json", json.dumps([{"id": DEE, "name": "dee"}, {"id": EVE, "name": "eve"}]))
            archive.writestr("channels.json", json.dumps([channel]))
            archive.writestr("old/2024-01-01.json", json.dumps(messages))
            archive.writestr("__uploads/F0OLD00001/salaries.txt", "secret")
        return self.admin("import", str(path), *options)

    def web(self, user: str = "eve") -> WebClient:
        return WebClient(self.admin("token", "create", "--user", user), base_url=self.node.api_url)

    def texts(self, web: WebClient) -> list[str]:
        return [one["text"] for one in reversed(web.conversations_history(channel=OLD)["messages"])]

    def badge(self, web: WebClient) -> tuple[int, int]:
        (counts,) = web.api_call("conversations.counts", data={"channels": OLD})["channels"]
        return counts["unread_count"], counts["mention_count"]

    def test_retention_leaves_an_unused_channel_open_to_the_last_archive(self) -> None:
        parent = message(91 * DAY_S, "parent")
        first = [parent, message(90 * DAY_S, "reply", thread_ts=parent["ts"]), with_file(89 * DAY_S)]
        first.append(message(7200, "recent"))
        self.load(first, "--fetch-files")
        eve = self.web()
        self.admin("workspace", "retention", "30d")
        until(lambda: self.texts(eve) == ["recent"], "the old messages to expire")
        self.load([*first, message(3600, "newest")], "--fetch-files")
        self.assertEqual(self.texts(eve), ["recent", "newest"])

    def test_an_erasure_leaves_it_open_too_and_is_not_undone(self) -> None:
        first = [with_file(9000), message(8000, "by dee"), message(7200, "by eve", EVE)]
        self.load(first, "--fetch-files")
        eve = self.web()
        self.admin("user", "erase", "dee", "--messages", "--files", "--confirm", "dee")
        until(lambda: not eve.conversations_info(channel=OLD)["channel"]["topic"]["value"], "the erasure")
        self.load([*first, message(3700, "more by dee"), message(3600, "newest", EVE)], "--fetch-files")
        self.assertEqual(self.texts(eve), ["by eve", "newest"])
        shared = message(60, "dee's file", EVE, files=[{"id": "F0NEW00001", "name": "private.txt", "user": DEE}])
        self.load([*first, shared])
        self.assertEqual(self.texts(eve)[-1], "dee's file")
        self.assertNotIn("private.txt", json.dumps(eve.conversations_history(channel=OLD).data))
        self.assertEqual(eve.conversations_members(channel=OLD)["members"], [EVE])
        self.assertEqual(eve.conversations_info(channel=OLD)["channel"]["topic"]["value"], "")

    def test_a_deleted_file_stays_deleted(self) -> None:
        self.load([with_file(9000)], "--fetch-files")
        eve = self.web()
        (file,) = eve.files_list()["files"]
        self.admin("file", "delete", file["id"])
        self.load([with_file(9000), with_file(3600, EVE)], "--fetch-files")
        history = eve.conversations_history(channel=OLD)["messages"]
        self.assertEqual((len(history), eve.files_list()["files"]), (2, []))
        self.assertNotIn("salaries", json.dumps(history))

    def test_a_deleted_post_leaves_no_badge_above_pages_of_history(self) -> None:
        self.load([message(9000 - number, "<!channel> old news") for number in range(250)])
        dee, eve = self.web("dee"), self.web()
        posted = dee.chat_postMessage(channel=OLD, text="<!channel> oops")["ts"]
        self.assertEqual(self.badge(eve), (1, 1))
        dee.chat_delete(channel=OLD, ts=posted)
        self.assertEqual(self.badge(eve), (0, 0))

    def test_imported_replies_are_not_unread_when_their_thread_goes_on(self) -> None:
        root = message(3600, "question", EVE)
        self.load([root, *(message(3000 - number, "old", thread_ts=root["ts"]) for number in range(5))])
        dee, eve = self.web("dee"), self.web()
        dee.chat_postMessage(channel=OLD, text="new", thread_ts=root["ts"])

        def unread() -> list[int]:
            return [thread["unread_count"] for thread in eve.api_call("subscriptions.thread.list")["threads"]]

        until(unread, "the thread to be listed")
        self.assertEqual(unread(), [1])

    def test_an_imported_message_reads_nothing_for_its_author(self) -> None:
        first = [message(9000, "hello")]
        self.load(first)
        dee, eve = self.web("dee"), self.web()
        posted = dee.chat_postMessage(channel=OLD, text=f"<@{EVE}> urgent")["ts"]
        until(lambda: self.badge(eve) == (1, 1), "the mention")
        seconds, microseconds = divmod(int(posted.replace(".", "")) + 1, 10**6)
        self.load([*first, {**message(0, "written elsewhere", EVE), "ts": f"{seconds}.{microseconds:06}"}])
        self.assertEqual((len(self.texts(eve)), self.badge(eve)), (3, (1, 1)))


if __name__ == "__main__":
    unittest.main()
