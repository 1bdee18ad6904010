"""Tests that Waggle works when it is installed outside the checkout.

    python3 tests/package.py Packages        the archive and the Debian package; set WAGGLE_BINARY to skip the build
    python3 tests/package.py CargoInstall    `cargo install` from the checkout's last commit

WAGGLE_INSTALL_PROFILE selects another Cargo profile than `release` for `cargo install`.
The tests unpack into a temporary directory and install nothing on the system.
"""

import json
import os
import re
import select
import shutil
import subprocess
import tempfile
import tomllib
import unittest
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# A node that takes longer than this for one step is considered hung.
TIMEOUT_S = 60
# The files of both packages, relative to the installation prefix.
FILES = {
    "bin/waggle",
    "lib/systemd/system/waggle-backup.service",
    "lib/systemd/system/waggle-backup.timer",
    "lib/systemd/system/waggle.service",
    "lib/sysusers.d/waggle.conf",
    "share/bash-completion/completions/waggle",
    "share/doc/waggle/LICENSE",
    "share/doc/waggle/THIRD-PARTY-NOTICES",
    "share/doc/waggle/default.toml",
    "share/doc/waggle/waggle.toml",
    "share/fish/vendor_completions.d/waggle.fish",
    "share/waggle/production/cluster.conf",
    "share/waggle/production/envoy-cells.yaml",
    "share/waggle/production/envoy.yaml",
    "share/waggle/production/waggle-envoy.service",
    "share/waggle/production/waggle-postgres.toml",
    "share/waggle/production/waggle.toml",
}


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    """Runs a command and returns its standard output. Fails if the command does."""
    environment = os.environ | (env or {})
    return subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def files_under(directory: Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file()}


class InstallTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-install-")))

    def assert_accepts_a_post(self, binary: Path, *arguments: str | Path) -> None:
        """Starts a node on a free port and a temporary data directory, posts a message and reads it back."""
        command = [binary, "serve", *arguments, "--listen", "127.0.0.1:0", "--data", self.directory / "data"]
        command += ["--set", "log.filter=error"]
        node = self.enterContext(subprocess.Popen(command, cwd=self.directory, stdout=subprocess.PIPE))
        self.addCleanup(node.kill)
        self.assertTrue(select.select([node.stdout], [], [], TIMEOUT_S)[0], "the node did not become ready")
        ready = json.loads(node.stdout.readline())
        admin = [binary, "admin", "--node", ready["operator"]]
        token = run(*admin, "token", "create", "--workspace", "demo", "--user", "admin")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def call(method: str, **fields: str) -> dict:
            headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
            request = urllib.request.Request(ready["api_url"] + method, json.dumps(fields).encode(), headers)
            with opener.open(request, timeout=TIMEOUT_S) as response:
                reply = json.load(response)
            self.assertTrue(reply["ok"], reply)
            return reply

        channel = call("chat.postMessage", channel="general", text="installed")["channel"]
        self.assertEqual(call("conversations.history", channel=channel)["messages"][0]["text"], "installed")
        node.terminate()
        self.assertEqual(node.wait(TIMEOUT_S), 0)


class Packages(InstallTest):
    @classmethod
    def setUpClass(cls) -> None:
        if built := os.environ.get("WAGGLE_PACKAGES"):
            cls.packages = Path(built)
            return
        cls.packages = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="waggle-packages-")))
        run(ROOT / "cells/package/build", cls.packages, env={"WAGGLE_GZIP_LEVEL": "1"})

    def assert_names_third_parties(self, notices: str) -> None:
        """Checks for crates, bundled C libraries and the web client's libraries, and for their licence texts."""
        for pattern in (
            r"^foca \S+: MPL-2.0\n(    .*\n)?    https://",
            r"^Mozilla Public License Version 2.0$",
            r"^tokio-\S+/LICENSE$",
            r"^aws-lc-sys-\S+/aws-lc/LICENSE$",
            r"^openssl-src-\S+/openssl/LICENSE.txt$",
            r"^rdkafka-sys-\S+/librdkafka/LICENSES.txt$",
            r"^libz-sys-\S+/zlib/LICENSE$",
            r"Jean-loup Gailly and Mark Adler",
            r"^zstd-sys-\S+/zstd/LICENSE$",
            r"^==== preact ====$",
        ):
            self.assertTrue(re.search(pattern, notices, re.MULTILINE), f"the notices lack {pattern}")
        self.assertFalse(re.search(r"^(proptest|cells) \d", notices, re.MULTILINE), "the notices list too much")

    def assert_installation_works(self, unpacked: Path, prefix: str, config: Path) -> None:
        """Checks the files in `unpacked`, which the package would install under `prefix`."""
        self.assertEqual((unpacked / "share/doc/waggle/LICENSE").read_text(), (ROOT / "LICENSE").read_text())
        self.assert_names_third_parties((unpacked / "share/doc/waggle/THIRD-PARTY-NOTICES").read_text("utf-8"))
        for shell in ("bash-completion", "zsh", "fish"):
            (completions,) = (unpacked / "share" / shell).glob("*/*")
            self.assertIn("serve", completions.read_text())
        self.assertEqual(tomllib.loads(config.read_text())["node"]["data"], "/var/lib/waggle")

        unit = (unpacked / "lib/systemd/system/waggle.service").read_text()
        self.assertIn(f"\nExecStart={prefix}/bin/waggle serve --config /etc/waggle/waggle.toml\n", unit)
        if shutil.which("systemd-analyze"):
            # systemd-analyze requires the binary to exist, so it checks copies of the units that name the unpacked one.
            copies = []
            for original in (unpacked / "lib/systemd/system").iterdir():
                copies.append(self.directory / original.name)
                copies[-1].write_text(original.read_text().replace(f"ExecStart={prefix}/", f"ExecStart={unpacked}/"))
            result = subprocess.run(["systemd-analyze", "verify", *copies], capture_output=True, text=True)
            self.assertEqual(result.returncode, 0, result.stderr)
            # An unknown key only produces a warning.
            self.assertNotRegex(result.stderr, r"waggle(-backup)?\.(service|timer)")

        sections = run("readelf", "--sections", "--wide", unpacked / "bin/waggle")
        self.assertIn(".symtab", sections)
        self.assertNotIn(".debug_info", sections)
        self.assert_accepts_a_post(unpacked / "bin/waggle", "--config", config)

    def test_archive(self) -> None:
        (archive,) = self.packages.glob("*.tar.gz")
        unpacked = self.directory / "local"
        unpacked.mkdir()
        run("tar", "--extract", "--file", archive, "--strip-components=1", "--directory", unpacked)
        self.assertEqual(files_under(unpacked), FILES | {"share/zsh/site-functions/_waggle"})
        self.assert_installation_works(unpacked, "/usr/local", unpacked / "share/doc/waggle/waggle.toml")

    @unittest.skipUnless(shutil.which("dpkg-deb"), "needs dpkg-deb")
    def test_debian_package(self) -> None:
        (package,) = self.packages.glob("*.deb")
        root = self.directory / "root"
        run("dpkg-deb", "--raw-extract", package, root)
        self.assertEqual(files_under(root / "usr"), FILES | {"share/zsh/vendor-completions/_waggle"})
        self.assertEqual(files_under(root / "DEBIAN"), {"control", "conffiles", "postinst", "prerm", "postrm"})
        self.assertRegex(run("dpkg-deb", "--field", package, "Depends"), r"^libc6 \(>= 2\.\d+\)")
        self.assert_installation_works(root / "usr", "/usr", root / "etc/waggle/waggle.toml")


class CargoInstall(InstallTest):
    def test_install_from_git(self) -> None:
        profile = f"--profile={os.environ.get('WAGGLE_INSTALL_PROFILE', 'release')}"
        run("cargo", "install", "--locked", profile, "--git", ROOT.as_uri(), "--root", self.directory, "cells")
        self.assert_accepts_a_post(self.directory / "bin/waggle")
        commit = run("git", "-C", ROOT, "rev-parse", "HEAD")[:8]
        self.assertIn(f"({commit})", run(self.directory / "bin/waggle", "--version"))


if __name__ == "__main__":
    unittest.main()
