"""Slack's Python SDK, pointed at a region that does not store its workspace."""

import urllib.parse

import test_consent
from node import STEP_MAX_S, Node
from slack_sdk import WebClient, WebhookClient
from slack_sdk.oauth import AuthorizeUrlGenerator
from slack_sdk.socket_mode import builtin
from test_apps import make
from test_socket_mode import Threaded


class WrongRegion(Node):
    """Two storing regions. Operators use the first, which has the workspace, and clients use the second."""

    words = ("up", "--storing-regions", "2", "--nodes", "1", "--set", "node.drain_window_ms=0")

    def start(self, *args: str) -> None:
        super().start(*args)
        self.base_url = self.ready["regions"][1]["base_url"]
        self.api_url, self.port = f"{self.base_url}api/", urllib.parse.urlsplit(self.base_url).port


class Forwarded(test_consent.Consent):
    """The OAuth tests run here too."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = WrongRegion()
        cls.addClassCleanup(cls.node.close)
        cls.addClassCleanup(cls.node.stop)
        env = make(cls.node, test_consent.MANIFEST)
        cls.app = {"client_id": env["SLACK_CLIENT_ID"], "client_secret": env["SLACK_CLIENT_SECRET"]}
        _, cls.token = cls.node.user("ann")

    def setUp(self) -> None:
        page, client = f"{self.node.base_url}oauth/v2/authorize", self.app["client_id"]
        self.question = AuthorizeUrlGenerator(client_id=client, scopes=test_consent.SCOPES, authorization_url=page)

    def test_an_app_gets_the_post_of_a_webhook(self) -> None:
        lines = self.node.admin("app", "create", "--workspace", "demo", "greeter").splitlines()
        env = dict(line.split("=", 1) for line in lines) | {"SLACK_API_URL": self.node.api_url}
        place = ["--workspace", "demo", "--channel", "general", "--user", "greeter"]
        self.node.admin("channel", "join", *place)
        app = Threaded(builtin.SocketModeClient, env)
        self.addCleanup(app.close)
        app.hello.get(timeout=STEP_MAX_S)
        path = urllib.parse.urlsplit(self.node.admin("webhook", "create", *place)).path
        self.assertEqual(WebhookClient(self.node.base_url + path[1:]).send(text="from afar").body, "ok")
        while (event := app.told.get(timeout=STEP_MAX_S).payload["event"]).get("text") != "from afar":
            pass
        bot = WebClient(token=env["SLACK_BOT_TOKEN"], base_url=self.node.api_url)
        self.assertEqual(bot.conversations_history(channel=event["channel"])["messages"][0]["ts"], event["ts"])
