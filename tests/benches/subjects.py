"""The servers that the comparison measures, behind one interface: Waggle, nats-server and Centrifugo."""

import base64
import hmac
import json
import os
import secrets
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import machine
from machine import Process
from node import OPERATORS, PLAIN, Node, Town, field, metrics, varint, write_lines

NATS_VERSION = "2.15.2"
CENTRIFUGO_VERSION = "6.9.1"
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

    def load_environment(self) -> dict[str, str]:
        return {"LOAD_PROTOCOL": self.protocol}

    def watch(self, sockets: int, users: range, core: int | None) -> machine.Watch:
        return machine.Watch(self.port, sockets, self.hellos(users, is_listener=True), core, self.load_environment())

    def post(self, targets: Members, load: tuple[int, int, int], core: int | None) -> dict:
        """Posts from the first users, each to its channels. `load` is the window, the rate and the count."""
        lines = write_lines("channels.txt", [" ".join(self.channels[c] for c in own) for own in targets])
        hellos = self.hellos(range(len(targets)), is_listener=False)
        return machine.post(self.port, len(targets), hellos, lines, *load, core, self.load_environment())


class Template:
    """A data directory with users and channels, of which each subject gets a copy."""

    def __init__(self, users: int, members: Members) -> None:
        self.data = tempfile.mkdtemp(prefix="data-", dir=machine.OUT)
        with Node(None, {**PLAIN, **UNINDEXED, "actors.overload_delay_ms": 0}, self.data) as node:
            self.town = Town(node, users, [own[:1] for own in members])
            with ThreadPoolExecutor(OPERATORS) as pool:
                list(pool.map(self.invite, self.town.channels, members))
            node.child.terminate()
            node.child.wait(START_SECONDS_MAX)

    def invite(self, channel: str, members: list[int]) -> None:
        """The first member invites the others. An operator's command for each would also write to the audit log."""
        if users := ",".join(self.town.users[user] for user in members[1:]):
            url = f"http://127.0.0.1:{self.town.node.port}/api/conversations.invite"
            body = json.dumps({"channel": channel, "users": users}).encode()
            headers = {"Authorization": f"Bearer {self.town.tokens[members[0]]}", "Content-Type": "application/json"}
            with urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=machine.STEP_S) as response:
                if not (reply := json.load(response))["ok"]:
                    raise RuntimeError(f"an invitation failed: {reply}")

    def close(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)


class Waggle(Subject):
    """A node. Every start is a new process on the same data."""

    # The number of acknowledged posts, over all starts.
    posted = 0
    checkpoint_at = 0.0

    def __init__(self, settings: dict, template: Template, binary: str | None = None) -> None:
        self.settings, self.binary = {**PLAIN, **settings}, binary
        self.town, self.channels = template.town, template.town.channels
        self.data = tempfile.mkdtemp(prefix="data-", dir=machine.OUT)
        shutil.copytree(template.data, self.data, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock"))
        # The first start works off the backlog of the set-up.
        with self.start(None) as node:
            self.catch_up(node)
        os.sync()

    def start(self, core: int | None) -> Node:
        node = Node(core, self.settings, self.data, self.binary)
        self.node, self.port = node, node.port
        # The start commits too.
        self.checkpoint_at = time.monotonic() + CHECKPOINT_SECONDS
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


def go_install(directory: str, module: str, version: str) -> str:
    """Builds the program of a module whose path ends in its major version, unless it is cached. Returns its path."""
    binary = SERVERS / f"{directory}-{version}" / module.split("/")[-2]
    if not binary.exists():
        environment = {**os.environ, "GOBIN": str(binary.parent)}
        subprocess.run(["go", "install", f"{module}@v{version}"], env=environment, check=True)
    return str(binary)


class Peer(Subject):
    """A server that knows no members. Each client names its subscriptions when it connects."""

    def __init__(self, binary: str, users: int, members: Members) -> None:
        self.binary, self.data = binary, Path(tempfile.mkdtemp(dir=machine.OUT))
        self.channels = [f"chat.{number}" for number in range(len(members))]
        # A Waggle session also follows its user's and its workspace's log.
        self.subscriptions = [[f"user.{user}", "workspace"] for user in range(users)]
        for channel, own in zip(self.channels, members, strict=True):
            for user in own:
                self.subscriptions[user].append(channel)

    def launch(self, config: Path, core: int | None, prepare: Callable[[], None] = lambda: None) -> Process:
        """Starts the server, and calls `prepare` once it listens."""
        server = Process([self.binary, "-c", str(config)], core, self.protocol)
        try:
            connect(self.port).close()
            prepare()
        except BaseException:
            server.kill()
            raise
        return server

    def close(self) -> None:
        shutil.rmtree(self.data, ignore_errors=True)


class Nats(Peer):
    """nats-server over WebSocket. With JetStream, it syncs each message to disk before it acknowledges it."""

    def __init__(self, is_durable: bool, users: int, members: Members) -> None:
        super().__init__(go_install("nats", "github.com/nats-io/nats-server/v2", NATS_VERSION), users, members)
        self.protocol = "jetstream" if is_durable else "nats"

    def start(self, core: int | None) -> Process:
        port, self.port, config = machine.free_port(), machine.free_port(), self.data / "nats.conf"
        shutil.rmtree(self.data / "jetstream", ignore_errors=True)
        lines = [f"listen: 127.0.0.1:{port}", 'ping_interval: "600s"', "max_connections: 100000"]
        lines.append(f'websocket {{ listen: "127.0.0.1:{self.port}", no_tls: true, compression: false }}')
        if self.protocol == "jetstream":
            lines.append(f'jetstream {{ store_dir: "{self.data}", sync_interval: always }}')
        config.write_text("\n".join(lines))
        return self.launch(config, core, lambda: create_stream(port) if self.protocol == "jetstream" else None)

    def hellos(self, users: range, is_listener: bool) -> str:
        def hello(user: int) -> str:
            # Without JetStream, the acknowledgement is the +OK of verbose mode.
            options = {"verbose": self.protocol == "nats" and not is_listener, "echo": False}
            subjects = self.subscriptions[user] if is_listener else [f"ack.{user}"]
            subscribe = "".join(f"SUB {subject} {number}\r\n" for number, subject in enumerate(subjects))
            return f"CONNECT {json.dumps(options)}\r\n{subscribe}PING\r\n".encode().hex()

        return write_lines(f"hellos-nats-{is_listener}.txt", map(hello, users))


def create_stream(port: int) -> None:
    stream = json.dumps({"name": "chat", "subjects": ["chat.*"], "storage": "file"})
    request = f"PUB $JS.API.STREAM.CREATE.chat reply {len(stream)}\r\n{stream}\r\n"
    with connect(port) as connection:
        connection.sendall(f'CONNECT {{"verbose":false}}\r\nSUB reply 1\r\n{request}'.encode())
        reply = next(line for line in connection.makefile() if line.startswith("{"))
    if "error" in json.loads(reply):
        raise RuntimeError(f"cannot create the stream: {reply}")


class Centrifugo(Peer):
    """Centrifugo over protobuf, with history and recovery in memory. A client's JWT lists its subscriptions."""

    protocol = "centrifugo"

    def __init__(self, users: int, members: Members) -> None:
        binary = go_install("centrifugo", "github.com/centrifugal/centrifugo/v6", CENTRIFUGO_VERSION)
        super().__init__(binary, users, members)
        self.secret = secrets.token_hex(32)

    def start(self, core: int | None) -> Process:
        self.port, config = machine.free_port(), self.data / "centrifugo.json"
        # By default, a client may recover at most 300 messages.
        history = {"history_size": 300, "history_ttl": "600s", "force_recovery": True}
        # These need less memory per connection than the default buffers.
        buffers = {"use_write_buffer_pool": True, "read_buffer_size": 1024}
        settings = {
            "http_server": {"address": "127.0.0.1", "port": self.port},
            "http_api": {"disabled": True},
            # No other outbound call is on by default.
            "usage_stats": {"disabled": True},
            "log": {"level": "warn", "file": f"{machine.OUT}/centrifugo.log"},
            "engine": {"type": "memory"},
            # The write timeout and the ping interval are the same as for nats-server.
            "websocket": {"handler_prefix": "/connect", "write_timeout": "10s", **buffers},
            "client": {"token": {"hmac_secret_key": self.secret}, "ping_interval": "600s"},
            "channel": {"without_namespace": {"allow_publish_for_client": True, **history}},
        }
        config.write_text(json.dumps(settings))
        return self.launch(config, core)

    def hellos(self, users: range, is_listener: bool) -> str:
        def hello(user: int) -> str:
            claims = {"sub": str(user), "channels": self.subscriptions[user] if is_listener else []}
            # A Command with id 1 and `connect`, after its length.
            command = b"\x08\x01" + field(4, field(1, signed_jwt(claims, self.secret)))
            return (varint(len(command)) + command).hex()

        return write_lines(f"hellos-centrifugo-{is_listener}.txt", map(hello, users))


def signed_jwt(claims: dict, secret: str) -> bytes:
    def encode(part: bytes) -> bytes:
        return base64.urlsafe_b64encode(part).rstrip(b"=")

    content = b".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256", "typ": "JWT"}, claims))
    return content + b"." + encode(hmac.digest(secret.encode(), content, "sha256"))
