// How events and pages of history change the messages of a conversation or thread.

import assert from "node:assert/strict";
import { test } from "node:test";
import { toTs, toUs } from "../state/message";
import type { Timeline } from "../state/timeline";
import { BOB, DIRECT, type EventBody, GENERAL, ME, MY_LOG, Page, posted, stored } from "./page";

const texts = ({ messages }: Timeline): string[] => messages.map(({ text }) => text);
const edited = (us: number, text: string): EventBody => ({ edited: { targetUs: String(us), content: { text } } });
const deleted = (us: number): EventBody => ({ deleted: { targetUs: String(us) } });
const reply = (us: number, text: string, sender = BOB): EventBody =>
  posted(us, text, { sender, posted: { threadUs: "10" } });

/** Serves a history of the messages 1 to `count`, newest first. */
function serveHistory(page: Page, count: number): void {
  const all = Array.from({ length: count }, (_, index) => index + 1);
  page.methods["conversations.history"] = ({ latest, oldest, inclusive, limit }) => {
    const end = latest ? toUs(latest) + (inclusive ? 1 : 0) : Infinity;
    const range = all.filter((us) => us > toUs(oldest ?? "0") && us < end);
    const times = oldest ? range.slice(0, Number(limit)) : range.slice(-Number(limit));
    return { messages: times.reverse().map((us) => stored(us, String(us))), has_more: range.length > times.length };
  };
}

function assertSpans({ messages }: Timeline, first: number, last: number): void {
  assert.deepEqual(
    messages.map(({ us }) => us),
    Array.from({ length: last - first + 1 }, (_, index) => first + index),
  );
}

test("shows history oldest first, and then only this conversation's new messages", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(20, "b"), stored(10, "a")]);
  await page.deliver(DIRECT, posted(25, "private"));
  await page.deliver(GENERAL, posted(30, "c"));
  assert.deepEqual(texts(timeline), ["a", "b", "c"]);
});

test("shows a message once if history has it too, or if it is delivered twice", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "a")]);
  await page.deliver(GENERAL, posted(10, "a"), posted(20, "b"), posted(20, "b", { seq: "2" }));
  assert.deepEqual(texts(timeline), ["a", "b"]);
});

test("applies an edit that overtook its message once the gap is filled", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show();
  await page.deliver(GENERAL, { ...edited(10, "fixed"), seq: "2" }, posted(20, "b"));
  assert.deepEqual(texts(timeline), []);
  const events = [{ ...posted(10, "typo"), seq: "1", us: "10" }];
  await page.say({ re: page.sent("range")[0]?.id, page: { channel: GENERAL, events } });
  assert.deepEqual(texts(timeline), ["fixed", "b"]);
});

test("keeps the changes that arrive while an older state of the history is on its way", async (t) => {
  const page = await Page.open(t);
  page.methods["conversations.history"] = async () => {
    await page.deliver(GENERAL, edited(10, "fixed"), deleted(20), posted(30, "new"));
    return { messages: [stored(20, "gone"), stored(10, "typo")] };
  };
  const timeline = page.app.timeline(GENERAL);
  await timeline.open();
  assert.deepEqual(texts(timeline), ["fixed", "new"]);
});

test("an edit keeps reactions and marks the message, but a link preview does not mark it", async (t) => {
  const page = await Page.open(t);
  const reactions = [{ name: "eyes", users: [ME], count: 1 }];
  const timeline = await page.show([stored(10, "a", { reactions }), stored(20, "b")]);
  const preview = { edited: { targetUs: "20", content: { text: "b", attachments: "[{}]" }, unfurled: true } };
  await page.deliver(GENERAL, edited(10, "A"), preview, edited(15, "not loaded"));
  assert.deepEqual(texts(timeline), ["A", "b"]);
  assert.deepEqual([timeline.find(10)?.isEdited, timeline.find(10)?.reactions], [true, reactions]);
  assert.deepEqual([timeline.find(20)?.isEdited, timeline.find(20)?.attachments], [false, [{}]]);
});

test("a deletion removes a message, and leaves an empty placeholder for one with replies", async (t) => {
  const page = await Page.open(t);
  const thread = { reply_count: 1, reply_users: [ME], latest_reply: toTs(15), files: [{ id: "F1" }] };
  const timeline = await page.show([stored(10, "parent", thread), stored(20, "b"), stored(30, "c")]);
  await page.deliver(GENERAL, deleted(20), deleted(10), deleted(25));
  assert.deepEqual(texts(timeline), ["", "c"]);
  const replies = { count: 1, users: [ME], latestUs: 15 };
  assert.deepEqual(timeline.find(10), { us: 10, user: "", text: "", kind: "tombstone", replies });
});

test("events whose content was erased before their delivery show nothing", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "a")]);
  const content = { redacted: true };
  await page.deliver(GENERAL, { us: "20", posted: { content } }, { edited: { targetUs: "10", content } });
  assert.deepEqual(texts(timeline), ["a"]);
});

test("counts each user's reaction once, keeps the order, and drops a reaction without users", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "a", { reactions: [{ name: "eyes", users: [BOB], count: 1 }] })]);
  const [eyes, tada] = ["eyes", "tada"].map((name) => ({ targetUs: "10", name }));
  await page.deliver(GENERAL, { reacted: eyes }, { reacted: tada }, { reacted: eyes, sender: ME });
  assert.deepEqual(timeline.find(10)?.reactions, [
    { name: "eyes", users: [BOB, ME], count: 2 },
    { name: "tada", users: [BOB], count: 1 },
  ]);
  await page.deliver(GENERAL, { unreacted: tada }, { unreacted: eyes }, { unreacted: eyes });
  assert.deepEqual(timeline.find(10)?.reactions, [{ name: "eyes", users: [ME], count: 1 }]);
});

test("a reply shows in its own thread and in the parent's summary, and a broadcast in the channel too", async (t) => {
  const page = await Page.open(t);
  const channel = await page.show([stored(10, "parent"), stored(11, "other")]);
  const thread = await page.show([stored(10, "parent")], 10);
  const other = await page.show([stored(11, "other")], 11);
  const broadcast = posted(40, "all", { posted: { threadUs: "10", replyBroadcast: true } });
  await page.deliver(GENERAL, reply(20, "one"), reply(30, "two", ME), broadcast, posted(50, "top"));
  assert.deepEqual(texts(channel), ["parent", "other", "all", "top"]);
  assert.deepEqual(texts(thread), ["parent", "one", "two", "all"]);
  assert.deepEqual(texts(other), ["other"]);
  assert.deepEqual(channel.find(10)?.replies, { count: 3, users: [BOB, ME], latestUs: 40 });
  assert.equal(page.app.isFollowing(GENERAL, 10), true);
});

test("a thread's summary counts a reply that history included once, and follows its deletion", async (t) => {
  const page = await Page.open(t);
  const parent = (count: number, latestUs: number) =>
    stored(10, "parent", { reply_count: count, reply_users: [BOB], latest_reply: toTs(latestUs) });
  const timeline = await page.show([parent(2, 30)]);
  await page.deliver(GENERAL, reply(30, "two"));
  assert.equal(timeline.find(10)?.replies?.count, 2);
  page.methods["conversations.replies"] = () => ({ messages: [parent(1, 20)] });
  await page.deliver(GENERAL, deleted(30));
  assert.deepEqual(timeline.find(10)?.replies, { count: 1, users: [BOB], latestUs: 20 });
});

test("a reply that an edit broadcasts appears once, at its own time", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(30, "later"), stored(10, "parent")]);
  const messages = [stored(20, "solved", { thread_ts: toTs(10), subtype: "thread_broadcast" })];
  page.methods["conversations.history"] = () => ({ messages, has_more: false });
  const broadcast = { edited: { targetUs: "20", content: { text: "solved", broadcastByEdit: true } } };
  await page.deliver(GENERAL, broadcast);
  await page.deliver(GENERAL, broadcast);
  assert.deepEqual(texts(timeline), ["parent", "solved", "later"]);
});

test("an ephemeral message keeps its place when the history is read again", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "a")]);
  await page.deliver(MY_LOG, { us: "15", whispered: { channel: GENERAL, content: { text: "only you" } } });
  await page.show([stored(20, "b"), stored(10, "a")]);
  assert.deepEqual(texts(timeline), ["a", "only you", "b"]);
});

test("a window around an old message takes no new message until it has paged to the end", async (t) => {
  const page = await Page.open(t);
  serveHistory(page, 201);
  const timeline = page.app.timeline(GENERAL);
  await timeline.open(100);
  await page.deliver(GENERAL, posted(201, "201"));
  assertSpans(timeline, 41, 160);
  await timeline.extend("newer");
  await page.deliver(GENERAL, posted(202, "202"));
  assertSpans(timeline, 41, 202);
});

test("scrolling far back keeps a bounded window without holes", async (t) => {
  const page = await Page.open(t);
  serveHistory(page, 1500);
  const timeline = page.app.timeline(GENERAL);
  await timeline.open();
  for (let pages = 0; pages < 24; pages++) await timeline.extend("older");
  assertSpans(timeline, 1, 1200);
  assert.deepEqual([timeline.hasOlder, timeline.hasNewer], [false, true]);
});

test("resumes after the last applied event of each log", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show();
  await page.deliver(GENERAL, posted(10, "a"), posted(30, "c", { seq: "3" }));
  await page.reconnect();
  const cursors = page.sent("hello")[0]?.cursors.map(({ channel, seq }) => [channel, seq]);
  assert.deepEqual(Object.fromEntries(cursors ?? []), { [MY_LOG]: 0, [GENERAL]: 1, [DIRECT]: 0 });
  await page.deliver(GENERAL, posted(20, "b", { seq: "2" }), posted(30, "c", { seq: "3" }));
  assert.deepEqual(texts(timeline), ["a", "b", "c"]);
});

test("reloads the page if a failover has lost messages, and keeps a recovered one's first time", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "recovered", { original_ts: "0.000005" })]);
  assert.equal(timeline.find(10)?.writtenUs, 5);
  await page.deliver(GENERAL, posted(20, "lost"));
  await page.reconnect([{ channel: GENERAL }], [{ channel: GENERAL }]);
  assert.deepEqual([texts(timeline), page.reloadsRequested], [["recovered"], 1]);
});

test("reads a conversation again if it cannot resume, and reloads the page if the user's log cannot", async (t) => {
  const page = await Page.open(t);
  const timeline = await page.show([stored(10, "expired")]);
  page.methods["conversations.history"] = () => ({ messages: [stored(90, "kept")] });
  await page.reconnect([{ channel: GENERAL, seq: "9" }]);
  assert.deepEqual([texts(timeline), page.reloadsRequested], [["kept"], 0]);
  await page.say({ skipTo: { channel: MY_LOG, seq: "9" } });
  assert.equal(page.reloadsRequested, 1);
});

test("reads a history that failed to load again after reconnecting", async (t) => {
  const page = await Page.open(t);
  const timeline = page.app.timeline(GENERAL);
  await timeline.open();
  assert.ok(timeline.error);
  serveHistory(page, 2);
  await page.reconnect();
  assert.deepEqual([texts(timeline), timeline.error], [["1", "2"], undefined]);
});

test("groups an author's messages until a pause, another author, a new day or the first unread one", async (t) => {
  const page = await Page.open(t);
  const at = (minute: number): number => new Date(2025, 4, 1, 23, minute).getTime() * 1000;
  const bobs = [40, 41, 47, 48, 49, 59, 60].map((minute) => stored(at(minute), String(minute)));
  const timeline = await page.show([...bobs, stored(at(61), "61", { user: ME })]);
  const rows = page.app.rowsOf(timeline, [], at(48));
  const having = (flag: "isContinued" | "startsDay" | "startsUnread") =>
    rows.filter((row) => row[flag]).map(({ message }) => message?.text);
  assert.deepEqual(having("isContinued"), ["41", "48"]);
  assert.deepEqual(having("startsDay"), ["40", "60"]);
  assert.deepEqual(having("startsUnread"), ["49"]);
});

test("an excerpt gets the changes since its request, and no other message", async (t) => {
  const page = await Page.open(t);
  const since = page.app.eventCount();
  await page.deliver(GENERAL, edited(10, "fixed"), posted(20, "other"));
  const excerpt = new page.app.Excerpt(GENERAL, 0, [{ us: 10, user: BOB, kind: "plain", text: "typo" }]);
  excerpt.watch(since);
  assert.deepEqual(texts(excerpt), ["fixed"]);
  await page.deliver(GENERAL, deleted(10), posted(30, "later"));
  assert.deepEqual(texts(excerpt), []);
});

test("a thread of several pages opens with its newest reply", async (t) => {
  const page = await Page.open(t);
  const thread = await page.show([stored(10, "parent")], 10);
  page.methods["conversations.replies"] = ({ oldest, limit }) => {
    const later = Array.from({ length: 1100 }, (_, index) => index + 11).filter((us) => us > toUs(oldest ?? "0"));
    const messages = [10, ...later.slice(0, Number(limit))].map((us) => stored(us, String(us)));
    return { messages, has_more: later.length > Number(limit) };
  };
  await thread.open();
  assertSpans(thread, 10, 1110);
  assert.equal(thread.hasNewer, false);
});

test("a run of joins is one row, unless joins fill the window", async (t) => {
  const page = await Page.open(t);
  const joins = (count: number) =>
    Array.from({ length: count }, (_, n) => stored(n + 1, "joined", { subtype: "channel_join" }));
  const rows = page.app.rowsOf(await page.show([...joins(10), stored(20, "hi")]), [], undefined);
  assert.equal(rows.length, 3);
  assert.match(rows[1]?.message?.text ?? "", /and 2 others have joined/);
  assert.equal(page.app.rowsOf(await page.show(joins(800)), [], undefined).length, 101);
});
