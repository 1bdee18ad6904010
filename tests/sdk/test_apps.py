"""Apps as people write them: Slack's Bolt and its Socket Mode clients, unmodified but for the base URL."""

import contextlib
import json
import queue
import socket
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from wsgiref.simple_server import WSGIRequestHandler, make_server

from slack_bolt import App
from slack_bolt.adapter.socket_mode import SocketModeHandler
from slack_bolt.adapter.wsgi import SlackRequestHandler
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from slack_sdk.socket_mode.builtin import SocketModeClient
from slack_sdk.socket_mode.response import SocketModeResponse

from node import STEP_MAX_S, Node

# Of an app's events 1,000 wait for an answer at a time (`WAITING_MAX` in actors/apps/src/outbox.rs).
MISSED = 1100
MANIFEST = {
    "display_information": {"name": "Deploy Bot"},
    "features": {
        "bot_user": {"display_name": "Deployer"},
        "slash_commands": [{"command": "/deploy", "description": "Ships it", "usage_hint": "[what]"}],
    },
    "settings": {
        "event_subscriptions": {"bot_events": ["app_mention", "message.channels", "reaction_added"]},
        "socket_mode_enabled": True,
    },
}


def after(step, what):
    """What somebody puts into a queue, in time."""
    try:
        return step.get(timeout=STEP_MAX_S)
    except queue.Empty:
        raise AssertionError(f"hung for {STEP_MAX_S} s: {what}") from None


def make(node, manifest):
    """Makes an app; answers what its program needs."""
    path = node.root / "manifest.json"
    path.write_text(json.dumps(manifest))
    lines = node.admin("app", "create", "--workspace", "demo", "--manifest", str(path))
    return dict(line.split("=", 1) for line in lines.splitlines())


@contextlib.contextmanager
def served(app, port):
    """An app, as WSGI has it, can be reached by HTTP."""
    with make_server("127.0.0.1", port, app, handler_class=Silent) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


class Silent(WSGIRequestHandler):
    def log_message(self, *args):
        pass


def until(holds, what):
    """Asks until it is so, and answers it: what an app does, it does in its own time."""
    done = threading.Event()
    for _ in range(STEP_MAX_S * 10):
        if found := holds():
            return found
        done.wait(0.1)
    raise AssertionError(f"hung for {STEP_MAX_S} s: {what}")


class Apps(unittest.TestCase):
    def setUp(self):
        self.node = Node()
        self.addCleanup(self.node.close)
        self.env = make(self.node, MANIFEST)
        self.assertEqual(self.env["SLACK_API_URL"], self.node.api_url)
        self.bot_web = WebClient(token=self.env["SLACK_BOT_TOKEN"], base_url=self.node.api_url)
        self.bot = self.bot_web.auth_test()["user_id"]
        self.ann, token = self.node.user("ann")
        self.ann_web = WebClient(token=token, base_url=self.node.api_url)
        channels = self.ann_web.conversations_list()["channels"]
        self.general = next(channel["id"] for channel in channels if channel["name"] == "general")
        self.ann_web.conversations_join(channel=self.general)
        self.ann_web.conversations_invite(channel=self.general, users=self.bot)

    def connect(self, heard, acknowledges=lambda request: True):
        """Slack's own client without a framework; what it is told goes into a queue."""
        # Several worker threads could reorder the requests.
        client = SocketModeClient(app_token=self.env["SLACK_APP_TOKEN"], web_client=self.bot_web, concurrency=1)

        def listen(client, request):
            if acknowledges(request):
                client.send_socket_mode_response(SocketModeResponse(envelope_id=request.envelope_id))
            heard.put(request)

        client.socket_mode_request_listeners.append(listen)
        hello = threading.Event()
        client.message_listeners.append(lambda client, message, raw: message.get("type") == "hello" and hello.set())
        client.connect()
        self.addCleanup(client.close)
        self.assertTrue(hello.wait(STEP_MAX_S), "Socket Mode said no hello")
        return client

    def test_a_bolt_app_hears_answers_and_does_what_it_is_asked(self):
        app = App(client=self.bot_web, signing_secret=self.env["SLACK_SIGNING_SECRET"])
        seen = queue.Queue()

        @app.event("app_mention")
        def mentioned(event, say):
            say(text=f"yes, <@{event['user']}>?", thread_ts=event["ts"])

        @app.event("reaction_added")
        def reacted(event):
            seen.put(event)

        @app.command("/deploy")
        def deploy(ack, command, respond):
            ack("on it")
            respond(text=f"{command['text']} is live", response_type="in_channel")

        @app.action("undo")
        def undo(ack, body, respond):
            ack()
            respond(text=f"undone by <@{body['user']['id']}>", replace_original=True)

        @app.action("edit")
        def edit(ack, body, client):
            ack()
            field = {"type": "plain_text_input", "action_id": "text"}
            label = {"type": "plain_text", "text": "What"}
            view = {
                "type": "modal",
                "callback_id": "edited",
                "title": {"type": "plain_text", "text": "Edit"},
                "submit": {"type": "plain_text", "text": "Save"},
                "blocks": [{"type": "input", "block_id": "what", "label": label, "element": field}],
            }
            seen.put(client.views_open(trigger_id=body["trigger_id"], view=view)["view"])

        @app.view("edited")
        def edited(ack, view, client):
            text = view["state"]["values"]["what"]["text"]["value"]
            if not text:
                return ack(response_action="errors", errors={"what": "say something"})
            ack()
            client.chat_postMessage(channel=self.general, text=f"now it is {text}")

        handler = SocketModeHandler(app, self.env["SLACK_APP_TOKEN"], web_client=self.bot_web)
        handler.connect()
        self.addCleanup(handler.close)
        asked = self.ann_web.chat_postMessage(channel=self.general, text=f"<@{self.bot}> are you there?")
        until(lambda: self.thread(asked["ts"]) == [f"yes, <@{self.ann}>?"], "the answer in the thread")

        self.ann_web.reactions_add(channel=self.general, timestamp=asked["ts"], name="wave")
        reaction = after(seen, "the reaction")
        self.assertEqual((reaction["user"], reaction["item"]["ts"], reaction["item_user"]), (self.ann, asked["ts"], self.ann))

        self.ann_web.api_call("chat.command", params={"channel": self.general, "command": "/deploy", "text": "1.2"})
        until(lambda: self.newest()["text"] == "1.2 is live", "what the command says to all")

        button = lambda name: {"type": "button", "action_id": name, "text": {"type": "plain_text", "text": name}}
        blocks = [{"type": "actions", "block_id": "b", "elements": [button("undo"), button("edit")]}]
        posted = self.bot_web.chat_postMessage(channel=self.general, text="done", blocks=blocks)
        press = {
            "actions": json.dumps([{"type": "button", "action_id": "undo", "block_id": "b"}]),
            "container": json.dumps({"type": "message", "channel_id": self.general, "message_ts": posted["ts"]}),
        }
        self.ann_web.api_call("blocks.actions", params=press)
        until(lambda: self.newest()["text"] == f"undone by <@{self.ann}>", "the message in place of the button")
        self.assertEqual(self.refused("blocks.actions", **press), "action_not_found")

        self.bot_web.chat_update(channel=self.general, ts=posted["ts"], text="done", blocks=blocks)
        press["actions"] = json.dumps([{"type": "button", "action_id": "edit", "block_id": "b"}])
        self.ann_web.api_call("blocks.actions", params=press)
        view = after(seen, "the form")
        for text in ("", "better"):
            state = {"values": {"what": {"text": {"type": "plain_text_input", "value": text}}}}
            self.ann_web.api_call("views.submit", params={"view_id": view["id"], "state": json.dumps(state)})
        until(lambda: self.newest()["text"] == "now it is better", "what was entered")
        self.assertEqual(self.refused("views.submit", view_id=view["id"]), "not_found", "it is closed")

    def test_a_bolt_app_has_shortcuts_menus_and_a_page_once_its_manifest_says_so(self):
        shortcut = {"name": "Blame", "callback_id": "blame", "type": "message", "description": "Who was it?"}
        features = {**MANIFEST["features"], "shortcuts": [shortcut]}
        events = {"bot_events": ["app_home_opened"]}
        settings = {"event_subscriptions": events, "socket_mode_enabled": True}
        path = self.node.root / "manifest.json"
        path.write_text(json.dumps({**MANIFEST, "features": features, "settings": settings}))
        said = self.node.admin("app", "change", "--workspace", "demo", "--manifest", str(path), "deployer")
        self.assertEqual(said, self.bot, "its tokens stay good")
        app = App(client=self.bot_web, signing_secret=self.env["SLACK_SIGNING_SECRET"])

        @app.shortcut("blame")
        def blame(ack, shortcut, respond):
            ack()
            respond(text=f"{shortcut['message']['text']}: it was <@{shortcut['user']['id']}>", response_type="in_channel")

        @app.options("city")
        def cities(ack, payload):
            known = [city for city in ("Berlin", "Bern", "Basel") if city.startswith(payload["value"])]
            ack(options=[{"text": {"type": "plain_text", "text": city}, "value": city} for city in known])

        @app.event("app_home_opened")
        def opened(event, client):
            text = {"type": "plain_text", "text": f"Hello, {event['tab']}"}
            client.views_publish(user_id=event["user"], view={"type": "home", "blocks": [{"type": "header", "text": text}]})

        handler = SocketModeHandler(app, self.env["SLACK_APP_TOKEN"], web_client=self.bot_web)
        handler.connect()
        self.addCleanup(handler.close)
        menu = {"type": "external_select", "action_id": "city", "placeholder": {"type": "plain_text", "text": "Where"}}
        blocks = [{"type": "actions", "block_id": "b", "elements": [menu]}]
        posted = self.bot_web.chat_postMessage(channel=self.general, text="it broke", blocks=blocks)
        place = {"channel_id": self.general, "message_ts": posted["ts"]}

        typed = {"action_id": "city", "block_id": "b", "value": "Ber", "container": {"type": "message", **place}}
        offered = self.ann_web.api_call("blocks.suggestions", json=typed)["options"]
        self.assertEqual([option["value"] for option in offered], ["Berlin", "Bern"])

        [actions] = self.ann_web.api_call("client.appCommands")["app_actions"]
        chosen = {"action_id": actions["actions"][0]["action_id"], "context": json.dumps(place)}
        self.ann_web.api_call("apps.actions.v2.execute", params=chosen)
        until(lambda: self.newest()["text"] == f"it broke: it was <@{self.ann}>", "the answer to a shortcut")

        direct = self.ann_web.conversations_open(users=self.bot)["channel"]["id"]
        self.ann_web.api_call("apps.home.dispatchOpenEvent", params={"id": direct, "type": "home"})
        info = {"channel": direct, "return_app_home": True}
        page = until(lambda: self.ann_web.api_call("conversations.info", params=info).get("home_view"), "the app's page")
        self.assertEqual(page["blocks"][0]["text"]["text"], "Hello, home")

    def test_what_is_not_acknowledged_is_told_again_also_after_a_kill(self):
        heard = queue.Queue()
        self.connect(heard, acknowledges=lambda request: False)
        self.ann_web.chat_postMessage(channel=self.general, text="one")
        first = self.message(heard, "one")
        again = self.message(heard, "one")
        self.assertEqual(first.payload["event_id"], again.payload["event_id"])
        self.assertEqual((first.retry_attempt, again.retry_attempt), (0, 1))
        self.node.kill()
        self.node.start()
        later = queue.Queue()
        self.connect(later)
        self.assertEqual(self.message(later, "one").payload["event_id"], first.payload["event_id"])
        self.ann_web.chat_postMessage(channel=self.general, text="two")
        self.message(later, "two")

    def test_an_app_that_was_away_is_told_what_it_missed(self):
        heard = queue.Queue()
        first = self.connect(heard)
        self.ann_web.chat_postMessage(channel=self.general, text="one")
        self.message(heard, "one")
        first.close()
        for text in ("two", "three"):
            self.ann_web.chat_postMessage(channel=self.general, text=text)
        self.connect(heard)
        for text in ("two", "three"):
            self.message(heard, text)

    def test_each_event_goes_to_one_of_several_connections(self):
        heard = [queue.Queue(), queue.Queue()]
        for ears in heard:
            self.connect(ears)
        for n in range(10):
            self.ann_web.chat_postMessage(channel=self.general, text=f"m{n}")
        texts = []
        while len(texts) < 10:
            for ears in heard:
                while not ears.empty():
                    text = ears.get().payload["event"]["text"]
                    # Not the notices of who came.
                    texts += [text] if text.startswith("m") else []
        self.assertEqual(sorted(texts), [f"m{n}" for n in range(10)])

    def refused(self, method, **params):
        def error():
            try:
                self.ann_web.api_call(method, params=params)
            except SlackApiError as refused:
                return refused.response["error"]

        until(error, f"a refusal of {method}")
        return error()

    def message(self, heard, text):
        while True:
            request = after(heard, f"the event of {text!r}")
            if request.payload["event"].get("text") == text:
                return request

    def thread(self, ts):
        messages = self.ann_web.conversations_replies(channel=self.general, ts=ts)["messages"]
        return [message["text"] for message in messages[1:]]

    def newest(self):
        return self.ann_web.conversations_history(channel=self.general, limit=1)["messages"][0]


class Posted(unittest.TestCase):
    """An app that has an address."""

    def setUp(self):
        self.node = Node("--set", "outbound.private=true")
        self.addCleanup(self.node.close)
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        url = f"http://127.0.0.1:{self.port}/slack/events"
        features = {"slash_commands": [{"command": "/deploy", "url": url}]}
        settings = {"event_subscriptions": {"request_url": url}, "interactivity": {"request_url": url}}
        manifest = {"display_information": {"name": "poster"}, "features": features, "settings": settings}
        self.env = make(self.node, manifest)
        self.web = WebClient(token=self.env["SLACK_BOT_TOKEN"], base_url=self.node.api_url)
        self.bot = self.web.auth_test()["user_id"]
        _, token = self.node.user("ann")
        self.ann_web = WebClient(token=token, base_url=self.node.api_url)

    def channel(self, name):
        channel = self.ann_web.conversations_create(name=name)["channel"]["id"]
        self.ann_web.conversations_invite(channel=channel, users=self.bot)
        return channel

    def start_again(self):
        self.node.kill()
        self.node.start("--set", "outbound.private=true")

    def test_an_app_with_an_address_is_told_also_what_happened_while_it_was_away(self):
        channel = self.channel("tea")
        app = App(client=self.web, signing_secret=self.env["SLACK_SIGNING_SECRET"])

        @app.event("app_mention")
        def mentioned(event, say):
            say(text="yes?", thread_ts=event["ts"])

        deployed = []

        @app.command("/deploy")
        def deploy(ack, respond, body):
            ack()
            deployed.append(body["trigger_id"])
            respond(text="it is live", response_type="in_channel")

        def thread(ts):
            return [m["text"] for m in self.ann_web.conversations_replies(channel=channel, ts=ts)["messages"][1:]]

        bolt = SlackRequestHandler(app, path="/slack/events")
        with served(bolt, self.port):
            asked = self.ann_web.chat_postMessage(channel=channel, text=f"<@{self.bot}> one")["ts"]
            until(lambda: thread(asked) == ["yes?"], "the answer of an app that has an address")
            self.ann_web.api_call("chat.command", params={"channel": channel, "command": "/deploy"})
            newest = lambda: self.ann_web.conversations_history(channel=channel, limit=1)["messages"][0]["text"]
            until(lambda: newest() == "it is live", "the answer to a command")
        asked = self.ann_web.chat_postMessage(channel=channel, text=f"<@{self.bot}> two")["ts"]
        self.start_again()
        with served(bolt, self.port):
            until(lambda: thread(asked) == ["yes?"], "the answer to what was missed")
        self.assertEqual(len(deployed), 1, "what somebody wanted is done once")

    def test_an_app_that_was_away_for_more_events_than_wait_for_it_at_a_time_misses_none(self):
        channels = [self.channel(name) for name in ("tea", "coffee", "water")]
        told = {}

        def app(environ, start_response):
            body = json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"])))
            event = body.get("event", {})
            # Not the notices of who came.
            if event.get("type") == "message" and "subtype" not in event:
                told[body["event_id"]] = (event["channel"], event["text"])
            start_response("200 OK", [("Content-Type", "text/plain")])
            return [body.get("challenge", "").encode()]

        post = lambda message: self.ann_web.chat_postMessage(channel=message[0], text=message[1])
        said = [(channels[n % 3], f"m{n}") for n in range(MISSED + 1)]
        with served(app, self.port):
            post(said[0])
            until(lambda: told, "the first message")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(post, said[1:]))
        self.start_again()
        with served(app, self.port):
            until(lambda: len(told) >= len(said), "all that was missed")
        self.assertEqual(sorted(told.values()), sorted(said), "each message is one event")


if __name__ == "__main__":
    unittest.main()
