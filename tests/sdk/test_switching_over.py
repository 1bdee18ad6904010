"""A company tries Waggle on an early export, and switches over with a later one."""

import json
import os
import unittest

from histories import History
from test_mattermost import BASE, START_MS, Browser, Workspace, channel, direct, jsonl, line, post, said, user

SEEDS = int(os.environ.get("WAGGLE_HISTORIES", "4"))
ALL_KINDS = "public_channel,private_channel,im,mpim"
GONE = "deletions: the message is gone at the source, and stays here"


def guest(name: str, *channels: str) -> dict:
    return user(name, *channels, roles="system_guest")


def bot(name: str) -> dict:
    return line("bot", username=name)


class Readers(Workspace):
    def accounts(self) -> dict:
        return {one["name"]: one for one in json.loads(self.admin("--json", "user", "list"))["users"]}

    def messages(self, name: str) -> list[dict]:
        """Returns every message that a user can read, with the replies."""
        account = self.accounts()[name]
        if account["deactivated"]:
            return []

        found = []
        for conversation in self.client(name).conversations_list(types=ALL_KINDS)["channels"]:
            if account["role"] == "bot" and conversation.get("is_member") is False:
                continue
            for message in self.history(conversation["id"], name):
                found.append(message)
                if message.get("reply_count"):
                    thread = self.client(name).conversations_replies(channel=conversation["id"], ts=message["ts"])
                    found += thread["messages"][1:]
        return found

    def readable(self, name: str) -> list[str]:
        return sorted(message["text"] for message in self.messages(name))


class GeneratedHistories(Readers):
    def by_person(self) -> dict[str, list]:
        """Returns what each person can read. A person's name begins with their number, whatever else changes."""
        accounts = self.accounts()
        person = {account["id"]: name.split("-")[0] for name, account in accounts.items()}
        self.assertEqual(len(set(person.values())), len(person), f"someone has two accounts: {sorted(accounts)}")

        def described(message: dict) -> tuple:
            edited = message.get("edited", {}).get("ts") if message["text"].startswith("edit") else None
            parent = message.get("thread_ts") if message.get("thread_ts") != message["ts"] else None
            return message["ts"], person[message["user"]], message["text"], edited, parent

        shown = {person[one["id"]]: sorted(map(described, self.messages(name))) for name, one in accounts.items()}
        return {name: messages for name, messages in shown.items() if messages}

    def check(self, seed: int, is_mattermost: bool) -> None:
        history = History(seed, has_teams=is_mattermost)
        export = history.mattermost if is_mattermost else history.slack
        flags = ["--team", "north"] if is_mattermost else []

        history.advance(50)
        early = self.pack(export())
        early_posts = [post for one in history.conversations for post in one.living()]
        history.advance(60)
        late = self.pack(export())
        deleted = {post.text for post in early_posts if post.is_deleted}
        deleted_times = {str(post.ms // 1000) for post in early_posts if post.is_deleted}

        self.setUp()
        self.run_import(late, *flags)
        expected = self.by_person()

        self.setUp()
        self.run_import(early, *flags)
        self.open_direct_conversations(history)
        preview = self.run_import(late, *flags, "--dry-run")
        summary = self.run_import(late, *flags)
        self.assertEqual(summary, preview)

        actual = self.by_person()
        kept = {name: [one for one in all if one[0].split(".")[0] not in deleted_times] for name, all in actual.items()}
        self.assertEqual({name: messages for name, messages in kept.items() if messages}, expected, summary)
        lacks_conversation = any("lacks a conversation" in why for why in summary["skipped"])
        if not lacks_conversation:
            self.assertEqual(summary["skipped"].get(GONE, 0), len(deleted), summary)

        # Neither a repetition nor the early export changes anything.
        self.assert_nothing_new(self.run_import(late, *flags))
        self.run_import(early, *flags)
        self.assertEqual(self.by_person(), actual)

    def open_direct_conversations(self, history: History) -> None:
        """The first person opens those conversations with others that the early export does not have."""
        accounts = {name.split("-")[0]: account for name, account in self.accounts().items()}
        for one in history.conversations:
            members = [accounts.get(f"p{member.number}") for member in one.members]
            is_open = all(member and not member["deactivated"] for member in members)
            if one.kind == "direct" and history.people[0] in one.members and is_open:
                self.client("p0").conversations_open(users=[member["id"] for member in members])

    def test_mattermost_early_and_late_equal_late_alone(self) -> None:
        for seed in range(SEEDS):
            with self.subTest(seed=seed):
                self.check(seed, is_mattermost=True)

    def test_slack_early_and_late_equal_late_alone(self) -> None:
        for seed in range(1000, 1000 + SEEDS):
            with self.subTest(seed=seed):
                self.check(seed, is_mattermost=False)


class Cases(Readers):
    def set_address(self, name: str, address: str) -> None:
        self.admin("user", "role", "bob", "owner")
        self.client("bob").users_profile_set(user=self.accounts()[name]["id"], profile={"email": address})

    def test_decisions_made_here_stay(self) -> None:
        channels = [channel("plaza"), channel("board", "P")]
        first = post("ann", "first", 0, "board")
        self.run_import([*channels, user("ann", "board"), user("bob", "board"), user("cy"), user("dee"), first])
        board = self.conversations()["board"]["id"]
        self.client().conversations_invite(channel=board, users=self.accounts()["cy"]["id"])
        self.client().chat_update(channel=board, ts="1700000000.000000", text="edited here")
        self.admin("user", "deactivate", "dee")
        self.admin("user", "reactivate", "dee")

        edited = post("ann", "edited there", 0, "board", edit_at=4_000_000_000_000)
        people = [user("ann", "board"), user("bob"), user("cy"), user("dee", delete_at=START_MS)]
        summary = self.run_import([*channels, *people, edited])

        self.assertEqual((summary["departures"]["new"], "deactivations" in summary), (1, False))
        self.assertEqual([self.readable(name)[:1] for name in ("bob", "dee")], [[], []])
        self.assertIn("edited here", self.readable("cy"))
        for reason in ("edited here too", "stays active here"):
            self.assertIn(reason, str(summary["skipped"]))

    def test_an_account_that_no_import_has_created_stays_active(self) -> None:
        self.admin("user", "create", "bob")
        self.run_import(BASE)
        summary = self.run_import([*BASE[:3], user("bob", delete_at=START_MS)])
        self.assertIn("stays active here", str(summary["skipped"]))
        self.assertFalse(self.accounts()["bob"]["deactivated"])

    def test_a_deactivation_ends_the_tokens(self) -> None:
        self.run_import([*BASE[:3], user("bob", roles="system_admin")])
        bob = self.client("bob")
        self.run_import([*BASE[:3], user("bob", roles="system_admin", delete_at=START_MS)])
        with self.assertRaisesRegex(Exception, "account_inactive"):
            bob.auth_test()
        self.assertIn("user.deactivate", self.admin("audit"))

    def test_the_members_of_a_replaced_channel_stay(self) -> None:
        self.admin("user", "create", "bob")
        self.admin("channel", "create", "plaza")
        self.client("bob").conversations_join(channel=self.conversations("bob")["plaza"]["id"])
        export = [*BASE[:3], user("bob"), post("ann", "hello", 0)]
        self.run_import(export)
        self.assert_nothing_new(self.run_import(export))
        self.assertTrue(self.conversations("bob")["plaza"]["is_member"])

    def test_a_second_team_in_the_workspace_needs_consent_and_deactivates_nobody(self) -> None:
        export = [*BASE, channel("far", team="south"), user("sue", "far", team="south"), post("ann", "hello", 0)]
        self.run_import(export, "--team", "north")
        self.assertIn("--widen-access", self.refusal(export, "--team", "south"))
        for flags in (["south", "--widen-access"], ["north"], ["south"]):
            self.assertNotIn("deactivations", self.run_import(export, "--team", *flags))

    def test_an_account_follows_its_person_to_a_new_address(self) -> None:
        self.run_import([*BASE, post("ann", "hello", 0)])
        later = [*BASE[:2], user("ann", "plaza", email="new@example.org"), BASE[3], post("ann", "hello", 0)]
        self.assertEqual(self.run_import(later)["address changes"]["new"], 1)
        self.assertEqual(self.accounts()["ann"]["email"], "new@example.org")
        self.assert_nothing_new(self.run_import(later))

    def test_a_renamed_person_is_recognised_without_stored_posts(self) -> None:
        def export(silent: str, author: str) -> list[dict]:
            provider = {"auth_service": "gitlab", "auth_data": "4711"}
            return [*BASE, channel("old"), user(silent, **provider), user(author), post(author, "hello", 0, "old")]

        self.run_import(export("cy", "dee"))
        self.admin("channel", "delete", "old", "--confirm", "old")
        self.assertEqual(self.run_import(export("eve", "fay"))["users"], {"new": 0, "known": 4})

    def test_a_renamed_channel_with_an_edited_first_post_is_not_doubled(self) -> None:
        for at, kind in enumerate("OP"):

            def export(name: str, first: str, at: int = at, kind: str = kind) -> list[dict]:
                posts = [post("ann", first, at, name), post("ann", "second", 1000 + at, name)]
                return [channel(name, kind), user("ann", name), *posts]

            self.run_import(export(f"before{at}", "typo"))
            summary = self.run_import(export(f"after{at}", "fixed"))
            self.assertEqual((summary["conversations"]["new"], summary["messages"]["new"]), (0, 0), kind)

    def test_a_guest_gains_no_history_from_a_channel_of_the_same_name(self) -> None:
        def slack(channel_id: str, members: list[str], at_s: int, text: str) -> dict[str, str]:
            people = [{"id": "U0ANN", "name": "ann"}, {"id": "U0GIL", "name": "gil", "is_restricted": True}]
            message = {"type": "message", "user": "U0ANN", "text": text, "ts": f"{at_s + 1}.000100"}
            files = {
                "users.json": people,
                "channels.json": [{"id": channel_id, "name": "deal", "created": at_s, "members": members}],
                "deal/2023-11-14.json": [message],
            }
            return {name: json.dumps(content) for name, content in files.items()}

        self.run_import(self.pack(slack("C0OLD", ["U0ANN"], START_MS // 1000, "margin")))
        self.run_import(self.pack(slack("C0NEW", ["U0ANN", "U0GIL"], START_MS // 1000 + 60, "welcome")))
        self.assertEqual(self.readable("gil"), ["welcome"])

        self.setUp()
        self.run_import([*BASE, guest("gil"), post("ann", "margin", 0)])
        self.run_import([*BASE, guest("gil", "plaza"), post("ann", "welcome", 9000)])
        self.assertEqual(self.readable("gil"), ["welcome"])

        self.setUp()
        self.admin("user", "create", "gil", "--guest")
        self.admin("channel", "create", "plaza")
        self.admin("channel", "join", "--channel", "plaza", "--user", "gil")
        self.run_import([*BASE, post("ann", "margin", 0)])
        self.assertNotIn("margin", self.readable("gil"))

    def test_a_member_whom_an_operator_has_added_stays_and_a_leaver_goes(self) -> None:
        first = post("ann", "first", 0, "board")
        self.run_import([channel("board", "P"), user("ann", "board"), user("bob", "board"), user("cy"), first])
        self.admin("channel", "join", "--channel", "board", "--user", "cy")
        summary = self.run_import([channel("board", "P"), user("ann", "board"), user("bob"), user("cy"), first])
        self.assertEqual((summary["conversations"]["known"], self.readable("bob")), (1, []))
        self.assertIn("first", self.readable("cy"))

    def test_a_second_edit_applies_in_a_channel_that_is_in_use(self) -> None:
        def export(text: str, after_ms: int) -> list[dict]:
            return [*BASE, user("cy"), post("ann", text, 0, edit_at=START_MS + after_ms)]

        self.run_import(export("one", 0))
        self.run_import(export("two", 1000))
        self.admin("channel", "join", "--channel", "plaza", "--user", "cy")
        self.run_import(export("three", 2000))
        self.assertIn("three", self.readable("ann"))

    def test_an_older_export_does_not_open_an_archived_channel(self) -> None:
        early = [*BASE, post("ann", "first", 0)]
        self.run_import([channel("plaza", deleted_at=START_MS), *early[2:], post("ann", "last", 9000)])
        self.run_import(early)
        self.assertTrue(self.conversations()["plaza"]["is_archived"])

    def test_a_deactivated_user_becomes_a_guest_too(self) -> None:
        self.run_import(BASE)
        self.run_import([*BASE[:3], user("bob", roles="system_guest", delete_at=START_MS)])
        self.assertEqual(self.accounts()["bob"]["role"], "guest")

    def test_a_group_of_two_stays_apart_from_their_direct_conversation(self) -> None:
        members = ["U0ANN", "U0BOB"]
        files = {"users.json": [{"id": member, "name": member[2:].lower()} for member in members]}
        for listed, name, at_s in [("dms", "D0PAIR", 1_700_000_009), ("mpims", "G0GROUP", 1_700_000_000)]:
            files[f"{listed}.json"] = [{"id": name, "name": name, "created": at_s, "members": members}]
            files[f"{name}/2023-11-14.json"] = [{"user": "U0ANN", "text": listed, "ts": f"{at_s + 1}.000100"}]
        export = self.pack({name: json.dumps(content) for name, content in files.items()})

        self.assertEqual(self.run_import(export)["conversations"]["new"], 2)
        self.assert_nothing_new(self.run_import(export))
        self.assertEqual(self.readable("bob"), ["dms", "mpims"])

    def test_an_address_that_passes_to_someone_else_stops_the_import(self) -> None:
        def export(name: str, address: str) -> list[dict]:
            posts = [post(name, "hello", 0), direct([name, "bob"], name, "private", 1000)]
            return [channel("plaza"), user("bob", "plaza"), user(name, "plaza", email=address), *posts]

        self.run_import(export("ann", "desk@example.org"))
        later = [*export("ann", "ann@example.org"), user("cy", email="desk@example.org")]
        self.assertIn("someone else's", self.refusal(later))

        self.set_address("ann", "ann@example.org")
        summary = self.run_import(later)
        self.assertEqual(summary["users"], {"new": 1, "known": 2})
        self.assertEqual(summary["address changes"]["new"], 1, "ann's sign-in links still went to the old address")
        self.assert_nothing_new(self.run_import(later))
        self.assertEqual([self.readable(name) for name in ("ann", "cy")], [["hello", "private"], ["hello"]])

    def test_a_bots_name_can_pass_to_another_bot(self) -> None:
        self.run_import([*BASE, bot("deploy"), direct(["ann", "deploy"], "deploy", "one", 0)])
        old, new = (
            direct(["ann", name], name, text, ms) for name, text, ms in [("old", "one", 0), ("deploy", "two", 9)]
        )
        later = [*BASE, bot("old"), bot("deploy"), old, new]

        self.assertEqual(self.run_import(later)["messages"], {"new": 1, "known": 1})
        self.assert_nothing_new(self.run_import(later))
        self.assertEqual([self.readable(name) for name in ("deploy", "deploy-2")], [["one"], ["two"]])

    def test_two_silent_people_who_are_renamed_together_stop_the_import(self) -> None:
        def export(*names: str) -> list[dict]:
            return [*BASE, *map(user, names), direct(["ann", *names], "ann", "to both", 0)]

        self.run_import(export("cy", "dee"))
        self.assertIn("can be the account", self.refusal(export("eve", "fay")))

        # The address alone may have passed to the other one.
        self.set_address("cy", "eve@example.org")
        self.assertIn("can be the account", self.refusal(export("eve", "fay")))

        self.admin("user", "rename", "cy", "--handle", "eve")
        self.assertEqual(self.run_import(export("eve", "fay"))["users"], {"new": 0, "known": 4})

    def test_silent_people_who_swap_their_addresses_stop_the_import(self) -> None:
        def export(first: str, second: str) -> list[dict]:
            people = [user("cy", email=f"{first}@example.org"), user("dee", email=f"{second}@example.org")]
            posts = [direct(["ann", "cy"], "ann", "to cy", 0), direct(["ann", "dee"], "ann", "to dee", 9)]
            return [*BASE, *people, *posts]

        self.run_import(export("cy", "dee"))
        self.assertIn("someone else's", self.refusal(export("dee", "cy")))

    def test_notes_do_not_follow_an_address_without_evidence(self) -> None:
        def export(name: str) -> list[dict]:
            return [*BASE, user(name, email="desk@example.org"), direct([name], name, "a note", 0)]

        self.run_import(export("cy"))
        self.assertIn("only the name or the address of the account cy", self.refusal(export("eve")))
        self.admin("user", "rename", "cy", "--handle", "eve")
        self.assert_nothing_new(self.run_import(export("eve")))

    def test_renamed_people_who_joined_in_one_millisecond_keep_their_accounts(self) -> None:
        def export(prefix: str) -> list[dict]:
            names = [f"{prefix}{number}" for number in range(20)]
            joins = [post(name, "joined", ms, type="system_join_channel") for name in names for ms in range(3)]
            posts = [post(name, f"number{chr(97 + at)}", 1000) for at, name in enumerate(names)]
            secret = direct(["ann", names[-1]], "ann", "secret", 2000)
            return [*BASE, *(user(name, "plaza") for name in names), *joins, *posts, secret]

        self.run_import(export("early"))
        self.assertEqual(self.run_import(export("late"))["users"], {"new": 0, "known": 22})
        accounts = self.accounts()
        for at in range(20):
            self.assertEqual(accounts[f"early{at}"]["email"], f"late{at}@example.org")

    def test_two_renamed_people_with_one_stored_message_stop_the_import(self) -> None:
        def export(*names: str) -> list[dict]:
            return [*BASE, *(user(name, "plaza") for name in names), *(post(name, "yes", 0) for name in names)]

        self.run_import(export("cy", "dee"))
        plaza = self.client("cy").conversations_list()["channels"]
        plaza = next(one["id"] for one in plaza if one["name"] == "plaza")
        own = next(one for one in self.history(plaza, "cy") if one["user"] == self.accounts()["cy"]["id"])
        self.client("cy").chat_delete(channel=plaza, ts=own["ts"])

        self.assertIn("eve or fay can be the account dee", self.refusal(export("eve", "fay")))
        self.set_address("cy", "eve@example.org")
        self.set_address("dee", "fay@example.org")
        self.assertEqual(self.run_import(export("eve", "fay"))["users"], {"new": 0, "known": 4})

    def test_what_has_vanished_is_reported_and_stays(self) -> None:
        thread = post("ann", "root", 0, replies=[said("bob", "reply", 1000)])
        self.run_import([*BASE, user("cy"), channel("old"), thread, post("ann", "far", 0, "old")])
        summary = self.run_import([*BASE, post("ann", "root", 0), post("ann", "later", 9000)])

        self.assertEqual(sorted(summary["skipped"].values()), [1, 1, 1])
        for reason in (GONE, "lacks a conversation", "lacks a user"):
            self.assertIn(reason, str(summary["skipped"]))
        self.assertEqual(self.readable("cy"), ["far", "later", "reply", "root"])

    def test_a_conversation_in_use_here_gets_its_history_beside_it(self) -> None:
        self.run_import([*BASE, user("cy")])
        self.client().chat_postMessage(channel=self.accounts()["bob"]["id"], text="a test")
        self.client().chat_postMessage(channel=self.accounts()["ann"]["id"], text="a note")
        export = [*BASE, user("cy"), direct(["ann", "bob"], "bob", "history", 0), direct(["ann"], "ann", "old note", 0)]

        self.run_import(export)
        self.assert_nothing_new(self.run_import(export))
        self.assertEqual([self.readable(name) for name in ("bob", "cy")], [["a test", "history"], []])
        self.assertEqual(self.readable("ann"), ["a note", "a test", "history", "old note"])

    def test_an_administrator_changes_nothing_and_exposes_nothing(self) -> None:
        self.admin("user", "create", "boss")
        self.admin("user", "role", "boss", "owner")
        browser = Browser(self.node.base_url, self.admin("user", "link", "boss"))
        kept = [channel("plaza"), channel("client"), user("ann", "plaza", "client")]
        self.run_import([*kept, user("bob"), guest("gil", "client"), post("ann", "typo", 0)])

        posts = [post("ann", "fixed", 0, edit_at=START_MS + 9), post("ann", "margin", 9000, "client")]
        later = [*kept, user("bob", delete_at=START_MS), guest("gil"), *posts]
        job = browser.run_job(id=browser.upload(jsonl(later)))

        self.assertEqual(job["state"], "done")
        for reason in ("does not list", "stays active here", "applies them"):
            self.assertIn(reason, str(job["summary"]))
        self.assertEqual([self.readable(name) for name in ("bob", "gil")], [["typo"], []])


if __name__ == "__main__":
    unittest.main()
