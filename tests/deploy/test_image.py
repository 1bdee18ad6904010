"""Tests the image, the Compose file, the checksums and the bill of materials."""

import json
import os
import shutil
import signal
import unittest
import urllib.error
from pathlib import Path

from containers import ROOT, Container, eventually, image, new_address, release, run, scratch, tools, write_certificate


class Release(unittest.TestCase):
    def test_checksums_cover_every_file(self) -> None:
        checked = run("sha256sum", "--check", "SHA256SUMS", cwd=release(), env={"LC_ALL": "C"}).splitlines()
        self.assertCountEqual(checked, [f"{file.name}: OK" for file in release().glob("waggle*")])
        self.assertEqual(len(checked), 5)

    def test_bill_of_materials_lists_only_shipped_libraries(self) -> None:
        components = json.loads(next(release().glob("*.cdx.json")).read_text())["components"]
        names = {component["purl"].partition("@")[0].removeprefix("pkg:") for component in components}
        self.assertLess({"cargo/tokio", "cargo/openssl-src", "npm/highlight.js", "npm/%40preact/signals"}, names)
        self.assertFalse(names & {"cargo/proptest", "npm/typescript"})

    def test_user_owns_only_the_volume_and_can_read_everything(self) -> None:
        self.assertEqual({entry.name: entry.uid for entry in image().entries if entry.uid}, {"var/lib/waggle": 65532})
        self.assertEqual([entry.name for entry in image().entries if not entry.mode & 0o004], [])

    def test_compose_service_serves_tls_and_keeps_its_messages(self) -> None:
        address, project = new_address(), scratch()
        shutil.copy(ROOT / "cells/package/compose.yaml", project)
        (project / "tls").mkdir()
        write_certificate(address, project / "tls/fullchain.pem", project / "tls/key.pem")
        # The nightly check `postgres` names a database.
        database = os.environ.get("POSTGRES_URL")
        if database:
            (project / ".env").write_text(f"CHAT_DATABASE_URL='{database}?sslmode=disable&schema=compose'\n")
        command = tools() / "docker-compose", "config", "--format=json"
        service = json.loads(run(*command, cwd=project, env={"CHAT_URL": f"https://{address}/"}))["services"]["waggle"]
        self.assertEqual(service["image"], image().name)
        mounts = {it["target"]: Path(it["source"]) if it["type"] == "bind" else scratch() for it in service["volumes"]}
        node = Container(address, service["environment"], mounts)
        health_check = " ".join(image().settings["Healthcheck"]["Test"][1:])
        self.addCleanup(node.stop, signal.SIGKILL)
        for texts in (["first"], ["first", "second"]):
            self.assertRaises(ChildProcessError, node.execute, health_check)
            node.start(image().settings["Cmd"])
            eventually(lambda: (node.get(f"{node.url}/readyz"), node.execute(health_check)))
            self.assertRegex(Path(f"/proc/{node.pid}/status").read_text(), r"(?s)NSpid:[^\n]*\t1\n.*CapEff:\t0+\n")
            self.assertIn(f"https://{address}/", node.execute("waggle admin user link admin --workspace demo"))
            token = node.execute("waggle admin token create --workspace demo --user admin")
            channel = node.call(token, "chat.postMessage", channel="general", text=texts[-1])["channel"]
            self.assertEqual(node.texts(token, channel)[-len(texts) :], texts)
            self.assertRaises(urllib.error.HTTPError, node.get, f"{node.url}/metrics")
            self.assertEqual(node.stop(), 0)
        self.assertEqual((mounts["/var/lib/waggle"] / "data/store.redb").exists(), not database)
