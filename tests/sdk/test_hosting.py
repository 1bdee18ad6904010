"""One server for a team: clients' addresses, faults that name themselves, backups, and alerts by webhook."""

import base64
import io
import json
import os
import pathlib
import pty
import re
import resource
import socketserver
import ssl
import threading
import time
import unittest
import zipfile
from collections.abc import Callable
from unittest import mock

from hosting import PASSWORD, Hosted, HostingTest, certificate, fetch
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from slack_sdk.webhook import WebhookClient
from test_apps import until
from test_readme import TOP

HOUR_S = 3600


def forwarded(addresses: str) -> dict[str, str]:
    return {"X-Forwarded-For": addresses}


class Addresses(HostingTest):
    def guesses_until_refused(self, node: Hosted, addresses: Callable[[int], str]) -> int:
        """Returns the number of wrong passwords that are answered, at most 100."""
        for number in range(100):
            if node.web("signin", forwarded(addresses(number)), name=f"nobody{number}", password="x").status == 429:
                return number
        return 100

    def test_the_clients_of_a_trusted_range_are_limited_apart(self) -> None:
        node = self.node("gateway.trusted=172.18.0.0/16, 127.0.0.0/8")
        self.assertEqual(node.web("password", node.sign_in(), password=PASSWORD).status, 200)
        # Neither another address of its network nor an entry of its own gives the client a new allowance.
        guesses = self.guesses_until_refused(node, lambda number: f"192.0.2.{number}, 2001:db8::{number}, 172.18.0.2")
        self.assertIn(guesses, range(60, 100))
        for other in (forwarded("2001:db8:0:1::1"), None):
            self.assertEqual(node.web("signin", other, name="admin", password=PASSWORD).status, 200)
        web = WebClient(node.user("bot", "--bot")[1], base_url=node.api_url, headers=forwarded("2001:db8::1"))
        self.assertTrue(web.auth_test()["ok"], "a bot at the same address is not limited")

    def test_sessions_and_the_log_name_the_client(self) -> None:
        node = self.node("gateway.trusted=127.0.0.1")
        cookie = node.sign_in(forwarded("192.0.2.1, [2001:db8::7]:4711"))
        (session,) = json.loads(node.web("sessions/list", cookie).text)["sessions"]
        self.assertEqual(session["address"], "2001:db8::7")
        self.assertEqual(node.until_logged("signed in")[0]["span"]["client"], "2001:db8::7")
        for headers in (forwarded("192.0.2.9"), None):
            node.web("signin", headers, name="a password in the wrong box", password="x")
        failures = node.until_logged("sign-in failed", 2)
        self.assertEqual([failure.get("client") for failure in failures], ["192.0.2.9", None])
        self.assertNotIn("wrong box", str(failures))

    def test_the_header_of_another_sender_is_ignored_and_reported_once(self) -> None:
        node = self.node("gateway.trusted=172.18.0.0/16")
        for name in ("one", "two"):
            node.web("signin", forwarded("192.0.2.9"), name=name, password="x")
        self.assertEqual([failure.get("client") for failure in node.until_logged("sign-in failed", 2)], [None, None])
        self.assertEqual([warning["peer"] for warning in node.records("gateway.trusted")], ["127.0.0.1"])


class Faults(HostingTest):
    def test_headers_of_a_sign_in_proxy_fit_and_larger_ones_name_the_limit(self) -> None:
        node = self.node()
        self.assertEqual(fetch(node.base_url, headers={"Cookie": "a" * 16000, "X-Token": "b" * 8000}).status, 200)
        for path, kind in (("", "text/html"), ("readyz", "application/json")):
            refusal = fetch(node.base_url + path, headers={"Cookie": "a" * 40000})
            self.assertEqual((refusal.status, refusal.headers.get_content_type()), (431, kind))
            self.assertIn("gateway.header_bytes_max", refusal.text)
        self.assertEqual(len(node.until_logged("gateway.header_bytes_max")), 1)

    def test_only_a_handshake_that_lost_its_upgrade_is_logged(self) -> None:
        node = self.node()
        self.assertEqual(fetch(f"{node.base_url}connect").status, 426)
        node.sign_in()
        node.until_logged("signed in")
        self.assertEqual(node.records("WebSocket"), [])
        stripped = {"Sec-WebSocket-Key": "A" * 22 + "==", "Sec-WebSocket-Version": "13", "Connection": "close"}
        self.assertEqual(fetch(f"{node.base_url}connect", headers=stripped).status, 426)
        node.until_logged("a proxy has dropped a WebSocket upgrade")

    def test_a_browsers_wrong_clock_is_logged(self) -> None:
        node = self.node()
        cookie = node.sign_in()
        for offset_s in (0, -2 * HOUR_S):
            answer = json.loads(node.web("token", cookie, clock_ms=int(time.time() + offset_s) * 1000).text)
            self.assertAlmostEqual(answer["clock_ms"] / 1000, time.time(), delta=HOUR_S)
        (warning,) = node.until_logged("a browser's clock")
        self.assertRegex(warning["message"], r"7\d\d\d s behind")
        self.assertEqual(warning["user"], answer["user"]["id"])


class MailServer(socketserver.ThreadingTCPServer):
    """Speaks SMTP over TLS as far as the login, and refuses every message."""

    daemon_threads = True

    def __init__(self, files: list[pathlib.Path]) -> None:
        super().__init__(("127.0.0.1", 0), MailSession)
        self.password, self.commands = "", []
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*files)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class MailSession(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(b"220 ready\r\n")
        for line in self.rfile:
            command, *rest = line.decode().split()
            self.server.commands.append(command)
            if command == "AUTH":
                is_right = base64.b64decode(rest[1]).decode().endswith(f"\0{self.server.password}")
                self.wfile.write(b"235 welcome\r\n" if is_right else b"535 5.7.8 wrong password\r\n")
            elif command == "MAIL":
                self.wfile.write(b"553 5.7.1 the sender is not allowed\r\n")
            else:
                self.wfile.write(b"250-hello\r\n250 AUTH PLAIN\r\n" if command == "EHLO" else b"250 done\r\n")
            if command == "QUIT":
                return


class Doctor(HostingTest):
    # The nightly run repeats these tests on Cassandra, whose own backups a node cannot see.
    has_database = "WAGGLE_REAL" in os.environ

    def test_a_new_node_has_no_problem_and_every_check_is_in_the_manual(self) -> None:
        node = self.node()
        findings = node.doctor()
        listed = re.findall(r"^\| `(\w+)` \|", (TOP / "docs/operating/doctor.md").read_text(), re.MULTILINE)
        self.assertEqual(sorted([*findings, "restore", "directory", "scanner", "cdn"]), sorted(listed))
        for check in ("websocket", "body_limit", "client_address", "file_caching", "memory", "store", "files"):
            self.assertEqual(findings[check]["status"], "ok", findings[check])
        self.assert_finding(findings["public_url"], "warning", "actors.public_url")
        self.assert_finding(findings["mail"], "warning", "smtp_url")
        warning = r"\nwarning  backup +no backup.*\n +Remedy: .*timer\n"
        skipped = r"\nskipped  backup +this node has served none"
        self.assertRegex(node.run("doctor").stdout.decode(), skipped if self.has_database else warning)
        probe = fetch(f"{node.api_url}api.test", headers={"Waggle-Probe": "0" * 64})
        self.assertNotIn("peer", probe.text, "a probe needs the key")

    def test_the_age_of_the_last_complete_backup_is_judged(self) -> None:
        node = self.node()
        with pathlib.Path("/dev/full").open("wb") as full:
            self.assertEqual(node.run("admin", "backup", "-", stdout=full).returncode, 1)
        status, detail = ("skipped", "has served none") if self.has_database else ("warning", "no backup")
        self.assert_finding(node.doctor()["backup"], status, detail)
        node.admin("backup", str(node.root / "night.zip"))
        self.assert_finding(node.doctor()["backup"], "ok", "the last backup is")
        (node.data / "last-backup.json").write_text(json.dumps({"created_us": int(time.time() - 72 * HOUR_S) * 10**6}))
        self.assert_finding(node.doctor()["backup"], "problem", "3 days old")

    def test_the_machines_faults_are_named(self) -> None:
        folder = self.node().root
        (folder / "timedatectl").write_text("#!/bin/sh\necho no\n")
        (folder / "timedatectl").chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{folder}:{os.environ['PATH']}"):
            node = self.node("node.memory_bytes=900TiB")
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (1024, 1024))
        findings = node.doctor()
        self.assert_finding(findings["clock"], "warning", "set-ntp")
        self.assert_finding(findings["memory"], "problem", "node.memory_bytes")
        self.assert_finding(findings["file_limit"], "warning", "1024 files")

    def test_the_mail_login_is_tried_without_a_message_and_a_refused_one_is_named(self) -> None:
        folder = self.node().root
        files = certificate(folder)
        server = self.enterContext(MailServer(files))
        self.addCleanup(server.shutdown)
        (folder / "password").write_text("sesame\n")
        mail = {"smtp_url": f"smtps://localhost:{server.server_address[1]}", "from": "chat@example.org"}
        mail |= {"smtp_username": "chat", "smtp_password_file": folder / "password", "mail_delay_ms": 1}
        with mock.patch.dict(os.environ, SSL_CERT_FILE=str(files[0])):
            node = self.node(*(f"notifications.{key}={value}" for key, value in mail.items()))
        server.password = "another"
        self.assert_finding(node.doctor()["mail"], "problem", "wrong password")
        server.password = "sesame"
        self.assert_finding(node.doctor()["mail"], "skipped", "accepts the login")
        self.assertNotIn("MAIL", server.commands)

        ann, _ = node.user("ann", "--email", "ann@example.org")
        node.client("admin").chat_postMessage(channel=ann, text="hello")
        until(lambda: "the sender is not allowed" in node.cluster("health"), "the report of the refusal")
        self.assert_finding(node.doctor()["mail"], "problem", "was not sent")

    def test_another_installation_is_not_taken_for_this_one(self) -> None:
        other = self.node()
        node = self.node(f"actors.public_url={other.base_url}")
        findings = node.doctor()
        self.assert_finding(findings["public_url"], "problem", "another store")
        self.assertEqual(findings["websocket"]["status"], "skipped")
        other.stop()
        self.assert_finding(node.doctor()["public_url"], "problem", "cannot reach")


class Archives(HostingTest):
    def with_content(self, node: Hosted) -> tuple[WebClient, str]:
        web = node.client("admin")
        channel = web.chat_postMessage(channel="general", text="kept")["channel"]
        web.files_upload_v2(channel=channel, filename="notes.txt", content="the notes")
        return web, channel

    def test_a_backup_from_standard_output_restores(self) -> None:
        node = self.node()
        web, channel = self.with_content(node)
        done = node.run("admin", "backup", "-", "--json")
        self.assertEqual((done.returncode, json.loads(done.stderr)["files"]), (0, 1))
        self.assertIsNone(zipfile.ZipFile(io.BytesIO(done.stdout)).testzip())
        self.assertFalse((node.root / "-").exists())
        (node.root / "piped.zip").write_bytes(done.stdout)
        node.stop()
        node.data.rename(node.root / "lost")
        node.admin("restore", str(node.root / "piped.zip"), "--data", str(node.data))
        node.start()
        shared, kept = web.conversations_history(channel=channel)["messages"][:2]
        download = fetch(shared["files"][0]["url_private"], headers={"Authorization": f"Bearer {web.token}"})
        self.assertEqual((kept["text"], download.text), ("kept", "the notes"))

    def test_an_export_goes_to_standard_output_whole_or_not_at_all(self) -> None:
        node = self.node()
        self.with_content(node)
        done = node.run("admin", "export", "-", "--workspace", "demo", "--files")
        archive = zipfile.ZipFile(io.BytesIO(done.stdout))
        contents = b"".join(map(archive.read, archive.namelist()))
        self.assertTrue(done.stdout.startswith(b"PK") and b'"kept"' in contents and b"the notes" in contents)
        failed = node.run("admin", "export", "-", "--workspace", "missing")
        self.assertEqual((failed.returncode, failed.stdout), (1, b""))

    def test_a_terminal_and_standard_input_are_refused(self) -> None:
        node = self.node()
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        for words in (["backup", "-"], ["export", "-", "--workspace", "demo"]):
            done = node.run("admin", *words, stdout=ends[1])
            self.assertEqual((done.returncode, b"terminal" in done.stderr), (2, True))
        for words in (["restore", "-"], ["import", "-", "--workspace", "demo"]):
            done = node.run("admin", *words)
            self.assertEqual((done.returncode, b"standard input" in done.stderr), (2, True))

    def test_a_long_data_path_works_alone_and_in_a_cluster(self) -> None:
        for words in (["serve"], ["up", "--nodes", "2"]):
            node = self.node()
            node.stop()
            node.root = node.root.joinpath(*["a-folder-with-a-long-name"] * 6)
            self.addCleanup(setattr, node, "root", node.root.parents[5])
            node.root.mkdir(parents=True)
            node.words = words
            node.start("--set", "node.drain_window_ms=100")
            self.with_content(node)
            node.admin("backup", str(node.root / "night.zip"))
            findings = node.doctor()
            for check in ("backup", "websocket", "client_address", "body_limit"):
                self.assertEqual(findings[check]["status"], "ok", findings[check])
            node.stop()


class Alerts(HostingTest):
    def setUp(self) -> None:
        self.server = self.node()
        self.bot, token = self.server.user("alerts", "--bot")
        self.as_bot = WebClient(token, base_url=self.server.api_url)
        self.ada, token = self.server.user("ada")
        self.web = WebClient(token, base_url=self.server.api_url)
        self.ids = {name: self.web.conversations_create(name=name)["channel"]["id"] for name in ("own", "ops")}
        self.ids["board"] = self.web.conversations_create(name="board", is_private=True)["channel"]["id"]

    def hook(self, *options: str) -> WebhookClient:
        place = ["--workspace", "demo", "--channel", "own", "--user", "alerts"]
        return WebhookClient(self.server.admin("webhook", "create", *place, *options))

    def texts(self, channel: str) -> list[str]:
        messages = self.web.conversations_history(channel=self.ids.get(channel, channel))["messages"]
        return [message["text"] for message in reversed(messages) if message.get("bot_id")]

    def test_a_long_report_is_cut(self) -> None:
        report = "```backup failed, @ada\n" + "12 % done, größer als <erwartet>\n" * 2000 + "```"
        self.assertEqual(self.hook().send_dict({"text": report, "link_names": True}).status_code, 200)
        (text,) = self.texts("own")
        self.assertTrue(text.startswith("```backup failed") and text.endswith("…```"), text[-20:])
        self.assertGreater(len(text), 39000)

    def test_mattermosts_dialect_becomes_markup(self) -> None:
        hook = self.hook("--dialect", "mattermost")
        text = "#### Disk **full**\n@Ada, see [the graph](https://example.org/a_b) in ~ops or ~board. `@all`"
        attachment = {
            "text": "**bold** @here",
            "actions": [{"integration": {"context": {"secret": "S3"}}}],
            "fields": [{"title": "Host", "value": "[db](https://example.org/)"}],
        }
        table = "| Host | Owner |\n|---|---|\n| db | @ada |"
        for body in ({"text": text, "attachments": [attachment], "icon_emoji": "fire"}, {"text": table}):
            self.assertEqual(hook.send_dict(body).status_code, 200)
        with_table, first = self.web.conversations_history(channel=self.ids["own"])["messages"][:2]
        links = f"<https://example.org/a_b|the graph> in <#{self.ids['ops']}> or ~board"
        self.assertEqual(first["text"], f"*Disk full*\n\n<@{self.ada}>, see {links}. `@all`")
        (attached,) = first["attachments"]
        self.assertNotIn("actions", attached)
        self.assertEqual((attached["text"], first["icons"]["emoji"]), ("*bold* <!here>", ":fire:"))
        self.assertEqual(attached["fields"][0]["value"], "<https://example.org/|db>")
        self.assertEqual(with_table["blocks"][0]["text"], table.replace("@ada", f"<@{self.ada}>"))
        self.assertEqual(with_table["text"], f"Host | Owner\ndb | <@{self.ada}>")

    def test_a_handle_is_a_recipient(self) -> None:
        direct = self.as_bot.chat_postMessage(channel="@Ada", text="disk full")["channel"]
        self.assertEqual(self.as_bot.chat_postMessage(channel=self.ada, text="again")["channel"], direct)
        self.server.user("gone")
        self.server.admin("user", "deactivate", "gone", "--workspace", "demo")
        self.server.admin("workspace", "create", "other")
        self.server.admin("user", "create", "stranger", "--workspace", "other")
        for handle in ("@gone", "@stranger", "@", "@ops"):
            with self.assertRaisesRegex(SlackApiError, "channel_not_found"):
                self.as_bot.chat_postMessage(channel=handle, text="lost")

    def test_a_channel_that_was_not_allowed_is_reported(self) -> None:
        hook = self.hook()
        for channel in ("#own", self.ids["own"], "", "#ops"):
            self.assertEqual(hook.send_dict({"text": "alert", "channel": channel}).status_code, 200)
        self.assertEqual((len(self.texts("own")), self.texts("ops")), (4, []))
        (warning,) = self.server.until_logged("--any-channel")
        self.assertIn("#ops", warning["named"])

    def test_an_allowed_channel_takes_effect_within_the_bots_reach(self) -> None:
        hook = self.hook("--any-channel")
        statuses = {
            channel: hook.send_dict({"text": f"to {channel}", "channel": channel}).status_code
            for channel in ("", "#Ops", "@ada", "#board", self.ids["board"], "#missing")
        }
        self.assertEqual(list(statuses.values()), [200, 200, 200, 404, 404, 404])
        direct = self.web.conversations_open(users=self.bot)["channel"]["id"]
        found = [self.texts(channel) for channel in ("own", "ops", direct, "board")]
        self.assertEqual(found, [["to "], ["to #Ops"], ["to @ada"], []])
        self.server.until_logged("a webhook's message was not posted", 3)
        self.web.conversations_invite(channel=self.ids["board"], users=self.bot)
        self.assertEqual(hook.send_dict({"text": "invited", "channel": "board"}).status_code, 200)
        with self.assertRaisesRegex(SlackApiError, "missing_scope"):
            WebClient(hook.url.rsplit("/", 1)[1], base_url=self.server.api_url).chat_postMessage(
                channel="ops", text="x"
            )

        # The bot is now in a channel that the administrator cannot see.
        arguments = {"channel": "own", "user": "alerts"}
        cookie = self.server.sign_in()
        refused = self.server.web("admin/webhook.create", cookie, any_channel=True, **arguments)
        self.assertIn("choose another bot", refused.text)
        self.assertEqual(self.server.web("admin/webhook.create", cookie, **arguments).status, 200)


if __name__ == "__main__":
    unittest.main()
