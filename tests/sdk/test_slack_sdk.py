"""Slack's own SDK, unmodified but for its base URL, against a real node: the Web API, and bots on RTM."""

import os
import pathlib
import queue
import subprocess
import sys
import threading
import time
import unittest
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor, as_completed

from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from slack_sdk.http_retry.builtin_handlers import ConnectionErrorRetryHandler, ServerErrorRetryHandler
from slack_sdk.rtm_v2 import RTMClient
from slack_sdk.webhook import WebhookClient

from node import STEP_MAX_S, Node, first_line
from test_day import patient


class Listener:
    """An RTM client in a thread that puts what it hears into a queue."""

    def __init__(self, node, token):
        self.heard = queue.Queue()
        connected = threading.Event()
        self.client = RTMClient(token=token, base_url=node.api_url, ping_interval=1)
        # Not `client.on`: for a person's token the SDK's own filter (no bot_id equals no bot_id) drops everything.
        self.client.message_listeners.append(lambda client, event: event.get("type") == "hello" and connected.set())
        self.client.message_listeners.append(lambda client, event: self.heard.put(event))
        self.client.connect()
        if not connected.wait(STEP_MAX_S):
            raise AssertionError("RTM said no hello")

    def until(self, fits, what):
        deadline = time.monotonic() + STEP_MAX_S
        while True:
            try:
                event = self.heard.get(timeout=max(0, deadline - time.monotonic()))
            except queue.Empty:
                raise AssertionError(f"hung for {STEP_MAX_S} s: {what}") from None
            if fits(event):
                return event

    def close(self):
        self.client.close()


class SlackSdk(unittest.TestCase):
    start = Node

    def setUp(self):
        self.node = self.start()
        self.addCleanup(self.node.close)
        self.ann, ann_token = self.node.user("ann")
        self.bot, self.bot_token = self.node.user("helper", "--bot")
        self.ann_web = WebClient(token=ann_token, base_url=self.node.api_url)
        self.bot_web = WebClient(token=self.bot_token, base_url=self.node.api_url)
        self.ann_token = ann_token
        self.general = next(
            channel["id"]
            for page in self.bot_web.conversations_list(limit=1)
            for channel in page["channels"]
            if channel["name"] == "general"
        )
        self.ann_web.conversations_join(channel=self.general)

    def refused(self, call, **args):
        with self.assertRaises(SlackApiError) as caught:
            call(**args)
        return caught.exception.response["error"]

    def listen(self, token):
        listener = Listener(self.node, token)
        self.addCleanup(listener.close)
        return listener

    def test_a_photo_is_uploaded_cropped_and_served_without_a_token(self):
        png = bytes.fromhex(
            "89504e470d0a1a0a0000000d49484452000000080000000408020000003cafe9a7000000114944415478da6350"
            "6870c08a18a827010074af1c01cf8491400000000049454e44ae426082"
        )
        url = self.ann_web.users_setPhoto(image=png, crop_w=2, crop_x=1, crop_y=1)["profile"]["image_192"]
        self.assertEqual(self.bot_web.users_info(user=self.ann)["user"]["profile"]["image_192"], url)
        with urllib.request.urlopen(url) as photo:
            self.assertEqual(photo.read()[16:24], bytes([0, 0, 0, 2, 0, 0, 0, 2]), "the width and height")

    def test_the_stream_helper_writes_one_message(self):
        self.bot_web.conversations_join(channel=self.general)
        asked = self.ann_web.chat_postMessage(channel=self.general, text="count")["ts"]
        stream = self.bot_web.chat_stream(channel=self.general, thread_ts=asked, buffer_size=1)
        for piece in ("**one", " ", "two**"):
            stream.append(markdown_text=piece)
        self.assertEqual(stream.stop()["message"]["text"], "*one two*")

    def test_a_bot_lives_in_a_channel_a_thread_and_a_direct_conversation(self):
        self.bot_web.conversations_join(channel=self.general)
        here = pathlib.Path(__file__).parent
        environment = {"SLACK_API_URL": self.node.api_url, "SLACK_BOT_TOKEN": self.bot_token}
        bot = subprocess.Popen(
            [sys.executable, str(here / "bot.py")], env={**os.environ, **environment}, stdout=subprocess.PIPE
        )
        self.addCleanup(bot.stdout.close)
        self.addCleanup(bot.wait, STEP_MAX_S)
        self.addCleanup(bot.kill)
        self.assertEqual(first_line(bot, "the bot connecting").strip(), b"connected")
        ears = self.listen(self.ann_token)
        direct = self.ann_web.conversations_open(users=[self.bot])["channel"]["id"]
        for channel in (self.general, direct):
            ping = self.ann_web.chat_postMessage(channel=channel, text="ping")
            pong = ears.until(lambda event: event.get("thread_ts") == ping["ts"] and "text" in event, "a pong")
            self.assertEqual(pong["text"], f"pong <@{self.ann}>")
            self.assertEqual(pong["user"], self.bot)
            self.assertTrue(pong["bot_id"].startswith("B"))
            thread = self.ann_web.conversations_replies(channel=channel, ts=ping["ts"])["messages"]
            self.assertEqual([message["text"] for message in thread], ["ping", f"pong <@{self.ann}>"])
            self.assertEqual((thread[0]["reply_count"], thread[0]["latest_reply"]), (1, pong["ts"]))

    def test_messages_are_posted_changed_reacted_to_and_deleted(self):
        self.bot_web.conversations_join(channel=self.general)
        ears = self.listen(self.ann_token)
        blocks = [{"type": "section", "block_id": "b", "text": {"type": "mrkdwn", "text": "*hi*"}}]
        posted = self.bot_web.chat_postMessage(channel=self.general, text="hi", blocks=blocks)
        self.assertEqual(posted["message"]["blocks"], blocks)
        heard = ears.until(lambda event: event.get("ts") == posted["ts"], "the message")
        self.assertEqual((heard["text"], heard["blocks"]), ("hi", blocks))
        self.bot_web.chat_update(channel=self.general, ts=posted["ts"], text="ho", blocks=[])
        changed = ears.until(lambda event: event.get("subtype") == "message_changed", "the change")
        self.assertEqual((changed["message"]["text"], changed["previous_message"]["text"]), ("ho", "hi"))
        self.ann_web.reactions_add(channel=self.general, timestamp=posted["ts"], name="wave")
        reacted = ears.until(lambda event: event.get("type") == "reaction_added", "the reaction")
        self.assertEqual((reacted["reaction"], reacted["item_user"]), ("wave", self.bot))
        message = self.ann_web.conversations_history(channel=self.general, limit=1)["messages"][0]
        self.assertEqual(message["reactions"], [{"name": "wave", "users": [self.ann], "count": 1}])
        self.assertEqual(message["edited"]["user"], self.bot)
        self.bot_web.chat_delete(channel=self.general, ts=posted["ts"])
        deleted = ears.until(lambda event: event.get("subtype") == "message_deleted", "the deletion")
        self.assertEqual(deleted["deleted_ts"], posted["ts"])
        texts = [message["text"] for message in self.ann_web.conversations_history(channel=self.general)["messages"]]
        self.assertNotIn("ho", texts)

    def test_a_retry_under_the_same_client_msg_id_is_one_message(self):
        args = {"channel": self.general, "text": "once", "client_msg_id": str(uuid.uuid4())}
        first = self.ann_web.api_call("chat.postMessage", json=args)
        again = self.ann_web.api_call("chat.postMessage", json=args)
        self.assertEqual(first["ts"], again["ts"])

    def test_pages_of_the_sdk_are_the_whole(self):
        sent = [self.ann_web.chat_postMessage(channel=self.general, text=f"m{n}")["ts"] for n in range(7)]
        pages = self.ann_web.conversations_history(channel=self.general, limit=2, oldest=sent[0], latest="now")
        found = [message["ts"] for page in pages for message in page["messages"]]
        self.assertEqual(found, sent[:0:-1])
        users = {user["id"] for page in self.ann_web.users_list(limit=1) for user in page["members"]}
        self.assertTrue({self.ann, self.bot} <= users and len(users) == 3, users)
        channels = {c["name"] for page in self.ann_web.conversations_list(limit=1) for c in page["channels"]}
        self.assertEqual(channels, {"general", "random"})

    def test_what_is_kept_beside_messages_is_found_again(self):
        web, channel = self.ann_web, self.general
        posted = web.chat_postMessage(channel=channel, text="the plan is green tea")["ts"]
        web.pins_add(channel=channel, timestamp=posted)
        pins = web.pins_list(channel=channel)["items"]
        self.assertEqual([pin["message"]["text"] for pin in pins], ["the plan is green tea"])
        self.assertEqual(self.refused(web.pins_add, channel=channel, timestamp=posted), "already_pinned")
        web.stars_add(channel=channel, timestamp=posted)
        self.assertEqual(web.stars_list()["items"][0]["message"]["ts"], posted)
        bookmark = web.bookmarks_add(channel_id=channel, title="menu", type="link", link="https://example.org/")
        listed = web.bookmarks_list(channel_id=channel)["bookmarks"]
        self.assertEqual([item["id"] for item in listed], [bookmark["bookmark"]["id"]])
        group = web.usergroups_create(name="Tea people", handle="tea")["usergroup"]["id"]
        web.usergroups_users_update(usergroup=group, users=[self.ann, self.bot])
        self.assertEqual(web.usergroups_users_list(usergroup=group)["users"], [self.ann, self.bot])
        web.dnd_setSnooze(num_minutes=5)
        self.assertTrue(self.bot_web.dnd_info(user=self.ann)["dnd_enabled"])
        found = web.search_messages(query='"green tea" in:#general')["messages"]["matches"]
        self.assertEqual([match["ts"] for match in found], [posted])

    def test_files_go_up_into_a_channel_and_a_thread_and_come_down_as_they_were(self):
        parent = self.ann_web.chat_postMessage(channel=self.general, text="which one?")["ts"]
        ears = self.listen(self.ann_token)
        for size, place in ((3_000_001, {}), (100_000, {"thread_ts": parent})):
            whole = os.urandom(size)
            done = self.ann_web.files_upload_v2(
                file=whole, filename="tea.bin", title="Tea", channel=self.general, initial_comment="this one", **place
            )
            heard = ears.until(lambda event: event.get("subtype") == "file_share", "the file")
            self.assertEqual((heard["text"], heard.get("thread_ts")), ("this one", place.get("thread_ts")))
            self.assertEqual([file["id"] for file in heard["files"]], [done["file"]["id"]])
            for url in (heard["files"][0]["url_private"], done["file"]["url_private_download"]):
                request = urllib.request.Request(url, headers={"Authorization": f"Bearer {self.ann_token}"})
                with urllib.request.urlopen(request, timeout=STEP_MAX_S) as answer:
                    self.assertTrue(answer.read() == whole, f"{size} bytes as they were")
        replies = self.ann_web.conversations_replies(channel=self.general, ts=parent)["messages"]
        self.assertEqual([message.get("files", [{}])[0].get("title") for message in replies], [None, "Tea"])
        snippet = self.ann_web.files_upload_v2(content="print(1)", filename="one.py", snippet_type="python")
        info = self.ann_web.files_info(file=snippet["file"]["id"])
        self.assertEqual((info["content"], info["file"]["filetype"]), ("print(1)", "python"))
        self.assertEqual(len(self.ann_web.files_list(count=2)["files"]), 2)
        self.ann_web.files_delete(file=snippet["file"]["id"])
        self.assertEqual(self.refused(self.ann_web.files_info, file=snippet["file"]["id"]), "file_not_found")

    def test_a_channel_is_made_described_and_closed(self):
        channel = self.bot_web.conversations_create(name="tea-time")["channel"]["id"]
        self.bot_web.conversations_invite(channel=channel, users=[self.ann])
        self.bot_web.conversations_setTopic(channel=channel, topic="which one?")
        self.bot_web.conversations_rename(channel=channel, name="coffee-time")
        info = self.ann_web.conversations_info(channel=channel)["channel"]
        self.assertEqual(info["topic"]["value"], "which one?")
        ears = self.listen(self.ann_token)
        self.bot_web.chat_postEphemeral(channel=channel, user=self.ann, text="only you")
        self.assertTrue(ears.until(lambda event: event.get("text") == "only you", "the aside")["is_ephemeral"])
        self.bot_web.conversations_kick(channel=channel, user=self.ann)
        self.bot_web.conversations_archive(channel=channel)
        self.assertEqual(self.refused(self.bot_web.chat_postMessage, channel=channel, text="x"), "is_archived")

    def test_a_webhook_posts_into_its_channel_and_opens_nothing_else(self):
        where = ["--workspace", "demo", "--channel", "general", "--user", self.bot]
        url = self.node.admin("webhook", "create", *where)
        hook = WebhookClient(url)
        attachments = [{"title": "disk full", "color": "danger", "fallback": "disk full"}]
        answer = hook.send_dict({"text": "", "channel": "#random", "username": "alerts", "attachments": attachments})
        self.assertEqual((answer.status_code, answer.body), (200, "ok"))
        self.assertEqual(hook.send(text="again").body, "ok")
        messages = self.ann_web.conversations_history(channel=self.general, limit=2)["messages"]
        self.assertEqual([message["text"] for message in messages], ["again", ""])
        self.assertEqual((messages[1]["username"], messages[1]["attachments"]), ("alerts", attachments))
        self.assertEqual((hook.send(text="").status_code, hook.send(text="").body), (400, "no_text"))
        stranger = WebhookClient(url[:-4] + "0000").send(text="x")
        self.assertEqual((stranger.status_code, stranger.body), (403, "invalid_token"))
        secret = WebClient(token=url.rsplit("/", 1)[1], base_url=self.node.api_url)
        self.assertEqual(self.refused(secret.chat_postMessage, channel=self.general, text="x"), "missing_scope")

    def test_what_a_webhook_is_answered_is_there_though_the_server_is_killed(self):
        where = ["--workspace", "demo", "--channel", "general", "--user", self.bot]
        retries = patient(ConnectionErrorRetryHandler, ServerErrorRetryHandler)
        hook = WebhookClient(self.node.admin("webhook", "create", *where), retry_handlers=retries)
        texts = {f"disk {n} is full" for n in range(60)}
        with ThreadPoolExecutor(4) as pool:
            posts = [pool.submit(hook.send, text=text) for text in texts]
            next(as_completed(posts, STEP_MAX_S))
            self.node.kill()
            self.node.start()
            self.assertEqual({post.result(STEP_MAX_S).body for post in posts}, {"ok"})
        # One whose answer was lost is there twice: a webhook takes no key.
        history = self.ann_web.conversations_history(channel=self.general, limit=200)
        self.assertLessEqual(texts, {message["text"] for message in history["messages"]})

    def test_who_is_who(self):
        identity = self.bot_web.auth_test()
        self.assertEqual((identity["user_id"], identity["url"]), (self.bot, self.node.base_url))
        self.assertTrue(identity["bot_id"])
        self.assertNotIn("bot_id", self.ann_web.auth_test().data)
        self.assertEqual(self.bot_web.users_info(user=self.ann)["user"]["name"], "ann")
        info = self.bot_web.conversations_info(channel=self.general, include_num_members=True)["channel"]
        self.assertEqual((info["name"], info["is_general"], info["num_members"]), ("general", True, 2))
        self.assertEqual(self.bot_web.team_info()["team"]["name"], "demo")

    def test_refusals_are_slacks_own(self):
        nobody = WebClient(token="xoxb-nobody", base_url=self.node.api_url)
        self.assertEqual(self.refused(nobody.auth_test), "invalid_auth")
        here = {"channel": self.general, "text": "x"}
        self.assertEqual(self.refused(self.bot_web.chat_postMessage, **here), "not_in_channel")
        there = {"channel": "C0000000000", "text": "x"}
        self.assertEqual(self.refused(self.bot_web.chat_postMessage, **there), "channel_not_found")
        self.assertEqual(self.refused(self.ann_web.chat_postMessage, channel=self.general, text="", blocks=[]), "no_text")
        self.assertEqual(self.refused(self.ann_web.api_call, api_method="no.such"), "unknown_method")
        token = self.node.admin(
            "token", "create", "--workspace", "demo", "--user", self.bot, "--scope", "channels:read"
        )
        modest = WebClient(token=token, base_url=self.node.api_url)
        self.assertEqual(self.refused(modest.chat_postMessage, **here), "missing_scope")
        self.node.admin("token", "revoke", token)
        self.assertEqual(self.refused(modest.auth_test), "token_revoked")

    def test_nothing_that_was_acknowledged_is_lost_and_clients_come_back_after_a_kill(self):
        ears = self.listen(self.ann_token)
        sent = [self.ann_web.chat_postMessage(channel=self.general, text=f"m{n}")["ts"] for n in range(20)]
        self.node.kill()
        self.node.start()
        found = [m["ts"] for m in self.ann_web.conversations_history(channel=self.general, oldest=sent[0])["messages"]]
        self.assertEqual(found, sent[:0:-1])
        for hello in ("first", "second"):
            ears.until(lambda event: event.get("type") == "hello", f"the client's {hello} hello")
        after = self.ann_web.chat_postMessage(channel=self.general, text="again")
        heard = ears.until(lambda event: event.get("text") == "again", "a message after the restart")
        self.assertEqual(heard["ts"], after["ts"])
        self.assertGreater(after["ts"], sent[-1])


if __name__ == "__main__":
    unittest.main()
