// The client against a scripted socket, with a simulated clock.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Backoff, Client, type ClientOptions, newKey } from "../src/index.js";

const LIMITS = { frameBytesMax: 1000, postsInFlightMax: 2, textCharsMax: 500, pingIntervalMs: 10_000, followsMax: 10 };
const URL = "ws://127.0.0.1:1/connect";
const OTHER_URL = "ws://127.0.0.1:2/connect";

const events = (...seqs: number[]) => seqs.map((seq) => ({ seq: String(seq), us: String(seq) }));
const settle = () => new Promise((resolve) => setImmediate(resolve));

function scripted(t: TestContext, options: Partial<ClientOptions> = {}) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const sockets: FakeSocket[] = [];
  class FakeSocket {
    // biome-ignore lint/suspicious/noExplicitAny: the tests assert on the shape of frames.
    sent: any[] = [];
    listeners = new Map<string, (event: never) => void>();
    constructor(readonly url: string) {
      sockets.push(this);
    }
    send(text: string) {
      this.sent.push(JSON.parse(text));
    }
    close() {}
    addEventListener(type: string, listener: (event: never) => void) {
      this.listeners.set(type, listener);
    }
    fire(type: string, event?: object) {
      this.listeners.get(type)?.(event as never);
    }
    say(frame: object) {
      this.fire("message", { data: JSON.stringify(frame) });
    }
    frames(kind: string) {
      return this.sent.filter((frame) => frame[kind]);
    }
    welcome(following?: object[], regionUrls?: string[], limits: object = LIMITS) {
      this.fire("open");
      const [{ id, hello }] = this.sent;
      this.say({ re: id, welcome: { limits, following: following ?? hello.cursors, regionUrls } });
      return this;
    }
  }
  const client = new Client({ url: URL, token: "token", cursors: { C: 0 }, WebSocket: FakeSocket, ...options });
  const seen: string[] = [];
  client.on("event", (channel, { seq }) => seen.push(channel + seq));
  client.on("reset", (channel) => seen.push(`reset ${channel}`));
  t.after(() => client.close());
  const last = () => sockets.at(-1) as FakeSocket;
  const post = (text: string, onAccepted?: () => void) =>
    client.send("post", { channel: "C", content: { text } }, { onAccepted });
  const tick = (ms: number) => t.mock.timers.tick(ms);
  return { client, sockets, seen, last, post, tick };
}

test("drops duplicates, and repairs a gap with one request at a time", (t) => {
  const { seen, last } = scripted(t);
  const socket = last().welcome();
  for (const seqs of [[1, 1, 2], [5], [2, 6]]) socket.say({ deliver: { channel: "C", events: events(...seqs) } });
  assert.deepEqual(
    socket.frames("range").map(({ range }) => range),
    [{ channel: "C", after: 2, limit: 3 }],
  );
  socket.say({ re: socket.frames("range")[0].id, page: { channel: "C", events: events(3) } });
  socket.say({ re: socket.frames("range")[1].id, page: { channel: "C", events: events(4, 5) } });
  assert.deepEqual(seen, ["C1", "C2", "C3", "C4", "C5", "C6"]);
  assert.equal(socket.frames("range").length, 2);
});

test("reads again what did not fit in the buffer", (t) => {
  const { seen, last } = scripted(t);
  const socket = last().welcome();
  const all = Array.from({ length: 400 }, (_, index) => index + 1);
  socket.say({ deliver: { channel: "C", events: events(...all.slice(1)) } });
  socket.say({ re: socket.frames("range")[0].id, page: { channel: "C", events: events(1) } });
  assert.deepEqual(socket.frames("range")[1].range, { channel: "C", after: 257, limit: 143 });
  socket.say({ re: socket.frames("range")[1].id, page: { channel: "C", events: events(...all.slice(257)) } });
  assert.deepEqual(
    seen,
    all.map((seq) => `C${seq}`),
  );
});

test("requests a lost tail only after a beacon interval without events", (t) => {
  const socket = scripted(t).last().welcome();
  socket.say({ deliver: { channel: "C", events: events(1) } });
  socket.say({ beacon: { tails: [{ channel: "C", seq: "2" }] } });
  assert.equal(socket.frames("range").length, 0);
  socket.say({ beacon: { tails: [{ channel: "C", seq: "2" }] } });
  assert.deepEqual(socket.frames("range")[0].range, { channel: "C", after: 1, limit: 1 });
});

test("reports a jump forwards by skip_to, and one backwards by welcome", (t) => {
  const { seen, last, tick, client } = scripted(t);
  const socket = last().welcome();
  socket.say({ skipTo: { channel: "C", seq: "10" } });
  socket.say({ deliver: { channel: "C", events: events(10) } });
  socket.say({ skipTo: { channel: "C", seq: "3" } });
  client.reconnect();
  tick(0);
  last()
    .welcome([{ channel: "C", seq: "4" }])
    .say({ deliver: { channel: "C", events: events(5) } });
  assert.deepEqual(seen, ["reset C", "C10", "reset C", "C5"]);
});

test("rewinds after a failover, also a channel that it no longer follows", (t) => {
  const { seen, last, tick, client } = scripted(t, { cursors: { C: 9, D: 4 }, generation: 0 });
  client.on("rewound", (channel, seq) => seen.push(`${channel} ends at ${seq}`));
  last().fire("open");
  const [{ id, hello }] = last().sent;
  assert.deepEqual([hello.knowsGeneration, hello.generation], [true, 0]);
  const following = [{ channel: "C", seq: "6" }];
  const rewound = [...following, { channel: "D" }];
  last().say({ re: id, welcome: { limits: LIMITS, generation: 1, following, rewound } });
  last().say({ deliver: { channel: "C", events: events(7) } });
  last().say({ deliver: { channel: "D", events: events(1) } });
  assert.deepEqual(seen, ["reset C", "reset D", "C ends at 6", "D ends at 0", "C7", "D1"]);
  client.reconnect();
  tick(0);
  assert.equal(last().welcome().sent[0].hello.generation, 1);
});

test("reads a conversation from its join if that happened while the client was away", (t) => {
  const socket = scripted(t, { cursors: { "user:U": 1 } }).last();
  socket.welcome([
    { channel: "user:U", seq: "1" },
    { channel: "D", seq: "9" },
  ]);
  socket.say({
    deliver: { channel: "user:U", events: [{ seq: "2", conversationJoined: { channel: "D", seq: "7" } }] },
  });
  assert.deepEqual(socket.frames("range")[0].range, { channel: "D", after: 6, limit: 3 });
});

test("resumes with its cursors, watched users and unanswered commands", async (t) => {
  const { client, last, post, tick } = scripted(t);
  const posts = Promise.all([post("a"), post("b"), post("c")]);
  client.watch(["U1"]);
  const first = last().welcome();
  assert.equal(first.frames("post").length, LIMITS.postsInFlightMax);
  first.say({ re: first.frames("post")[0].id, ack: { seq: "1" } });
  first.say({ deliver: { channel: "C", events: events(1) } });
  first.fire("close", { code: 1006, reason: "" });
  tick(1500);
  const second = last().welcome();
  assert.deepEqual(second.sent[0].hello.cursors, [{ channel: "C", seq: 1 }]);
  assert.deepEqual(second.frames("watch"), [{ watch: { users: ["U1"] } }]);
  assert.deepEqual(
    second.frames("post").map(({ post }) => post),
    first
      .frames("post")
      .slice(1)
      .map(({ post }) => post),
  );
  for (const [index, { id }] of second.frames("post").entries())
    second.say({ re: id, ack: { seq: String(index + 2) } });
  assert.deepEqual(
    (await posts).map(({ seq }) => seq),
    ["1", "2", "3"],
  );
});

test("retries a passing refusal with the same key, and rejects a final one", async (t) => {
  const { last, post, tick } = scripted(t);
  const socket = last().welcome();
  const result = post("a");
  socket.say({ re: socket.frames("post")[0].id, refused: { code: "ratelimited", retryAfterMs: 200 } });
  tick(199);
  assert.equal(socket.frames("post").length, 1);
  tick(1);
  assert.deepEqual(socket.frames("post")[1].post, socket.frames("post")[0].post);
  socket.say({ re: socket.frames("post")[1].id, refused: { code: "is_archived" } });
  await assert.rejects(result, { code: "is_archived", state: "not_applied" });
});

test("a resent command that the server cannot look up has an unknown outcome", async (t) => {
  const { last, post } = scripted(t);
  const socket = last().welcome();
  const result = post("a");
  socket.say({ re: socket.frames("post")[0].id, refused: { code: "idempotency_key_too_old", state: "not_applied" } });
  await assert.rejects(result, { code: "idempotency_key_too_old", state: "unknown" });
});

test("an accepted post frees its slot and still waits for its ack", async (t) => {
  const { last, post, client } = scripted(t);
  const socket = last().welcome();
  const onAccepted = t.mock.fn();
  const [first, ...rest] = [post("a", onAccepted), post("b"), post("c")];
  socket.say({ re: socket.frames("post")[0].id, accepted: { channel: "C" } });
  assert.deepEqual([onAccepted.mock.callCount(), socket.frames("post").length], [1, 3]);
  socket.say({ re: socket.frames("post")[0].id, ack: { seq: "1" } });
  assert.equal((await first)?.seq, "1");
  client.close();
  await Promise.all(rest.map((result) => assert.rejects(result, { code: "closed", state: "unknown" })));
});

test("refuses an oversized command and a full queue without sending", async (t) => {
  const { last, post, client } = scripted(t);
  const socket = last().welcome();
  await assert.rejects(post("é".repeat(500)), { code: "frame_too_large" });
  assert.equal(socket.frames("post").length, 0);
  const queued = Promise.allSettled(Array.from({ length: 1000 }, () => post("a")));
  await assert.rejects(post("a"), { code: "queue_full" });
  client.close();
  await queued;
});

test("follows a go-away after its delay, and falls back if the address fails", (t) => {
  const { sockets, last, tick } = scripted(t);
  last()
    .welcome()
    .say({ goAway: { delayMs: 700, address: OTHER_URL } });
  tick(699);
  assert.equal(sockets.length, 1);
  tick(1);
  tick(0);
  last().fire("close", { code: 1006, reason: "" });
  tick(0);
  assert.deepEqual(
    sockets.map(({ url }) => url),
    [URL, OTHER_URL, URL],
  );
});

test("waits as long as a close frame asks", (t) => {
  const { sockets, last, tick } = scripted(t);
  last().fire("close", { code: 4007, reason: "too_many_connections 20000" });
  tick(19_999);
  assert.equal(sockets.length, 1);
  tick(1);
  assert.equal(sockets.length, 2);
});

test("retries when and where a gateway over its budget says, also after a redirect", (t) => {
  const { sockets, last, tick } = scripted(t);
  for (const address of [OTHER_URL, "ws://127.0.0.1:3/connect"]) {
    const before = sockets.length;
    last().fire("open");
    last().fire("close", { code: 4007, reason: `too_many_connections 9000 ${address}` });
    tick(8999);
    assert.equal(sockets.length, before);
    tick(1);
    assert.equal(last().url, address);
  }
});

test("renews a refused token once, and then closes", async (t) => {
  const token = t.mock.fn(async (renew: boolean) => String(renew));
  const { client, last, tick } = scripted(t, { token });
  for (const _ of [1, 2]) {
    await settle();
    last().fire("close", { code: 4004, reason: "not_authenticated" });
    tick(0);
  }
  assert.deepEqual(
    token.mock.calls.map((call) => call.arguments),
    [[false], [true]],
  );
  assert.equal(client.state, "closed");
});

test("gives up a connection that is silent for three ping intervals", (t) => {
  const { client, last, tick } = scripted(t);
  last().welcome();
  const states = [1, 2, 3].map(() => {
    tick(LIMITS.pingIntervalMs);
    return client.state;
  });
  assert.deepEqual(states, ["online", "online", "connecting"]);
});

/** Advances the clock in small steps, so that timers can start others. Returns the time at which `holds` became true. */
function timeUntil(tick: (ms: number) => void, holds: () => boolean): number {
  let elapsedMs = 0;
  for (; !holds(); elapsedMs += 50) {
    assert.ok(elapsedMs < 100_000, "the condition never held");
    tick(50);
    tick(0);
  }
  return elapsedMs;
}

test("leaves a frozen gateway at every stage within 5 s, and resends under the same key", async (t) => {
  const { sockets, last, post, tick } = scripted(t);
  const frozen = last().welcome();
  const result = post("a");
  const untilNext = (count = sockets.length) => timeUntil(tick, () => sockets.length > count);
  assert.deepEqual([untilNext(), frozen.frames("ping").length, untilNext()], [3000, 1, 1500]);
  last().fire("open");
  assert.equal(untilNext(), 4500);
  const [resent] = last().welcome().frames("post");
  assert.deepEqual(resent.post, frozen.frames("post")[0].post);
  last().say({ re: resent.id, ack: { seq: "1" } });
  assert.equal((await result).seq, "1");
});

test("stays with a gateway that answers pings while a command waits", (t) => {
  const { sockets, last, post, tick } = scripted(t);
  const socket = last().welcome();
  post("a").catch(() => {});
  for (let pings = 0; pings < 8; pings++) {
    timeUntil(tick, () => socket.frames("ping").length > pings);
    socket.say({ re: socket.frames("ping")[pings].id, pong: {} });
  }
  assert.equal(sockets.length, 1);
});

test("gives a slow network more time with each attempt", (t) => {
  const { sockets, last, post, tick } = scripted(t);
  post("a").catch(() => {});
  const untilNext = (count = sockets.length) => timeUntil(tick, () => sockets.length > count);
  const attempts = Array.from({ length: 9 }, () => untilNext());
  assert.deepEqual(attempts, [1500, 1500, 3000, 3000, 4500, 4500, 4500, 12_000, 1500]);
  const connections = Array.from({ length: 4 }, () => last().welcome() && untilNext());
  assert.deepEqual(connections, [3000, 3000, 6000, 12_000]);
});

test("the activity heartbeat slows down without input, and input speeds it up", (t) => {
  const { client, last, tick } = scripted(t);
  client.activity();
  const socket = last().welcome();
  const untilReport = (count = socket.frames("activity").length) =>
    timeUntil(tick, () => {
      socket.say({ pong: {} });
      return socket.frames("activity").length > count;
    }) / 1000;
  const intervals = Array.from({ length: 14 }, () => untilReport());
  assert.deepEqual(intervals, [5, 5, 5, 5, 5, 5, 15, 15, 15, 15, 15, 15, 60, 60]);
  assert.deepEqual(socket.frames("activity").at(-1), { activity: { idleMs: 240_000 } });
  tick(1000);
  for (let moves = 0; moves < 100; moves++) client.activity();
  assert.deepEqual([untilReport(), untilReport()], [4, 5]);
  client.reconnect();
  tick(0);
  assert.deepEqual(last().welcome().sent[0].hello.activity, { idleMs: 9000 });
  for (const invalid of [-1, Number.NaN]) assert.throws(() => client.activity(invalid), RangeError);
});

test("a busy connection sends three frames a minute if the server offers a longer interval", (t) => {
  const { client, last, tick } = scripted(t);
  client.activity();
  const socket = last().welcome(undefined, undefined, { ...LIMITS, activityIntervalMs: 20_000 });
  const framesIn = (seconds: number, hasInput: boolean) => {
    socket.sent.length = 0;
    for (let second = 0; second < seconds; second++) {
      if (hasInput) client.activity();
      socket.say({ beacon: {} });
      tick(1000);
    }
    return socket.sent.length;
  };
  assert.deepEqual([framesIn(60, true), framesIn(120, false), framesIn(60, false), framesIn(5, true)], [3, 6, 1, 1]);
  tick(LIMITS.pingIntervalMs);
  tick(LIMITS.pingIntervalMs);
  assert.equal(socket.frames("ping").length, 1, "silence is probed");
});

test("an idle connection has one exchange in 20 s, and still gives up a silent server", (t) => {
  const { client, last, tick } = scripted(t);
  client.activity();
  const limits = { ...LIMITS, activityIntervalMs: 20_000, pingTakesActivity: true };
  const socket = last().welcome(undefined, undefined, limits);
  socket.sent.length = 0;
  let answered = 0;
  for (let step = 0; step < 3010; step++) {
    for (const { id } of socket.frames("ping").slice(answered)) socket.say({ re: id, pong: {} });
    answered = socket.frames("ping").length;
    tick(100);
  }
  // The user gives no input, so the reports become rarer after two minutes, and the pings do not.
  assert.equal(socket.sent.length, 15);
  assert.ok(socket.sent.every((frame) => frame.ping.activity.idleMs > 0));
  for (let intervals = 0; intervals < 3; intervals++) tick(LIMITS.pingIntervalMs);
  assert.notEqual(client.state, "online");
});

test("names the shown conversations after each change and on each connection", (t) => {
  const { client, last, tick } = scripted(t);
  const lists = () =>
    last()
      .frames("show")
      .map(({ show }) => show.channels);
  last().welcome();
  for (const channels of [["C"], ["C"], []]) client.show(channels);
  assert.deepEqual(lists(), [["C"], []]);
  client.reconnect();
  tick(0);
  last().welcome();
  assert.deepEqual(lists(), [[]]);
});

test("backoff doubles up to its limit, with jitter", () => {
  const backoff = new Backoff();
  const ratios = [1, 2, 4, 8, 16, 30, 30].map((seconds) => backoff.next() / (seconds * 1000));
  assert.ok(ratios.every((ratio) => ratio >= 1 && ratio <= 1.5));
  assert.ok(new Set(ratios).size > 1);
  backoff.reset();
  assert.ok(backoff.next() <= 1500);
});

test("a key is a UUIDv7 of the current time", () => {
  const before = Date.now();
  const key = newKey();
  assert.match(key, /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
  const time = Number.parseInt(key.slice(0, 13).replace("-", ""), 16);
  assert.ok(before <= time && time <= Date.now());
});

test("tries each region once between two backoffs, which a waiting command shortens", (t) => {
  t.mock.method(Math, "random", () => 0);
  const { sockets, last, post, tick } = scripted(t);
  const fail = (thenMs: number): void => {
    last().fire("close", { code: 1006, reason: "" });
    for (let left = thenMs; left > 0; left -= 1000) tick(Math.min(left, 1000));
  };
  last().welcome(undefined, [URL, OTHER_URL]);
  for (const ms of [1000, 1, 2000, 1, 4000, 1, 3000]) fail(ms);
  assert.deepEqual(
    sockets.map(({ url }) => url),
    [URL, URL, OTHER_URL, URL, OTHER_URL, URL, OTHER_URL],
  );
  post("hi").catch(() => {});
  tick(1000);
  assert.equal(sockets.length, 8);
});

test("leaves a region that writes nothing for 8 s, and tries it first after a disconnection", (t) => {
  const { sockets, last, post, tick } = scripted(t);
  const first = last().welcome(undefined, [OTHER_URL]);
  post("hi").catch(() => {});
  for (const code of ["ratelimited", "internal_error", "service_unavailable"].flatMap((one, at) =>
    Array(at ? 4 : 10).fill(one),
  )) {
    assert.equal(sockets.length, 1);
    first.say({ re: first.frames("post").at(-1).id, refused: { code, retryAfterMs: 1000 } });
    tick(1000);
  }
  tick(1);
  assert.equal(last().url, OTHER_URL);
  assert.equal(last().welcome().frames("post")[0].post.key, first.frames("post")[0].post.key);
  last().fire("close", { code: 1006, reason: "" });
  tick(1500);
  assert.equal(last().url, URL);
});

test("starts in a region that the program names, but in none without TLS", (t) => {
  const secure = OTHER_URL.replace("ws", "wss");
  const { last, tick } = scripted(t, { url: URL.replace("ws", "wss"), regionUrls: [OTHER_URL, secure] });
  last().fire("close", { code: 1006, reason: "" });
  tick(1);
  assert.equal(last().url, secure);
});
