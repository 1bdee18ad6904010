"""People at work. Each has a native socket, and sends the frames and Web API calls that the web client would."""

import asyncio
import dataclasses
import json
import random
import time
import uuid
from collections import Counter
from collections.abc import Callable, Coroutine
from typing import Any
from urllib.parse import urlencode, urlsplit

from search import WORDS_PER_MESSAGE, words

# The web client's intervals, in seconds.
ACTIVITY_SECONDS, REFRESH_SECONDS, RECONNECT_SECONDS = 5, 1, 0.4
MARK_SECONDS = {"at-once": 0.5, "timer": 5.0}
# A person reacts to a message, or reads a reply, after this time.
RESPONSE_SECONDS = 1.0
WATCHED_USERS = 10
CONNECTING_MAX, CALLS_MAX = 16, 32
REPLY_SECONDS_MAX = 60
# The server closes an HTTP connection after a minute without a request.
KEEP_ALIVE_SECONDS = 30
TEXT, CLOSE, PING, PONG = 1, 8, 9, 10
Json = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Mix:
    """The actions for each post. All are assumptions. The first four are the defaults of `waggle cluster plan`."""

    readers: int = 5
    replies: float = 0.25
    mentions: float = 0.15
    reactions: float = 0.2
    typing: float = 2
    switches: float = 0.5
    # The switches to a channel that the page has yet to load.
    first_visits: float = 0.1
    searches: float = 0.02
    reconnects: float = 0.02


DAY, POSTS_ALONE = Mix(), Mix(*[0] * len(dataclasses.fields(Mix)))


@dataclasses.dataclass(eq=False)
class Room:
    id: str
    members: list["Person"]
    # The author and time of the newest message outside a thread.
    parent: tuple["Person", int] | None = None


def ts(us: int) -> str:
    return f"{us // 10**6}.{us % 10**6:06}"


def new_key() -> str:
    """Returns a UUIDv7."""
    return str(uuid.UUID(int=time.time_ns() // 10**6 << 80 | 7 << 76 | uuid.uuid4().int & (1 << 76) - 1))


class Socket(asyncio.Protocol):
    def __init__(self, person: "Person") -> None:
        self.person, self.buffer, self.is_closing = person, b"", False
        self.opened = asyncio.Event()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        transport.write(
            b"GET /connect HTTP/1.1\r\nHost: bench\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
            b"Sec-WebSocket-Protocol: waggle.v1.json\r\n\r\n"
        )

    def connection_lost(self, error: Exception | None) -> None:
        if not self.is_closing:
            self.person.office.fail(ConnectionError(f"a socket was closed: {error!r}"))

    def close(self) -> None:
        self.is_closing = True
        self.transport.close()

    def write(self, opcode: int, payload: bytes) -> None:
        size = bytes([0x80 | len(payload)]) if len(payload) < 126 else b"\xfe" + len(payload).to_bytes(2)
        self.transport.write(bytes([0x80 | opcode]) + size + bytes(4) + payload)

    def data_received(self, data: bytes) -> None:
        data = self.buffer + data
        if not self.opened.is_set() and b"\r\n\r\n" in data:
            head, data = data.split(b"\r\n\r\n", 1)
            if b" 101 " not in head:
                raise ConnectionError(head)
            self.opened.set()
        while self.opened.is_set() and len(data) >= 2:
            start = {126: 4, 127: 10}.get(data[1], 2)
            end = start + (int.from_bytes(data[2:start]) if start > 2 else data[1])
            if len(data) < end:
                break
            opcode, payload, data = data[0] & 15, data[start:end], data[end:]
            if opcode == CLOSE:
                raise ConnectionError(payload)
            if opcode == PING:
                self.write(PONG, payload)
            elif not payload.startswith((b'{"typed"', b'{"beacon"', b'{"profiles"')):
                self.person.receive(json.loads(payload))
        self.buffer = data


class Person:
    room: Room
    socket: Socket

    def __init__(self, office: "Office", user: str, token: str, port: int) -> None:
        self.office, self.id, self.token, self.port = office, user, token, port
        # The person reads in a mix that has more readers than this.
        self.rank = len(office.people) % DAY.readers
        self.rooms: list[Room] = []
        self.cursors: Counter[str] = Counter()
        self.newest_us: Counter[str] = Counter()
        self.marked_us: Counter[str] = Counter()
        self.replies: dict[int, asyncio.Future[Json]] = {}
        self.inbox_channels: set[str] = set()
        self.mentioned_in: set[str] = set()
        self.mark_timer: asyncio.TimerHandle | None = None
        self.online = asyncio.Event()
        self.last_id, self.wants_inbox, self.is_refreshing = 0, False, False

    def send(self, kind: str, frame_id: int = 0, **body: object) -> None:
        if self.online.is_set() or kind == "hello":
            self.office.sent[kind] += 1
            self.socket.write(TEXT, json.dumps({"id": frame_id, kind: body}).encode())

    async def ask(self, kind: str, **body: object) -> Json:
        self.last_id += 1
        self.replies[self.last_id] = future = self.office.loop.create_future()
        self.send(kind, self.last_id, **body)
        if "refused" in (reply := await future):
            raise RuntimeError(f"{kind} was refused: {reply}")
        return reply

    async def command(self, kind: str, room: Room, **body: object) -> Json:
        await self.online.wait()
        return (await self.ask(kind, channel=room.id, key=new_key(), **body))["ack"]

    async def call(self, method: str, **arguments: object) -> Json:
        return await self.office.call(self.port, self.token, method, arguments)

    async def connect(self) -> None:
        """Resumes from the cursors, at the preferred gateway."""
        async with self.office.connecting, asyncio.timeout(REPLY_SECONDS_MAX):
            _, self.socket = await self.office.loop.create_connection(lambda: Socket(self), "127.0.0.1", self.port)
            await self.socket.opened.wait()
            cursors = [{"channel": channel, "seq": seq} for channel, seq in self.cursors.items()]
            hello = {"token": self.token, "cursors": cursors, "profiles": True, "activity": {}, "knowsGeneration": True}
            welcome = (await self.ask("hello", **hello))["welcome"]
        self.cursors |= Counter({cursor["channel"]: int(cursor.get("seq", 0)) for cursor in welcome["following"]})
        if (home := urlsplit(welcome.get("home", "")).port) not in (None, self.port):
            self.socket.close()
            self.port = home
            await self.connect()
        else:
            self.online.set()
            self.send("watch", users=[member.id for member in self.rooms[0].members[:WATCHED_USERS]])

    async def reconnect(self) -> None:
        if not self.online.is_set():
            return
        self.online.clear()
        await asyncio.gather(*self.replies.values())
        self.socket.close()
        await asyncio.sleep(RECONNECT_SECONDS)
        await self.connect()
        self.refresh_inbox()
        await self.call("client.appCommands")

    def report_activity(self) -> None:
        self.send("activity")
        self.office.loop.call_later(ACTIVITY_SECONDS, self.report_activity)

    def receive(self, frame: Json) -> None:
        if "re" in frame:
            self.replies.pop(int(frame["re"])).set_result(frame)
        elif delivery := frame.get("deliver"):
            channel = delivery["channel"]
            for event in delivery["events"]:
                if int(event["seq"]) > self.cursors[channel]:
                    self.cursors[channel] = int(event["seq"])
                    self.apply(channel, event)

    def apply(self, channel: str, event: Json) -> None:
        if posted := event.get("posted"):
            self.office.undelivered -= 1
            if "threadUs" not in posted and self.rank < self.office.mix.readers:
                self.newest_us[channel] = int(event["us"])
                if self.id in posted["content"]["text"]:
                    self.mentioned_in.add(channel)
                if channel == self.room.id:
                    self.read()
        elif marked := event.get("marked"):
            if marked["channel"] in self.inbox_channels:
                self.refresh_inbox()
        elif "thread" in event.get("itemKept", {}).get("item", {}):
            self.refresh_inbox()

    def read(self) -> None:
        """Marks the open channel when its timer ends. With `at-once` or a mention, it also does so at the start."""
        if not self.mark_timer and self.newest_us[self.room.id] > self.marked_us[self.room.id]:
            if self.office.marking == "at-once" or self.room.id in self.mentioned_in:
                self.mark()
            self.mark_timer = self.office.loop.call_later(MARK_SECONDS[self.office.marking], self.mark)

    def mark(self) -> None:
        if self.mark_timer:
            self.mark_timer.cancel()
        self.mark_timer, us = None, self.newest_us[self.room.id]
        if us > self.marked_us[self.room.id]:
            self.marked_us[self.room.id] = us
            self.mentioned_in.discard(self.room.id)
            self.office.start(self.command("mark", self.room, targetUs=us))

    def switch(self) -> None:
        self.mark()
        self.room = self.office.random.choice([room for room in self.rooms if room is not self.room])
        self.read()

    async def load_channel(self) -> None:
        channel = self.room.id
        await self.call("conversations.history", channel=channel, limit=60)
        await self.call("pins.list", channel=channel, limit=999)
        await self.call("bookmarks.list", channel_id=channel, limit=999)

    def refresh_inbox(self) -> None:
        self.wants_inbox = True
        if not self.is_refreshing:
            self.is_refreshing = True
            self.office.start(self.load_inbox())

    async def load_inbox(self) -> None:
        while self.wants_inbox:
            self.wants_inbox = False
            counts = await self.call("inbox.counts")
            self.inbox_channels = {entry["channel"] for entry in counts["threads"] + counts["activity"]}
            await asyncio.sleep(REFRESH_SECONDS)
        self.is_refreshing = False

    async def read_thread(self, room: Room, parent_us: int, us: int) -> None:
        await self.call("conversations.replies", channel=room.id, ts=ts(parent_us), limit=500)
        await self.call("subscriptions.thread.mark", channel=room.id, thread_ts=ts(parent_us), ts=ts(us))


class Office:
    """All people of a run. Any refusal, timeout or lost socket fails it."""

    def __init__(self, marking: str) -> None:
        if marking not in MARK_SECONDS:
            raise ValueError(f"`{marking}` is no way of marking; use {' or '.join(MARK_SECONDS)}")
        self.marking, self.mix, self.random = marking, DAY, random.Random(1)
        self.loop = asyncio.get_running_loop()
        self.connecting, self.calling = asyncio.Semaphore(CONNECTING_MAX), asyncio.Semaphore(CALLS_MAX)
        self.people: list[Person] = []
        self.rooms: list[Room] = []
        self.idle_links: dict[int, list[tuple[float, asyncio.StreamReader, asyncio.StreamWriter]]] = {}
        self.tasks: set[asyncio.Task] = set()
        self.failure: BaseException | None = None
        self.sent: Counter[str] = Counter()
        self.owed: dict[str, float] = {}
        self.acks_ms: list[float] = []
        self.undelivered = 0

    def fail(self, error: BaseException | None) -> None:
        self.failure = self.failure or error

    def start(self, work: Coroutine) -> None:
        task = self.loop.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.remove)
        task.add_done_callback(lambda _: task.cancelled() or self.fail(task.exception()))

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)
        if self.failure:
            raise self.failure

    async def until(self, is_done: Callable[[], bool]) -> None:
        async with asyncio.timeout(REPLY_SECONDS_MAX):
            while not is_done():
                await self.sleep(0.05)

    async def call(self, port: int, token: str, method: str, arguments: Json) -> Json:
        self.sent[method.replace(".", "_")] += 1
        body, idle = urlencode(arguments), self.idle_links.setdefault(port, [])
        async with self.calling, asyncio.timeout(REPLY_SECONDS_MAX):
            while idle and idle[0][0] < time.monotonic():
                idle.pop(0)[2].close()
            reader, writer = idle.pop()[1:] if idle else await asyncio.open_connection("127.0.0.1", port)
            writer.write(
                f"POST /api/{method} HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer {token}\r\n"
                f"Idempotency-Key: {new_key()}\r\nContent-Type: application/x-www-form-urlencoded\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}".encode()
            )
            head = (await reader.readuntil(b"\r\n\r\n")).lower()
            reply = json.loads(await reader.readexactly(int(head.split(b"content-length:")[1].split()[0])))
            idle.append((time.monotonic() + KEEP_ALIVE_SECONDS, reader, writer))
        if not reply["ok"]:
            raise RuntimeError(f"{method} failed: {reply}")
        return reply

    async def connect(self) -> None:
        for person in self.people:
            self.loop.call_later(self.random.uniform(0, ACTIVITY_SECONDS), person.report_activity)
        await asyncio.gather(*(person.connect() for person in self.people))

    def due(self, action: str) -> int:
        """Returns how often the action accompanies this post. Fractions carry over, so each sample has the same mix."""
        count, self.owed[action] = divmod(self.owed.get(action, 0) + getattr(self.mix, action), 1)
        return int(count)

    async def post(self, room: Room) -> None:
        """A member who has the channel open posts. A reply is read by its sender and by the parent's author."""
        choose = self.random.choice
        parent = room.parent if room.parent and self.due("replies") else None
        sender = choose([member for member in room.members if member.room is room] or room.members)
        others = [member for member in room.members if member is not sender]
        text = words(self.random, WORDS_PER_MESSAGE) + [f"<@{choose(others).id}>"] * self.due("mentions")
        reactors, began = self.random.sample(others, self.due("reactions")), time.monotonic()
        self.undelivered += len(room.members)
        ack = await sender.command("post", room, content={"text": " ".join(text)}, threadUs=parent[1] if parent else 0)
        self.acks_ms.append(1e3 * (time.monotonic() - began))
        us = int(ack["us"])
        room.parent = parent or (sender, us)
        if parent or reactors:
            await asyncio.sleep(RESPONSE_SECONDS)
        for reactor in reactors:
            await reactor.command("react", room, targetUs=us, name="eyes")
        for reader in {sender, parent[0]} if parent else ():
            await reader.read_thread(room, parent[1], us)

    def act(self) -> None:
        """Starts one post, and its share of the other actions."""

        def people(action: str) -> list[Person]:
            return self.random.sample(self.people, self.due(action))

        self.start(self.post(self.random.choice(self.rooms)))
        for person in people("typing"):
            person.send("typing", channel=person.room.id)
        for person in people("switches"):
            person.switch()
        for person in people("first_visits"):
            self.start(person.load_channel())
        for person in people("searches"):
            self.start(person.call("search.messages", query=words(self.random, 1)[0]))
        for person in people("reconnects"):
            self.start(person.reconnect())

    async def work(self, posts_per_s: float, seconds: float) -> None:
        """Posts at random times. It waits for a server that has fallen behind, which lowers the rate."""
        began = time.monotonic()
        for offset in sorted(self.random.uniform(0, seconds) for _ in range(round(posts_per_s * seconds))):
            await self.sleep(began + offset - time.monotonic())
            waiting_since = time.monotonic()
            await self.until(lambda: len(self.tasks) < CALLS_MAX + 5 * posts_per_s)
            began += time.monotonic() - waiting_since
            self.act()
        await self.sleep(began + seconds - time.monotonic())

    async def finish(self) -> None:
        """Sends the pending marks, and waits for all replies and deliveries."""
        await self.until(lambda: self.undelivered == 0)
        for person in self.people:
            person.mark()
        await self.until(lambda: not self.tasks)
