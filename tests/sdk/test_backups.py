"""Nightly backups, the file storage and restores of one server, with the mishaps of a few years."""

import contextlib
import json
import os
import pathlib
import pwd
import re
import shlex
import shutil
import socketserver
import subprocess
import threading
import time
import unittest
import zipfile

from hosting import Hosted, HostingTest, fetch
from node import STEP_MAX_S, binary
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from test_apps import make, until
from test_readme import TOP

MANIFEST = "waggle-backup.json"
DAY_US = 86400 * 10**6


class Installation(HostingTest):
    """A node whose uploads are in a folder of their own."""

    def setUp(self) -> None:
        self.uploads = self.folder()
        self.backups = self.folder()
        self.settings = [f"files.folder={self.uploads}"]
        self.server = self.node(*self.settings)
        self.web = self.server.client("admin")
        self.channel = self.web.chat_postMessage(channel="general", text="kept")["channel"]

    def flags(self, *more: str) -> list[str]:
        return [word for one in ("node.drain_window_ms=100", *self.settings, *more) for word in ("--set", one)]

    def upload(self, content: str, web: WebClient | None = None) -> str:
        return (web or self.web).files_upload_v2(channel=self.channel, filename="a.bin", content=content)["file"]["id"]

    def download(self, file: str, node: Hosted | None = None) -> tuple[int, str]:
        path = self.web.files_info(file=file)["file"]["url_private"].split("/", 3)[3]
        response = fetch((node or self.server).base_url + path, headers={"Authorization": f"Bearer {self.web.token}"})
        return response.status, response.text

    def copies_of(self, content: str) -> list[pathlib.Path]:
        """The node may remove files and folders meanwhile. Unlike `rglob`, `os.walk` passes over a removed folder."""
        copies = []
        for folder, _, names in os.walk(self.uploads):
            for file in (pathlib.Path(folder, name) for name in names):
                with contextlib.suppress(FileNotFoundError):
                    if file.read_bytes() == content.encode():
                        copies.append(file)
        return copies

    def backup(self) -> pathlib.Path:
        file = self.folder() / "night.zip"
        self.server.admin("backup", str(file))
        return file

    def restore(self, backup: pathlib.Path) -> str:
        """Follows the manual's steps, and returns what the restore has told the operator."""
        self.server.stop()
        shutil.rmtree(self.server.data)
        done = self.server.run("admin", "restore", backup, "--data", self.server.data, *self.flags())
        self.assertEqual(done.returncode, 0, done.stderr)
        self.server.start(*self.flags())
        return done.stderr.decode()

    def health(self, node: Hosted | None = None) -> str:
        return (node or self.server).run("cluster", "health").stdout.decode()


class Rotation(Installation):
    def setUp(self) -> None:
        super().setUp()
        self.day = 0

    def night(self, node: Hosted | None = None, year: int = 2020) -> tuple[str, str]:
        """Keeps two backups, and dates the new one a day after the last. Returns its name and the warnings."""
        before = set(self.backups.iterdir())
        done = (node or self.server).run("admin", "backup", self.backups, "--keep", 2)
        self.assertEqual(done.returncode, 0, done.stderr)

        self.day += 1
        name = f"waggle-{year}01{self.day:02}T030000Z.zip"
        (new,) = set(self.backups.iterdir()) - before
        new.rename(self.backups / name)
        return name, done.stderr.decode()

    def kept(self) -> list[str]:
        return sorted(file.name for file in self.backups.iterdir())

    def test_the_timers_command_keeps_seven_backups(self) -> None:
        unit = (TOP / "cells/package/waggle-backup.service").read_text()
        command = re.search(r"ExecStart=/usr/bin/waggle (.*)", unit)[1].replace(
            "/var/lib/waggle", str(self.server.data)
        )
        folder = self.server.root / "data-backups"

        def night() -> int:
            return subprocess.run([binary(), *shlex.split(command)], capture_output=True, timeout=STEP_MAX_S).returncode

        self.assertEqual(night(), 2, "the folder is missing")
        folder.mkdir()
        backup = self.backup()
        earlier = [folder / f"waggle-2020010{day}T030000Z.zip" for day in range(1, 10)]
        for file in [*earlier, folder / "before-upgrade.zip"]:
            shutil.copy(backup, file)
        self.assertEqual(night(), 0)
        self.assertEqual(sorted(folder.iterdir())[:-1], [folder / "before-upgrade.zip", *earlier[3:]])

    def test_another_store_removes_only_its_own_backups(self) -> None:
        real = [self.night()[0] for _ in range(3)][1:]
        other = self.node()
        nights = [self.night(other) for _ in range(3)]
        self.assertEqual(self.kept(), real + [name for name, _ in nights[1:]])
        self.assertIn("of another store", nights[0][1])

    def test_a_backup_of_the_last_release_rotates_by_the_identity_in_its_rows(self) -> None:
        for _ in range(2):
            path = self.backups / self.night()[0]
            with zipfile.ZipFile(path) as archive:
                entries = {name: archive.read(name) for name in archive.namelist()}
            manifest = json.loads(entries[MANIFEST])
            for added in ("store", "gaps", "file_storage"):
                del manifest["summary"][added]
            with zipfile.ZipFile(path, "w") as archive:
                for name, content in (entries | {MANIFEST: json.dumps(manifest)}).items():
                    archive.writestr(name, content)
        later = [self.night()[0] for _ in range(2)]
        self.assertEqual(self.kept(), later)

    def test_a_missing_upload_spares_the_last_complete_backup_and_doctor_names_it(self) -> None:
        self.upload("quince")
        complete, _ = self.night()
        self.copies_of("quince")[0].unlink()
        nights = [self.night() for _ in range(4)]
        self.assertEqual(self.kept(), [complete, nights[2][0], nights[3][0]])
        self.assertIn("missing", nights[3][1])

        findings = self.server.doctor()
        self.assert_finding(findings["backup"], "problem", "missing")
        self.assert_finding(findings["files"], "problem", "1 of 1 sampled files are missing")

    def test_a_cut_or_changed_upload_counts_as_missing(self) -> None:
        file = self.upload("quince")
        complete, _ = self.night()
        (stored,) = self.copies_of("quince")
        for content in ("quincy", "qui"):
            stored.write_text(content)
            self.assertIn("missing or changed", self.night()[1])
        self.assertIn(complete, self.kept())
        self.assert_finding(self.server.doctor()["files"], "problem", "missing or cut")
        self.assertEqual(self.download(file)[0], 404)

    def test_a_damaged_backup_does_not_displace_the_last_complete_one(self) -> None:
        self.upload("quince")
        intact, damaged = (self.night()[0] for _ in range(2))
        path = self.backups / damaged
        path.write_bytes(path.read_bytes().replace(b"quince", b"quincy"))
        self.copies_of("quince")[0].unlink()

        nights = [self.night() for _ in range(3)]
        self.assertEqual(self.kept(), [intact, damaged, nights[1][0], nights[2][0]])
        self.assertIn("unreadable", nights[2][1])

    def test_an_upload_is_not_replaced_by_a_damaged_copy_of_its_content(self) -> None:
        self.upload("quince")
        self.copies_of("quince")[0].write_text("quincy")
        self.assertEqual(self.download(self.upload("quince")), (200, "quince"))

    def test_two_servers_save_into_one_folder_at_once(self) -> None:
        command = [binary(), "admin", "backup", self.backups, "--keep", "2", "--node"]
        running = [subprocess.Popen([*command, node.data]) for node in (self.server, self.node())]
        self.assertEqual([process.wait(STEP_MAX_S) for process in running], [0, 0])
        self.assertEqual(len(self.kept()), 2)

    def test_doctor_credits_no_changed_backup_and_none_of_another_store(self) -> None:
        self.server.admin("backup", str(self.backups), "--keep", "2")
        other = self.node()
        shutil.copy(self.server.data / "last-backup.json", other.data)
        self.assert_finding(other.doctor()["backup"], "warning", "of another store")

        os.utime(self.backups / self.kept()[0], (0, 0))
        self.assert_finding(self.server.doctor()["backup"], "warning", "written to afterwards")

    def test_backups_from_the_future_displace_none(self) -> None:
        future = [self.night(year=2999)[0] for _ in range(2)]
        nights = [self.night() for _ in range(3)]
        self.assertEqual(self.kept(), [nights[1][0], nights[2][0], *future])
        self.assertIn("dated later", nights[2][1])

    def test_doctor_names_a_backup_that_is_gone_or_from_the_future(self) -> None:
        self.server.admin("backup", str(self.backups), "--keep", "2")
        self.assert_finding(self.server.doctor()["backup"], "ok", "complete")
        (self.backups / self.kept()[0]).unlink()
        self.assert_finding(self.server.doctor()["backup"], "problem", "deleted or moved")

        record = {"created_us": int(time.time()) * 10**6 + 30 * DAY_US}
        (self.server.data / "last-backup.json").write_text(json.dumps(record))
        self.assert_finding(self.server.doctor()["backup"], "problem", "in the future")


class FileStorage(Installation):
    def restart_with(self, volume: pathlib.Path) -> pathlib.Path:
        """Mounts another folder for the uploads. Returns the place of the former one."""
        self.server.stop()
        former = self.uploads.rename(self.folder() / "volume")
        volume.rename(self.uploads)
        self.server.start(*self.flags())
        return former

    def assert_refused(self, finding: str) -> None:
        before = set(self.uploads.rglob("*"))
        with self.assertRaises(SlackApiError):
            self.upload("would vanish")
        self.assertEqual({file for file in self.uploads.rglob("*") if file.is_file()} - before, set())
        self.assert_finding(self.server.doctor()["files"], "problem", finding)
        self.assertIn(finding, self.health())
        self.web.chat_postMessage(channel=self.channel, text="messages need no files")

    def test_a_missing_or_foreign_volume_is_refused_until_the_right_one_is_back(self) -> None:
        file = self.upload("quince")
        self.assert_finding(self.server.doctor()["files"], "ok", "all of 1 sampled files")
        volume = self.restart_with(self.folder())
        self.assert_refused("lacks the store's mark")
        self.assertEqual(self.download(file)[0], 503)

        foreign = self.folder()
        other = self.node(f"files.folder={foreign}")
        until((foreign / "waggle-store").exists, "the other store's mark")
        other.stop()
        self.restart_with(foreign)
        self.assert_refused("belongs to another store")
        self.assertIn(b"another store's mark", self.server.run("cluster", "adopt-files").stderr)
        self.assert_refused("belongs to another store")

        self.restart_with(volume)
        self.assertEqual(self.download(file), (200, "quince"))
        self.assertEqual(self.download(self.upload("medlar")), (200, "medlar"))

    def test_an_upload_fails_at_once_when_the_volume_goes(self) -> None:
        self.upload("quince")
        self.uploads.rename(self.folder() / "volume")
        self.uploads.mkdir()
        with self.assertRaises(SlackApiError):
            self.upload("would vanish")

    def test_doctor_misses_neither_the_oldest_file_nor_a_scanner_that_is_down(self) -> None:
        for number in range(18):
            self.upload(f"file {number}")
        self.copies_of("file 0")[0].unlink()
        self.assert_finding(self.server.doctor()["files"], "problem", "missing or cut")

        scanned = self.node(f"files.scanner={self.folder()}/clamd.sock")
        self.assert_finding(scanned.doctor()["scanner"], "problem", "scan failed")

    def test_an_operator_adopts_an_empty_volume_after_a_loss(self) -> None:
        file = self.upload("quince")
        self.restart_with(self.folder())
        adopted = json.loads(self.server.cluster("adopt-files", "--json"))
        self.assertEqual((adopted["sampled"], adopted["missing"]), (1, 1))
        self.assertEqual(self.download(file)[0], 404)
        self.assertEqual(self.download(self.upload("medlar")), (200, "medlar"))


class Restores(Installation):
    def test_the_lost_period_is_named_until_it_is_confirmed(self) -> None:
        backup = self.backup()
        with zipfile.ZipFile(backup) as archive:
            created = time.gmtime(json.loads(archive.read(MANIFEST))["summary"]["created_us"] // 10**6)
        began = time.strftime("began on %Y-%m-%d at %H:%M UTC", created)
        self.assertIn(began, self.restore(backup))
        self.assertIn(began, self.health())
        self.assert_finding(self.server.doctor()["restore"], "warning", began)

        self.server.cluster("confirm-restore")
        self.server.stop()
        self.server.start(*self.flags())
        self.assertNotIn("went back", self.health())

        self.restore(self.backup())
        self.assertIn("went back", self.health(), "a confirmation covers no later restore")

    def test_a_second_restore_keeps_a_lost_period_that_is_not_confirmed(self) -> None:
        def summary(backup: pathlib.Path) -> dict:
            with zipfile.ZipFile(backup) as archive:
                return json.loads(archive.read(MANIFEST))["summary"]

        first = self.backup()
        self.restore(first)
        self.restore(self.backup())
        self.assertEqual(summary(self.backup())["lost_since_us"], summary(first)["created_us"])
        self.server.cluster("confirm-restore")
        self.assertNotIn("lost_since_us", summary(self.backup()))

    def test_no_node_starts_after_an_interrupted_restore(self) -> None:
        backup = self.backup()
        self.server.stop()
        shutil.rmtree(self.server.data)
        self.server.data.mkdir()
        (self.server.data / "store.redb.restoring").touch()
        for command in ("serve", "up"):
            words = [binary(), command, "--data", self.server.data, "--listen", "127.0.0.1:0"]
            refused = subprocess.run(words, capture_output=True, timeout=STEP_MAX_S)
            self.assertIn(b"a restore into it was interrupted", refused.stderr)

        self.server.admin("restore", str(backup), "--data", str(self.server.data), *self.flags())
        self.server.start(*self.flags())
        self.assertEqual(self.web.conversations_history(channel=self.channel)["messages"][0]["text"], "kept")

    def test_another_stores_file_storage_is_refused(self) -> None:
        self.upload("quince")
        foreign = self.folder()
        self.node(f"files.folder={foreign}")
        until((foreign / "waggle-store").exists, "the other store's mark")
        done = self.server.run(
            "admin", "restore", self.backup(), "--data", self.folder(), "--set", f"files.folder={foreign}"
        )
        self.assertIn(b"belongs to another store", done.stderr)
        self.assertEqual([file.name for file in foreign.rglob("*") if file.is_file()], ["waggle-store"])

    def test_an_erasure_reaches_the_uploads_of_the_lost_period(self) -> None:
        self.server.user("bo")
        bo = self.server.client("bo")
        bo.conversations_join(channel=self.channel)
        backup = self.backup()
        self.upload("the salary of bo", bo)
        self.upload("the menu")
        self.restore(backup)

        self.server.admin("user", "erase", "bo", "--confirm", "bo", "--files", "--workspace", "demo")
        until(lambda: not self.copies_of("the salary of bo"), "the removal of the forgotten upload")
        self.assertEqual(len(self.copies_of("the menu")), 1)

    def test_what_is_restored_belongs_to_the_owner_of_the_folder(self) -> None:
        self.upload("quince")
        backup = self.backup()
        self.server.stop()
        empty = self.folder()
        # Only root can restore for another user.
        owner = pwd.getpwnam("nobody").pw_uid if os.geteuid() == 0 else os.geteuid()
        os.chown(empty, owner, -1)
        self.server.admin("restore", str(backup), "--data", str(self.folder()), "--set", f"files.folder={empty}")
        self.assertTrue(any(file.is_file() and file.read_bytes() == b"quince" for file in empty.rglob("*")))
        self.assertEqual({file.stat().st_uid for file in empty.rglob("*")}, {owner})


class Listener(socketserver.TCPServer):
    """Stands for a server of the real installation, and counts the connections to it."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.connections = 0
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, *_: object) -> None:
        self.connections += 1


class Rehearsal(Installation):
    def listener(self) -> Listener:
        listener = self.enterContext(Listener())
        self.addCleanup(listener.shutdown)
        return listener

    def test_a_rehearsal_says_so_and_reaches_nothing_that_the_installation_uses(self) -> None:
        outside = self.listener()
        self.settings += ["outbound.private=true", "notifications.from=chat@example.org"]
        self.settings += [f"notifications.smtp_url=smtp://{outside.address}", "notifications.mail_delay_ms=1"]
        self.server.stop()
        self.server.start(*self.flags())
        ann, _ = self.server.user("ann", "--email", "ann@example.org")
        command = {"command": "/deploy", "description": "Deploys", "url": f"http://{outside.address}/"}
        make(self.server, {"display_information": {"name": "app"}, "features": {"slash_commands": [command]}})
        file = self.upload("quince")
        backup = self.backup()

        def reach_outside(node: Hosted) -> str:
            """Tries mail, an app and a directory. Returns the reason that the last has failed."""
            web = WebClient(self.web.token, base_url=node.api_url)
            web.conversations_invite(channel=self.channel, users=ann)
            web.chat_postMessage(channel=self.channel, text=f"<@{ann}> hello")
            web.api_call("chat.command", params={"channel": self.channel, "command": "/deploy"})
            ldap = ["--url", f"ldap://{outside.address}", "--base-dn", "dc=example", "--workspace", "demo"]
            return node.run("admin", "ldap", "set", *ldap).stderr.decode()

        copy = self.node()
        copy.stop()
        refused = copy.run("admin", "restore", backup, "--rehearsal", "--data", copy.data, *self.flags())
        self.assertEqual(refused.returncode, 1, "the directory is not empty")
        shutil.rmtree(copy.data)
        copy.admin("restore", str(backup), "--rehearsal", "--data", str(copy.data), *self.flags())
        shared = [f"search.url=http://{outside.address}/", f"events.kafka={outside.address}"]
        copy.start(*self.flags(*shared, f"bus.url=redis://{outside.address}"))

        for path in ("", "signin/unknown"):
            self.assertIn("Rehearsal: this is a copy", fetch(copy.base_url + path).text)
            self.assertNotIn("Rehearsal: this is a copy", fetch(self.server.base_url + path).text)
        self.assertIn("rehearsal", self.health(copy))
        self.assertIn(b"is a rehearsal", copy.run("admin", "backup", self.folder() / "copy.zip").stderr)
        self.assertIn("stays one", copy.run("cluster", "confirm-restore").stderr.decode())

        self.assertIn("rehearsal", reach_outside(copy))
        self.assertEqual(self.download(file, copy), (200, "quince"))
        web = WebClient(self.web.token, base_url=copy.api_url)
        web.files_delete(file=file)
        self.upload("a trial", web)
        until(lambda: web.search_messages(query="hello")["messages"]["total"], "the rehearsal's own index")
        copy.stop()
        self.assertEqual((outside.connections, self.copies_of("a trial")), (0, []))
        self.assertEqual(self.download(file), (200, "quince"))

        reach_outside(self.server)
        until(lambda: outside.connections >= 3, "the same actions to reach outside from the real installation")


if __name__ == "__main__":
    unittest.main()
