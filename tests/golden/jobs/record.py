#!/usr/bin/env python3
"""Records backup.zip with the release 427d8617, which has no due rows for retention and no shards: record.py WAGGLE.

The workspace `fleeting` has a period of one second, and a message that no pass has seen. The workspace `lasting` has a
file that waits for its scan.
"""

import json
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request
from pathlib import Path


def fill(data: Path, url: str) -> None:
    def admin(*words: str) -> str:
        command = [sys.argv[1], "admin", "--node", str(data / "operator.sock"), *words]
        return subprocess.check_output(command, text=True).strip()

    def call(method: str, **arguments: str) -> dict:
        with urllib.request.urlopen(url + method, urllib.parse.urlencode(arguments).encode()) as response:
            answer = json.load(response)
        assert answer["ok"], answer
        return answer

    for name in ("fleeting", "lasting"):
        admin("workspace", "create", name)
        admin("user", "create", "ada", "--workspace", name)
        token = admin("token", "create", "--user", "ada", "--workspace", name)
        channel = call("conversations.create", token=token, name="work")["channel"]["id"]
        call("chat.postMessage", token=token, channel=channel, text="note")
    upload = call("files.getUploadURLExternal", token=token, filename="note.bin", length="4")
    urllib.request.urlopen(upload["upload_url"], b"note").close()
    call("files.completeUploadExternal", token=token, files=json.dumps([{"id": upload["file_id"]}]), channel_id=channel)
    admin("workspace", "retention", "1s", "--workspace", "fleeting")
    backup = Path(__file__).resolve().with_name("backup.zip")
    backup.unlink(missing_ok=True)
    admin("backup", str(backup))


def record(data: Path) -> None:
    command = [sys.argv[1], "serve", "--data", str(data), "--listen", "127.0.0.1:0", "--bootstrap", "none"]
    command += ["--set", f"files.scanner={data}/missing.sock"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            fill(data, json.loads(process.stdout.readline())["api_url"])
        finally:
            process.terminate()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        record(Path(temporary) / "data")
