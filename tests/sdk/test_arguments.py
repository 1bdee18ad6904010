"""Every argument that `slack_sdk` offers for an implemented method has its effect, or is declared as ignored.

The reference is generated from the server's declarations, and the Rust suite checks that it is current. That suite's
tour also checks the warnings for ignored arguments.
"""

import inspect
import re
import unittest
from pathlib import Path

from node import Node
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError

REFERENCE = Path(__file__).resolve().parents[2] / "docs/reference/web-api.md"
# The dispatcher reads `token` and `team_id` for every method.
COMMON = {"self", "kwargs", "token", "team_id"}
# The SDK sends these as the request's token and as its file.
SENT_AS = {("apps.connections.open", "app_token"): "token", ("users.setPhoto", "image"): "file"}
COMPARED_MIN = 140


class Arguments(unittest.TestCase):
    def test_each_argument_of_the_sdk_is_read_or_declared_as_ignored(self) -> None:
        missing = {}
        for section in REFERENCE.read_text("utf-8").split("<!-- generated -->")[1].split("\n### ")[1:]:
            method = section.split()[0]
            if function := getattr(WebClient, method.replace(".", "_"), None):
                lists = re.findall(r"^- (?:Required|Optional|Ignored|Refused): .*", section, re.MULTILINE)
                known = COMMON | set(re.findall(r"`(\w+)`", " ".join(lists)))
                if method.startswith("admin."):
                    known.add("team_ids")
                offered = {SENT_AS.get((method, name), name) for name in inspect.signature(function).parameters}
                missing[method] = offered - known
        self.assertGreaterEqual(len(missing), COMPARED_MIN)
        advice = "implement these or list them in actors/src/methods/ignored.rs, and regenerate the reference"
        self.assertEqual({method: names for method, names in missing.items() if names}, {}, advice)

    def test_arguments_select_the_workspace_and_optional_fields(self) -> None:
        node = Node()
        self.addCleanup(node.close)
        web = WebClient(token=node.user("ann")[1], base_url=node.api_url)
        team = web.team_info()["team"]
        self.assertEqual(web.team_info(domain=team["domain"])["team"], team)
        with self.assertRaisesRegex(SlackApiError, "team_not_found"):
            web.team_info(domain="elsewhere")
        own, other = web.users_list(team_id=team["id"]), web.users_list(team_id="T0OTHER")
        self.assertEqual((own["warning"], other["warning"]), (None, "argument_ignored"))
        self.assertEqual(other["members"], own["members"])
        self.assertEqual(other["response_metadata"]["next_cursor"], "")

        channel = web.conversations_create(name="tea")["channel"]["id"]
        web.usergroups_create(name="cooks")
        for wanted in (True, False):
            shown = [
                "locale" in web.users_list(include_locale=wanted)["members"][0],
                "locale" in web.conversations_info(channel=channel, include_locale=wanted)["channel"],
                "icon" in web.auth_teams_list(include_icon=wanted)["teams"][0],
                "user_count" in web.usergroups_list(include_count=wanted)["usergroups"][0],
            ]
            self.assertEqual(shown, [wanted] * len(shown))
