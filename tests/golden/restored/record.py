#!/usr/bin/env python3
"""Records cluster.zip with a released binary whose stores have no identity: record.py WAGGLE.

The archive has the backup of a cluster of three cells, and a data directory into which the same binary has restored
it. That directory has the search index of the cluster's later history.
"""

import contextlib
import json
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
import zipfile
from collections.abc import Iterator
from pathlib import Path

WORKSPACES = 4


def admin(*words: str | Path) -> str:
    return subprocess.run([sys.argv[1], "admin", *words], check=True, capture_output=True, text=True).stdout.strip()


@contextlib.contextmanager
def running(data: Path, *words: str) -> Iterator[str]:
    """Runs a node or a cluster until its search indexes are current. Yields the URL of its Web API."""
    command = [sys.argv[1], *words, "--data", data, "--listen", "127.0.0.1:0", "--bootstrap", "none"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            yield json.loads(process.stdout.readline())["api_url"]
            time.sleep(2)
            while "indexing" in admin("--node", data / "operator.sock", "search", "status", "--json"):
                time.sleep(0.2)
        finally:
            process.terminate()


def call(url: str, method: str, **arguments: str) -> dict:
    with urllib.request.urlopen(url + method, urllib.parse.urlencode(arguments).encode()) as response:
        answer = json.load(response)
    assert answer["ok"], answer
    return answer


def record(folder: Path) -> None:
    cluster, out, members, doomed = folder / "cluster", folder / "out", [], []
    node = cluster / "operator.sock"
    out.mkdir()
    with running(cluster, "up", "--cells", "3", "--nodes", "1") as url:
        for name in (f"team{number}" for number in range(WORKSPACES)):
            admin("--node", node, "workspace", "create", name)
            user = admin("--node", node, "user", "create", "ada", "--workspace", name)
            token = admin("--node", node, "token", "create", "--user", user, "--workspace", name)
            channel = call(url, "conversations.create", token=token, name="work")["channel"]["id"]
            members.append({"token": token, "channel": channel})
            call(url, "chat.postMessage", text="note kept", **members[-1])
            doomed.append(call(url, "chat.postMessage", text="note deleted later", **members[-1])["ts"])
        admin("--node", node, "backup", out / "backup.zip")
        for member, ts in zip(members, doomed, strict=True):
            call(url, "chat.delete", ts=ts, **member)
    admin("restore", out / "backup.zip", "--data", out / "data")
    shutil.copytree(cluster / "node-1/search", out / "data/search")
    with running(out / "data", "serve"):
        pass
    (out / "members.json").write_text(json.dumps(members))
    with zipfile.ZipFile(Path(__file__).with_name("cluster.zip"), "w", zipfile.ZIP_DEFLATED) as archive:
        for path in sorted(out.rglob("*")):
            if path.is_file() and not path.name.endswith("lock"):
                archive.write(path, path.relative_to(out))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        record(Path(temporary))
