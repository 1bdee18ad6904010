"""Compares the import of a Mattermost export with that of a Slack export with the same messages.

    WAGGLE=target/release/waggle python3 tests/benches/mattermost.py 100000 1000000

Prints, for each size and format, the rate and the peak memory of the importing process.
"""

import contextlib
import json
import math
import os
import pathlib
import select
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Iterator

import archive

THREAD = 10
POLL_S = 0.1


def write(path: pathlib.Path, messages: int) -> None:
    """The messages of `archive.write`, with the channels mixed and out of time order, as Mattermost lists them."""
    users = [f"user{number}" for number in range(archive.USERS)]
    channels = [f"channel-{number}" for number in range(archive.CHANNELS)]
    each = messages // len(channels)

    def post(channel: str, number: int) -> dict:
        seconds = archive.BEGAN_S + 60 + number * archive.DAYS * 86400 // each
        text = f"message {number} of {channel}: " + "the usual words of people at work " * 3
        fields = {"user": users[number * 7 % len(users)], "message": text, "create_at": seconds * 1000, "edit_at": 0}
        if number % 20 == 0:
            fields["reactions"] = [{"user": user, "emoji_name": "tada"} for user in users[:2]]
        return fields

    def lines() -> Iterator[tuple[str, object]]:
        yield "version", 1
        for channel in channels:
            yield "channel", {"team": "bench", "name": channel, "type": "O"}
        teams = [{"name": "bench", "channels": [{"name": channel} for channel in channels]}]
        for user in users:
            yield "user", {"username": user, "email": f"{user}@example.org", "teams": teams}
        # A step without a common divisor visits every number once, and needs no list of them.
        step = next(step for step in range(each * 5 // 8 + 1, 2 * each + 2) if math.gcd(step, each) == 1)
        for number in (at * step % each for at in range(each)):
            for channel in channels if number % THREAD != THREAD - 1 else []:
                has_reply = number % THREAD == 0 and number + THREAD - 1 < each
                replies = [post(channel, number + THREAD - 1)] if has_reply else []
                place = {"team": "bench", "channel": channel, "type": "", "props": {}}
                yield "post", {**place, **post(channel, number), "replies": replies}

    with (
        zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as export,
        export.open("import.jsonl", "w", force_zip64=True) as file,
    ):
        for kind, fields in lines():
            file.write(json.dumps({"type": kind, kind: fields}).encode() + b"\n")


def measure(waggle: str, folder: pathlib.Path, export: pathlib.Path, messages: int) -> dict:
    """Imports into a new node. Returns the figures."""
    serve = [waggle, "serve", "--listen", "127.0.0.1:0", "--data", folder]
    with subprocess.Popen(serve, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as node:
        try:
            admin = [waggle, "admin", "--json", "--node", json.loads(node.stdout.readline())["operator"]]
            subprocess.run([*admin, "workspace", "create", "bench"], check=True, capture_output=True)
            began = time.monotonic()
            command = [*admin, "import", export, "--workspace", "bench"]
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as importer:
                # The peak in the resource usage would include this program's own, from before the exec.
                peak_kib = 0
                while not select.select([importer.stdout], [], [], POLL_S)[0]:
                    with contextlib.suppress(TypeError):  # the process has just ended
                        peak_kib = archive.peak_kib(importer.pid)
                summary = json.loads(importer.stdout.read())
                _, _, used = os.wait4(importer.pid, 0)
            seconds = time.monotonic() - began
        finally:
            node.terminate()
    assert summary["messages"]["new"] == messages and not summary["skipped"], summary
    cpu_s = round(used.ru_utime + used.ru_stime, 1)
    return {"per_s": round(messages / seconds), "importer_cpu_s": cpu_s, "importer_peak_mib": peak_kib >> 10}


def main() -> None:
    for size in sys.argv[1:]:
        messages = int(size) // archive.CHANNELS * archive.CHANNELS
        for name, generate in (("slack", archive.write), ("mattermost", write)):
            with tempfile.TemporaryDirectory() as temporary:
                folder = pathlib.Path(temporary)
                generate(folder / "export.zip", messages)
                figures = measure(os.environ["WAGGLE"], folder / "data", folder / "export.zip", messages)
                print(json.dumps({"format": name, "messages": messages, **figures}), flush=True)


if __name__ == "__main__":
    main()
