"""Causes every event that the reference lists as sent, and decodes each with slack-go, whose types are strict.

`tests/run nightly slack-go` builds the app in tests/sdk/go, and passes its path as $SLACK_GO_APP."""

import hmac
import json
import os
import pathlib
import queue
import re
import subprocess
import threading
import time
import unittest
import urllib.request
from typing import Any

from node import STEP_MAX_S, Node, end, first_line

REFERENCE = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/app-manifest.md"
KINDS = ("channels", "groups", "im", "mpim")
WRITE_SCOPES = [f"{name}:write" for name in ("chat", "dnd", "files", "im", "links", "pins", "reactions", "stars")]
# Each has fields of its own, so it must be seen like a type.
SUBTYPES = {"message_changed", "message_deleted", "file_share", "thread_broadcast", "me_message", "bot_message"}
SUBTYPES |= {"channel_join", "channel_name", "channel_topic", "channel_purpose", "pinned_item", "add", "remove"}
LAST_EVENTS = {"app_uninstalled", "tokens_revoked"}
LINK = "https://wiki.example/plan"
BLOCKS = [{"type": "section", "text": {"type": "mrkdwn", "text": "*Plan*"}}]


def sent_events() -> tuple[set[str], set[str]]:
    """The events that Waggle sends, and their scopes. A Rust test compares the page with the server's tables."""
    table = REFERENCE.read_text().split("## Events that are sent")[1].split("\n## ")[0]
    names = set(re.findall(r"`(.+?)`", table))
    scopes = {name for name in names if ":" in name}
    return names - scopes, {scope.replace("KIND", kind) for scope in scopes for kind in KINDS}


class SlackGo(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.node = Node("--set", "outbound.private=true")
        self.addCleanup(self.node.close)
        app = subprocess.Popen([os.environ["SLACK_GO_APP"]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(end, app)
        self.url = first_line(app, "the app's URL").strip()
        self.ann_id, self.ann = self.node.user("ann")
        printed = self.admin("app", "create", "--manifest", self.manifest("assistant_view"))
        self.environment = dict(line.split("=", 1) for line in printed.splitlines())
        with app.stdin:
            print(self.environment["SLACK_SIGNING_SECRET"], file=app.stdin)
        self.bot = self.environment["SLACK_BOT_TOKEN"]
        self.bot_id = self.call(self.bot, "auth.test")["user_id"]
        self.lines, self.seen, self.refused = queue.Queue(), set(), []
        threading.Thread(target=lambda: [self.lines.put(line) for line in app.stdout], daemon=True).start()

    def manifest(self, view: str) -> str:
        events, scopes = sent_events()
        subscriptions = {"request_url": self.url, "bot_events": sorted(events)}
        subscriptions["metadata_subscriptions"] = [{"app_id": "*", "event_type": "order"}]
        scopes |= {*WRITE_SCOPES, "chat:write.customize"}
        manifest = {
            "display_information": {"name": "wren"},
            "features": {"unfurl_domains": ["wiki.example"], view: {}},
            "oauth_config": {"scopes": {"bot": sorted(scopes)}, "redirect_urls": [self.url]},
            "settings": {"event_subscriptions": subscriptions},
        }
        path = self.node.root / "manifest.json"
        path.write_text(json.dumps(manifest))
        return str(path)

    def admin(self, *words: str) -> str:
        return self.node.admin(*words, "--workspace", "demo")

    def call(self, token: str, method: str, **args: Any) -> dict[str, Any]:
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json; charset=utf-8"}
        request = urllib.request.Request(self.node.api_url + method, json.dumps(args).encode(), headers)
        with urllib.request.urlopen(request, timeout=STEP_MAX_S) as response:
            body = json.load(response)
        self.assertTrue(body["ok"], f"{method}: {body}")
        return body

    def expect(self, *wanted: str) -> None:
        """Waits until events with these types, subtypes or timestamps have arrived."""
        while missing := set(wanted) - self.seen:
            try:
                report = json.loads(self.lines.get(timeout=STEP_MAX_S))
            except queue.Empty:
                self.fail(f"never received: {sorted(missing)}; refused so far: {self.refused}")
            self.seen |= {report["event"].get(field) for field in ("type", "subtype", "ts")}
            if report["error"]:
                self.refused.append(report)

    def post(self, token: str, channel: str, **parts: Any) -> str:
        """Waits for the event too, because a later edit erases a post that the app has not received."""
        ts = self.call(token, "chat.postMessage", channel=channel, **parts)["ts"]
        self.expect(ts)
        return ts

    def cause_message_events(self, channel: str) -> None:
        ts = self.post(self.ann, channel, text=f"<@{self.bot_id}> {LINK}")
        self.call(self.bot, "chat.unfurl", channel=channel, ts=ts, unfurls={LINK: {"blocks": BLOCKS}})
        reply = self.post(self.ann, channel, text="a reply", thread_ts=ts, reply_broadcast=True)
        self.call(self.ann, "chat.update", channel=channel, ts=reply, text=f"<@{self.bot_id}>")
        self.call(self.ann, "chat.meMessage", channel=channel, text="waves")
        self.call(self.ann, "chat.postEphemeral", channel=channel, user=self.bot_id, text="only for you")
        for family in ("pins", "reactions", "stars"):
            for action in ("add", "remove"):
                self.call(self.bot, f"{family}.{action}", channel=channel, timestamp=ts, name="tea")
        stream = self.call(self.bot, "chat.startStream", channel=channel, thread_ts=ts, markdown_text="It is")["ts"]
        task = {"type": "task_update", "id": "1", "title": "Count", "status": "complete", "details": "Twice"}
        self.call(self.bot, "chat.stopStream", channel=channel, ts=stream, chunks=[task])
        first, second = ({"event_type": "order", "event_payload": {"step": step}} for step in (1, 2))
        parts = {"blocks": BLOCKS, "attachments": [{"text": "Due"}], "username": "Shop", "icon_emoji": ":tea:"}
        order = self.post(self.bot, channel, metadata=first, **parts)
        self.call(self.bot, "chat.update", channel=channel, ts=order, text="paid", metadata=second)
        self.call(self.bot, "chat.delete", channel=channel, ts=order)
        self.call(self.ann, "chat.delete", channel=channel, ts=ts)

    def cause_file_events(self, channel: str) -> None:
        upload = {"content": "menu", "filename": "menu.txt", "channels": channel}
        file = self.call(self.bot, "files.upload", **upload)["file"]["id"]
        for method in ("sharedPublicURL", "revokePublicURL", "delete"):
            self.call(self.bot, f"files.{method}", file=file)
        self.call(self.ann, "files.upload", initial_comment=f"<@{self.bot_id}>", **upload)
        newest = self.call(self.ann, "conversations.history", channel=channel)["messages"][0]
        self.call(self.ann, "chat.delete", channel=channel, ts=newest["ts"])

    def cause_channel_events(self, name: str, is_private: bool) -> str:
        channel = self.call(self.ann, "conversations.create", name=name, is_private=is_private)["channel"]["id"]
        self.call(self.ann, "conversations.invite", channel=channel, users=self.bot_id)
        self.cause_message_events(channel)
        self.cause_file_events(channel)
        for method in ("rename", "setTopic", "setPurpose", "archive", "unarchive"):
            self.call(self.ann, f"conversations.{method}", channel=channel, name=f"{name}-2", topic="a", purpose="b")
        self.post(self.ann, channel, text="goodbye")
        self.call(self.ann, "conversations.kick", channel=channel, user=self.bot_id)
        return channel

    def cause_direct_events(self, beside: str) -> None:
        direct = self.call(self.ann, "conversations.open", users=self.bot_id)["channel"]["id"]
        self.call(self.bot, "views.publish", user_id=self.ann_id, view={"type": "home", "blocks": BLOCKS})
        for method in ("close", "open"):
            self.call(self.bot, f"conversations.{method}", channel=direct)
        for view in ("assistant_view", "assistant_view", "agent_view"):
            self.admin("app", "change", "wren", "--manifest", self.manifest(view))
            self.call(self.ann, "apps.home.dispatchOpenEvent", id=direct, type="messages", context_channel_id=beside)
        thread = {"channel_id": direct, "thread_ts": self.post(self.ann, direct, text="plan my week")}
        self.call(self.bot, "agents.sessions.setStatus", status="processing", **thread)
        self.call(self.ann, "agents.sessions.rename", title="My week", **thread)
        self.call(self.ann, "client.agentStop", **thread)

    def cause_workspace_events(self) -> None:
        self.node.user("bob")
        self.call(self.bot, "dnd.setSnooze", num_minutes=60)
        self.call(self.ann, "users.profile.set", profile={"status_text": "away", "tz": "Europe/Berlin"})
        self.admin("emoji", "add", "tea", "--url", "https://wiki.example/tea.png")
        self.admin("emoji", "remove", "tea")
        self.call(self.ann, "conversations.create", name="brief")
        self.admin("channel", "delete", "brief", "--confirm", "brief")
        group = self.call(self.ann, "usergroups.create", name="Robots")["usergroup"]["id"]
        for user in (self.bot_id, self.ann_id):
            self.call(self.ann, "usergroups.users.update", usergroup=group, users=user)

    def test_a_field_of_the_wrong_type_is_refused(self) -> None:
        body = json.dumps({"type": "event_callback", "event": {"type": "channel_left", "channel": 1}})
        secret, now = self.environment["SLACK_SIGNING_SECRET"].encode(), str(int(time.time()))
        signature = hmac.new(secret, f"v0:{now}:{body}".encode(), "sha256").hexdigest()
        headers = {"X-Slack-Request-Timestamp": now, "X-Slack-Signature": f"v0={signature}"}
        urllib.request.urlopen(urllib.request.Request(self.url, body.encode(), headers), timeout=STEP_MAX_S).close()
        self.expect("channel_left")
        self.assertIn("cannot unmarshal number", self.refused[0]["error"])

    def test_every_event_is_sent_and_decoded(self) -> None:
        self.cause_channel_events("private", True)
        self.cause_direct_events(beside=self.cause_channel_events("public", False))
        self.cause_workspace_events()
        self.expect(*sent_events()[0] - LAST_EVENTS, *SUBTYPES)
        client = {name: self.environment[f"SLACK_{name.upper()}"] for name in ("client_id", "client_secret")}
        self.call(self.bot, "apps.uninstall", **client)
        self.expect(*LAST_EVENTS)
        self.assertEqual(self.refused, [])


if __name__ == "__main__":
    unittest.main()
