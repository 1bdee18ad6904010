"""The rows of the Web API: how many calls a second a node answers on one core, beside a handler that does nothing."""
import json
import os
import subprocess

import machine
import programs
from machine import rss_kib
from node import PLAIN, Node, Town
from rows import Samples, rounded, wait_until_quiet

# Calls under way, each on a connection of its own.
CONNECTIONS = (1, 16, 256)
SECONDS = 2


def calls(port, connections, method, args, token, seconds=SECONDS):
    """Calls a method again and again; answers what `web` saw."""
    body = json.dumps(args)
    head = [f"POST /api/{method} HTTP/1.1", "host: 127.0.0.1", f"authorization: Bearer {token}",
            "content-type: application/json; charset=utf-8", f"content-length: {len(body)}"]
    path = os.path.join(machine.OUT, "request.txt")
    with open(path, "w") as file:
        file.write("\r\n".join(head) + "\r\n\r\n" + body)
    command = ["taskset", "-c", "1", os.path.join(machine.OUT, "web"), str(port), str(connections), str(seconds), path]
    run = subprocess.run(command, check=True, capture_output=True, text=True, timeout=machine.STEP_S)
    return json.loads(run.stdout)


def figures(name, said):
    per_s = (said["answers"] - said["refused"]) / said["wall_s"]
    return rounded({f"{name}_per_s": per_s, f"{name}_p50_ms": said["p50_ms"], f"{name}_p99_ms": said["p99_ms"],
                    f"{name}_refused": said["refused"]})


class Bare(machine.Process):
    """A handler that does nothing, on the server's core."""

    def __init__(self):
        super().__init__([programs.path("BARE_BENCH")], 0, "bare")
        self.port = int(self.line())


def posts(repeats, scale):
    """api-posts: `chat.postMessage`, each answered when it is on disk."""
    samples = Samples("api-posts")
    for _ in range(repeats):
        with Bare() as bare, Node(0, PLAIN) as node:
            town = Town(node, 1, [[0]])
            args = {"channel": town.channels[0], "text": "x" * 128}
            for connections in CONNECTIONS:
                seconds = SECONDS * scale
                floor = calls(bare.port, connections, "chat.postMessage", args, town.tokens[0], seconds)
                ours = calls(node.port, connections, "chat.postMessage", args, town.tokens[0], seconds)
                samples.add(**figures(f"bare{connections}", floor), **figures(f"post{connections}", ours))
    return samples


def reads(repeats, scale):
    """api-reads: `conversations.history`, 100 messages a page; `rtm.start` of a workspace of 5,000 users."""
    samples, users = Samples("api-reads"), int(5000 * scale)
    with Node(0, PLAIN) as node:
        town = Town(node, users, [[0]])
        channel, token = town.channels[0], town.tokens[0]
        calls(node.port, 16, "chat.postMessage", {"channel": channel, "text": "x" * 128}, token, 1)
        wait_until_quiet(node)
        for _ in range(repeats):
            page = calls(node.port, 16, "conversations.history", {"channel": channel, "limit": 100}, token)
            start = calls(node.port, 1, "rtm.start", {}, token)
            samples.add(**figures("page", page), **figures("start", start), start_bytes=start["bytes"],
                        rss_mib=rss_kib(node.pid) // 1024)
    return samples


ROWS = {"api-posts": posts, "api-reads": reads}
