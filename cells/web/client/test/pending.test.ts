// A sent message is shown exactly once and is never lost, whatever happens to the connection or the page.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Refused } from "@waggle/client";
import { BOB, DIRECT, GENERAL, ME, Page, posted, stored } from "./page";

/** Returns the kind and text of each message that the user sees. */
function shown({ app }: Page, channel = GENERAL, threadUs = 0): string[] {
  const timeline = app.timeline(channel, threadUs);
  return [...timeline.messages, ...app.pendingIn(timeline)].map(({ kind, text }) => `${kind} ${text}`);
}

const failure = ({ app }: Page): string | undefined => app.pendingIn(app.timeline(GENERAL))[0]?.failure;
const keys = (page: Page): string[] => page.sent("post").map(({ key }) => key);
const lastId = (page: Page): string | undefined => page.sent("post").at(-1)?.id;
const acknowledge = (page: Page) => page.say({ re: lastId(page), ack: { channel: GENERAL, seq: "1" } });
const refuse = (page: Page, refused: Refused) => page.say({ re: lastId(page), refused });
const echo = (page: Page, key: string) => page.deliver(GENERAL, posted(10, "hi", { sender: ME, key }));

/** Sends a message, and returns its key. */
async function send(page: Page, text = "hi", threadUs?: number): Promise<string> {
  page.app.sendMessage({ channel: GENERAL, content: { text }, threadUs });
  await page.advance(1);
  return keys(page).at(-1) ?? assert.fail("nothing was sent");
}

for (const order of [
  [acknowledge, echo],
  [echo, acknowledge],
]) {
  test(`shows a message once at every step: ${order.map(({ name }) => name).join(", then ")}`, async (t) => {
    const page = await Page.open(t);
    await page.show();
    const key = await send(page);
    assert.deepEqual(shown(page), ["pending hi"]);
    await order[0]?.(page, key);
    assert.deepEqual(shown(page), [order[0] === echo ? "plain hi" : "pending hi"]);
    await order[1]?.(page, key);
    assert.deepEqual([shown(page), page.app.pending.value], [["plain hi"], []]);
    await page.load();
    assert.deepEqual(keys(page), []);
  });
}

test("shows a pending message only where it was written", async (t) => {
  const page = await Page.open(t);
  await send(page, "top");
  await send(page, "reply", 10);
  assert.deepEqual(
    [shown(page), shown(page, GENERAL, 10), shown(page, DIRECT)],
    [["pending top"], ["pending reply"], []],
  );
});

test("neither an earlier message with its text nor another user's key replaces a pending message", async (t) => {
  const page = await Page.open(t);
  await page.show([stored(5, "hi", { user: ME })]);
  const key = await send(page);
  await page.deliver(GENERAL, posted(10, "other", { sender: BOB, key }));
  assert.deepEqual(shown(page), ["plain hi", "plain other", "pending hi"]);
});

test("resends unanswered messages in order with their keys, after a reconnection and after a reload", async (t) => {
  const page = await Page.open(t);
  const sent = [await send(page, "one"), await send(page, "two")];
  assert.notEqual(sent[0], sent[1]);
  await page.reconnect();
  assert.deepEqual(keys(page), sent);
  await page.load();
  assert.deepEqual([keys(page), shown(page)], [sent, ["pending one", "pending two"]]);
});

test("shows a message once if it was stored before a reload cut off its acknowledgement", async (t) => {
  const page = await Page.open(t);
  await send(page);
  await page.load({ conversations: [{ id: GENERAL, seq: 1 }] });
  await page.show([stored(10, "hi", { user: ME })]);
  assert.deepEqual(shown(page), ["plain hi"]);
  await acknowledge(page);
  assert.deepEqual(page.app.pending.value, []);
});

test("keeps a refused message across a reload, and resends it with its key only when asked", async (t) => {
  const page = await Page.open(t);
  const key = await send(page);
  await refuse(page, { code: "is_archived" });
  await page.load();
  assert.deepEqual([failure(page), keys(page)], ["Not sent. This channel is archived.", []]);
  page.app.retryPending(key);
  assert.deepEqual([failure(page), keys(page), shown(page)], [undefined, [key], ["pending hi"]]);
});

test("does not call an unknown outcome a failure, and settles it when the message arrives", async (t) => {
  const page = await Page.open(t);
  await page.show();
  const key = await send(page);
  await refuse(page, { code: "internal_error", state: "unknown" });
  assert.match(failure(page) ?? "", /^This may have been sent\./);
  await echo(page, key);
  assert.deepEqual(shown(page), ["plain hi"]);
});

test("waits for a rate limit, and resends without reporting a failure", async (t) => {
  const page = await Page.open(t);
  const key = await send(page);
  await refuse(page, { code: "ratelimited", retryAfterMs: 500 });
  assert.deepEqual([failure(page), keys(page)], [undefined, [key]]);
  await page.advance(500);
  assert.deepEqual(keys(page), [key, key]);
});

test("a discarded message stays away after a reload", async (t) => {
  const page = await Page.open(t);
  const key = await send(page);
  await refuse(page, { code: "is_archived" });
  page.app.discardPending(key);
  await page.load();
  assert.deepEqual(shown(page), []);
});

test("another user of the browser neither sees nor sends a pending message", async (t) => {
  const page = await Page.open(t);
  await send(page);
  await page.load({ user: { id: BOB, name: "bob" } });
  assert.deepEqual([shown(page), keys(page)], [[], []]);
});

/** Stores or removes a message as another tab does. This is the format of released clients, and must stay readable. */
function storeElsewhere(page: Page, key: string, text?: string): void {
  const name = `waggle:TDEMO:${ME}:pending:${key}`;
  const entry = { key, post: { channel: GENERAL, content: { text } }, sentMs: Date.now(), afterUs: 0 };
  if (text) localStorage.setItem(name, JSON.stringify(entry));
  else localStorage.removeItem(name);
  page.window.dispatchEvent(Object.assign(new Event("storage"), { key: name }));
}

test("sends a message that a released client has left in storage", async (t) => {
  const page = await Page.open(t);
  storeElsewhere(page, "old", "hi");
  await page.load();
  assert.deepEqual([shown(page), keys(page)], [["pending hi"], ["old"]]);
  await acknowledge(page);
  assert.deepEqual(page.app.namesStartingWith("pending:"), []);
});

test("sends another tab's message only if it stays unanswered, or before a later one", async (t) => {
  const page = await Page.open(t);
  storeElsewhere(page, "answered", "one");
  storeElsewhere(page, "left", "two");
  assert.deepEqual([shown(page), keys(page)], [["pending one", "pending two"], []]);
  storeElsewhere(page, "answered");
  await page.advance(2000);
  assert.deepEqual(keys(page), ["left"]);
  storeElsewhere(page, "earlier", "three");
  const later = await send(page);
  assert.deepEqual(keys(page), ["left", "earlier", later]);
});

test("a refusal does not bring back a message that another tab has discarded", async (t) => {
  const page = await Page.open(t);
  storeElsewhere(page, await send(page));
  await refuse(page, { code: "is_archived" });
  assert.deepEqual([shown(page), page.app.namesStartingWith("pending:")], [[], []]);
});

test("history that loads later does not hide a message that repeats an old one", async (t) => {
  const page = await Page.open(t, { conversations: [{ id: GENERAL, seq: 1, latest_us: 5 }] });
  await send(page);
  await page.show([stored(5, "hi", { user: ME })]);
  assert.deepEqual(shown(page), ["plain hi", "pending hi"]);
});

test("asks before the page closes only if storage could not take a message", async (t) => {
  const page = await Page.open(t);
  const mayClose = () => page.window.dispatchEvent(new Event("beforeunload", { cancelable: true }));
  await send(page);
  assert.equal(mayClose(), true);
  t.mock.method(Object.getPrototypeOf(localStorage), "setItem", () => assert.fail("storage is full"));
  await send(page);
  assert.equal(mayClose(), false);
});

for (const [code, failures] of Object.entries({ already_reacted: [], is_archived: ["This channel is archived."] })) {
  test(`a reaction keeps its key across a reload, and is shown until the refusal ${code}`, async (t) => {
    const page = await Page.open(t);
    void page.app.sendChange({ kind: "react", channel: GENERAL, targetUs: 5, name: "eyes" });
    const [first] = page.sent("react");
    assert.deepEqual(page.app.namesStartingWith("pending:"), [], "a released client would take it for a post");
    await page.load();
    const [second] = page.sent("react");
    const count = () => page.app.withChanges(GENERAL, { us: 5, user: BOB, text: "", kind: "plain" }).reactions?.length;
    assert.deepEqual([second?.key, count()], [first?.key, 1]);
    await page.say({ re: second?.id, refused: { code } });
    assert.deepEqual([count(), page.app.unsent.value.map((one) => one.failure)], [undefined, failures]);
  });
}
