"""The servers that the comparison measures, behind one interface: Waggle, and nats-server with or without JetStream."""

import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import machine
from machine import Process
from node import PLAIN, Node, Town, metrics, write_lines

NATS_VERSION = "2.15.2"
SERVERS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "waggle-servers" / "dist"
START_SECONDS_MAX = 30
UNINDEXED = {"search.enabled": "false"}
# A server is quiet if it uses less than this share of a core for this long. Pings to 10,000 clients stay below it, and
# the time exceeds a log consumer's pause between rounds.
QUIET_CORES, QUIET_SECONDS = 0.15, 0.4
# Waggle's store writes a checkpoint after 2 s without a commit. After fewer posts than this, waiting for it would
# mostly measure pings.
CHECKPOINT_SECONDS, CHECKPOINT_POSTS_MIN = 2, 500

# The members of each channel, by their numbers.
Members = list[list[int]]


def connect(port: int) -> socket.socket:
    """Connects to a server on loopback that may still be starting."""
    deadline = time.monotonic() + START_SECONDS_MAX
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port), timeout=START_SECONDS_MAX)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


class Subject:
    """A server with users and channels. `start` returns its process, whose `port` takes the load program's sockets."""

    # The protocol that the load program speaks.
    protocol = "waggle"
    channels: list[str]
    port: int

    def start(self, core: int | None) -> Process:
        raise NotImplementedError

    def hellos(self, users: range, is_listener: bool) -> str:
        """Returns a file with the first frame of each of these users."""
        raise NotImplementedError

    def close(self) -> None:
        """Removes the server's data."""

    def has_backlog(self) -> bool:
        """Returns whether the running server reports work that it has yet to do."""
        return False

    def catch_up(self, server: Process) -> None:
        """Waits for deferred work: the backlog, and what only CPU time shows, such as merges and garbage collection."""
        deadline, had_backlog = time.monotonic() + machine.STEP_S, self.has_backlog()
        while time.monotonic() < deadline:
            before_s = server.cpu_s()
            time.sleep(QUIET_SECONDS)
            is_quiet, has_backlog = server.cpu_s() - before_s < QUIET_CORES * QUIET_SECONDS, self.has_backlog()
            if is_quiet and not had_backlog and not has_backlog:
                return
            had_backlog = has_backlog
        raise RuntimeError(f"{self.protocol} is still busy or behind after {machine.STEP_S} s")

    def watch(self, sockets: int, users: range, core: int | None) -> machine.Watch:
        os.environ["LOAD_PROTOCOL"] = self.protocol
        try:
            return machine.Watch(self.port, sockets, self.hellos(users, is_listener=True), core)
        finally:
            del os.environ["LOAD_PROTOCOL"]

    def post(self, targets: Members, load: tuple[int, int, int], core: int | None) -> dict:
        """Posts from the first users, each to its channels. `load` is the window, the rate and the count."""
        lines = write_lines("channels.txt", [" ".join(self.channels[c] for c in own) for own in targets])
        os.environ["LOAD_PROTOCOL"] = self.protocol
        try:
            hellos = self.hellos(range(len(targets)), is_listener=False)
            return machine.post(self.port, len(targets), hellos, lines, *load, core=core)
        finally:
            del os.environ["LOAD_PROTOCOL"]


class Template:
    """A data directory with users and channels, of which each Waggle subject gets a copy."""

    def __init__(self, users: int, members: Members) -> None:
        self.data = tempfile.mkdtemp(prefix="data-", dir=machine.OUT)
        with Node(None, {**PLAIN, **UNINDEXED}, self.data) as node:
            self.town = Town(node, users, members)
            node.child.terminate()
            node.child.wait(START_SECONDS_MAX)

    def close(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)


class Waggle(Subject):
    """A node of this binary. Every start is a new process on the same data."""

    # The number of acknowledged posts, over all starts.
    posted = 0
    checkpoint_at = 0.0

    def __init__(self, binary: str, settings: dict, template: Template) -> None:
        self.binary, self.settings = binary, {**PLAIN, **settings}
        self.town, self.channels = template.town, template.town.channels
        self.data = tempfile.mkdtemp(prefix="data-", dir=machine.OUT)
        shutil.copytree(template.data, self.data, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock"))
        # The first start works off the backlog of the set-up.
        with self.start(None) as node:
            self.catch_up(node)
        os.sync()

    def start(self, core: int | None) -> Node:
        default, machine.WAGGLE = machine.WAGGLE, self.binary
        try:
            node = Node(core, self.settings, self.data)
        finally:
            machine.WAGGLE = default
        self.node, self.port = node, node.port
        return node

    def post(self, targets: Members, load: tuple[int, int, int], core: int | None) -> dict:
        sent = super().post(targets, load, core)
        self.posted += sent["acked"]
        if sent["acked"] >= CHECKPOINT_POSTS_MIN:
            self.checkpoint_at = time.monotonic() + CHECKPOINT_SECONDS
        return sent

    def has_backlog(self) -> bool:
        if time.monotonic() < self.checkpoint_at:
            return True
        values, gauge = metrics(self.port), "waggle_consumer_logs_behind"
        if any(logs for name, logs in values.items() if name.startswith(gauge)):
            return True
        if gauge + '{consumer="search"}' not in values:
            return False
        index = self.node.ask_all([("search.status", {})])[0]["nodes"][0]
        return index["state"] != "current" or index["messages"] < self.posted

    def hellos(self, users: range, is_listener: bool) -> str:
        return self.town.hellos(manual=not is_listener, users=users)

    def close(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)


class Nats(Subject):
    """nats-server over WebSocket. With JetStream, it syncs each message to disk before it acknowledges it."""

    def __init__(self, is_durable: bool, users: int, members: Members) -> None:
        self.protocol, self.data = "jetstream" if is_durable else "nats", Path(tempfile.mkdtemp(dir=machine.OUT))
        self.channels = [f"chat.{number}" for number in range(len(members))]
        self.subscriptions: list[list[str]] = [[] for _ in range(users)]
        for channel, own in zip(self.channels, members, strict=True):
            for user in own:
                self.subscriptions[user].append(channel)
        self.binary = SERVERS / f"nats-{NATS_VERSION}" / "nats-server"
        if not self.binary.exists():
            install = ["go", "install", f"github.com/nats-io/nats-server/v2@v{NATS_VERSION}"]
            subprocess.run(install, env={**os.environ, "GOBIN": str(self.binary.parent)}, check=True)

    def start(self, core: int | None) -> Process:
        port, self.port, config = machine.free_port(), machine.free_port(), self.data / "nats.conf"
        shutil.rmtree(self.data / "jetstream", ignore_errors=True)
        lines = [f"listen: 127.0.0.1:{port}", 'ping_interval: "600s"', "max_connections: 100000"]
        lines.append(f'websocket {{ listen: "127.0.0.1:{self.port}", no_tls: true, compression: false }}')
        if self.protocol == "jetstream":
            lines.append(f'jetstream {{ store_dir: "{self.data}", sync_interval: always }}')
        config.write_text("\n".join(lines))
        server = Process([str(self.binary), "-c", str(config)], core, "nats")
        try:
            connect(self.port).close()
            if self.protocol == "jetstream":
                create_stream(port)
        except BaseException:
            server.kill()
            raise
        return server

    def hellos(self, users: range, is_listener: bool) -> str:
        def hello(user: int) -> str:
            # Without JetStream, the acknowledgement is the +OK of verbose mode.
            options = {"verbose": self.protocol == "nats" and not is_listener, "echo": False}
            # A Waggle session also follows its user's and its workspace's log.
            subjects = [f"user.{user}", "workspace", *self.subscriptions[user]] if is_listener else [f"ack.{user}"]
            subscribe = "".join(f"SUB {subject} {number}\r\n" for number, subject in enumerate(subjects))
            return f"CONNECT {json.dumps(options)}\r\n{subscribe}PING\r\n".encode().hex()

        return write_lines(f"hellos-nats-{is_listener}.txt", map(hello, users))

    def close(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)


def create_stream(port: int) -> None:
    stream = json.dumps({"name": "chat", "subjects": ["chat.*"], "storage": "file"})
    request = f"PUB $JS.API.STREAM.CREATE.chat reply {len(stream)}\r\n{stream}\r\n"
    with connect(port) as connection:
        connection.sendall(f'CONNECT {{"verbose":false}}\r\nSUB reply 1\r\n{request}'.encode())
        reply = next(line for line in connection.makefile() if line.startswith("{"))
    if "error" in json.loads(reply):
        raise RuntimeError(f"cannot create the stream: {reply}")
