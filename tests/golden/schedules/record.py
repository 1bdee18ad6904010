#!/usr/bin/env python3
"""Records data.zip with the release 427d8617, in which users have no time zones: record.py WAGGLE.

A user has a Do Not Disturb schedule with a fixed offset, and a daily reminder that is due after the node has stopped.
"""

import json
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request
import zipfile
from pathlib import Path


def fill(data: Path, url: str) -> dict:
    def admin(*words: str) -> str:
        command = [sys.argv[1], "admin", "--node", data / "operator.sock", *words]
        return subprocess.check_output(command, text=True).strip()

    def call(method: str, **arguments: str) -> dict:
        body = urllib.parse.urlencode({"token": token, **arguments}).encode()
        with urllib.request.urlopen(url + method, body) as response:
            answer = json.load(response)
        assert answer["ok"], answer
        return answer

    admin("workspace", "create", "team")
    user = admin("user", "create", "ada", "--workspace", "team")
    token = admin("token", "create", "--user", user, "--workspace", "team")
    call("users.prefs.set", prefs=json.dumps({"dnd_enabled": True, "dnd_tz_offset": 7200}))
    reminder = call("reminders.add", text="tea", time="60", recurrence='{"frequency": "daily"}')["reminder"]
    return {"token": token, "time": reminder["time"]}


def record(data: Path) -> None:
    command = [sys.argv[1], "serve", "--data", data, "--listen", "127.0.0.1:0", "--bootstrap", "none"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            recorded = fill(data, json.loads(process.stdout.readline())["api_url"])
        finally:
            process.terminate()
    with zipfile.ZipFile(Path(__file__).with_name("data.zip"), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("recorded.json", json.dumps(recorded))
        for path in sorted(data.rglob("*")):
            if path.is_file() and not path.name.endswith(("lock", "reserve")):
                archive.write(path, path.relative_to(data))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        record(Path(temporary) / "data")
