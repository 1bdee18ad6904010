// The badges that a page derives from events equal the server's, and a page sends nothing that it does not need.

import { setTimeout as sleep } from "node:timers/promises";
import type { LogEvent } from "@waggle/client";
import { WebSocket } from "ws";
import { Badges, type Entry, LISTED_MAX } from "../client/state/badges";
import { Client } from "../sdk/src/index";
import { type Person, Server, type Untyped } from "../testing/server";
import { button, composer, expect, message, say, sidebarLink, team, test } from "./fixtures";

const SEEDS = Number(process.env.WAGGLE_UNREAD_SEEDS ?? 6);
const ROUNDS = 48;

const entries = (list: Untyped[]): Entry[] =>
  list.map(({ channel, ts }) => ({ channel, us: Number(ts.replace(".", "")) }));

/** Returns what a badge depends on: the entries, unless there are too many to list. */
function shown(list: Entry[]): number[] | "many" {
  const times = [...new Set(list.map(({ us }) => us))].sort();
  return times.length < LISTED_MAX ? times : "many";
}

/** A page that was loaded at some point of the history. It receives the two logs in a random order. */
class Reader {
  readonly queues: [LogEvent[], LogEvent[]] = [[], []];
  readonly badges: Badges;
  isStale = true;

  constructor(
    private readonly history: History,
    private seenUs: number,
    private broadcast: number,
  ) {
    this.badges = new Badges({
      myId: () => history.ada.id,
      ask: () => {
        this.isStale = true;
      },
      loadedMessage: () => undefined,
      loadedEndUs: () => 0,
      seenUs: () => this.seenUs,
    });
    this.badges.isWaiting = false;
  }

  /** The server's reply is ahead of the events that are still queued. */
  catchUp(counts: Untyped, isShuffled: boolean): void {
    const [own, others] = this.queues;
    while (own.length + others.length > 0) {
      const isOwnNext = others.length === 0 || (own.length > 0 && isShuffled && this.history.below(2) === 0);
      this.apply((isOwnNext ? own : others).shift() as LogEvent, isOwnNext);
      this.answer(counts);
    }
  }

  answer({ threads, activity }: Untyped): void {
    if (this.isStale) this.badges.adopt(entries(threads), entries(activity), 0);
    this.isStale = false;
  }

  private apply(event: LogEvent, isOwnLog: boolean): void {
    if (isOwnLog) {
      this.badges.userEvent(event);
      if (event.marked) this.seenUs = Number(event.marked.targetUs);
      return;
    }
    const isInPerson = Boolean(event.posted) && event.sender === this.history.ada.id;
    this.badges.conversationEvent(this.history.channel, event, isInPerson, Number(event.broadcast) > this.broadcast);
    this.broadcast = Number(event.broadcast ?? 0);
  }
}

/** Random actions of Ada, whose badges are checked, and of Bob. */
class History {
  readonly steps: string[] = [];
  private readonly messages: { ts: string; thread_ts?: string; by: Person }[] = [];

  constructor(
    private readonly server: Server,
    readonly ada: Person,
    private readonly bob: Person,
    readonly channel: string,
    private seed: number,
  ) {}

  below(limit: number): number {
    this.seed = (Math.imul(this.seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.seed / 2 ** 32) * limit);
  }

  /** A refusal, for example because the message was deleted, is part of the history. */
  private async call(by: Person, method: string, args: object = {}): Promise<Untyped> {
    const reply = await this.server.api(by, method, { channel: this.channel, ...args }).catch(() => undefined);
    if (reply) this.steps.push(`${by.name} ${method} ${JSON.stringify(args)} ${reply.ts ?? ""}`);
    return reply;
  }

  /** Moves a read position forwards or backwards, which does not involve the consumer. */
  async mark(): Promise<void> {
    const { ts = "", thread_ts = "" } = this.messages.at(-1 - this.below(1 + this.below(this.messages.length))) ?? {};
    if (thread_ts)
      await this.call(this.ada, "subscriptions.thread.mark", { thread_ts, ts: this.below(3) ? ts : thread_ts });
    else await this.call(this.ada, "conversations.mark", { ts });
  }

  async act(): Promise<unknown> {
    const { ada, bob, messages } = this;
    const text = ["text", `<@${ada.id}>`, `<@${ada.id}>`, "walrus", "<!channel>"][this.below(5)];
    const post = async (by: Person, thread_ts?: string): Promise<void> => {
      const reply = await this.call(by, "chat.postMessage", { text, thread_ts, reply_broadcast: this.below(5) === 0 });
      if (reply) messages.push({ ts: reply.ts, thread_ts, by });
    };
    const chosen = messages.at(-1 - this.below(1 + this.below(Math.min(messages.length, 12))));
    if (!chosen) return post(ada);
    const { ts, thread_ts = ts, by } = chosen;
    const reaction = { timestamp: ts, name: "eyes" };
    const actions: [weight: number, () => Promise<unknown>][] = [
      [5, () => post(bob)],
      [3, () => post(ada)],
      [8, () => post(bob, thread_ts)],
      [3, () => post(ada, thread_ts)],
      [4, () => this.call(bob, "reactions.add", reaction)],
      [3, () => this.call(bob, "reactions.remove", reaction)],
      [4, () => this.call(ada, "conversations.mark", { ts })],
      [5, () => this.call(ada, "subscriptions.thread.mark", { thread_ts, ts })],
      [3, () => this.call(by, "chat.delete", { ts })],
      [3, () => this.call(by, "chat.update", { ts, text })],
      [1, () => this.call(ada, "conversations.markUnread", { ts })],
      [1, () => this.call(ada, "activity.mark", { ts })],
      [1, () => this.call(ada, "subscriptions.thread.add", { thread_ts })],
      [1, () => this.call(ada, "subscriptions.thread.remove", { thread_ts })],
      [1, () => this.call(ada, "subscriptions.thread.markAll")],
    ];
    const weighted = actions.flatMap(([weight, action]) => Array<typeof action>(weight).fill(action));
    return weighted[this.below(weighted.length)]?.();
  }
}

async function checkHistory(server: Server, seed: number, clients: Client[]): Promise<void> {
  const { ada, bob, channel } = await team(server);
  const [history, readers] = [new History(server, ada, bob, channel, seed), [] as Reader[]];
  const url = `${server.url.replace("http", "ws")}/connect`;
  const [adas, bobs] = [new Client({ url, WebSocket, ...ada }), new Client({ url, WebSocket, ...bob })];
  clients.push(adas, bobs);
  let consumedUs = 0;
  bobs.on("event", (_, { itemKept }) => {
    if (itemKept?.id?.startsWith("reaction:")) consumedUs = Number((itemKept.item as Untyped).thread.readUs);
  });
  adas.on("event", (log, event) => {
    if (!log.startsWith("ws:")) for (const { queues } of readers) queues[log === channel ? 1 : 0].push(event);
  });
  await server.api(ada, "users.prefs.set", { prefs: { highlight_words: "walrus" } });
  const marker = {
    channel,
    targetUs: (await bobs.send("post", { channel, content: { text: "marker" } })).us,
    name: "x",
  };
  // Once the consumer's second batch has an effect, its first is complete.
  const settle = async (): Promise<void> => {
    for (const _ of [1, 2]) {
      const { us } = await adas.send("react", marker as Untyped);
      await adas.send("unreact", marker as Untyped);
      while (consumedUs < Number(us)) await sleep(5);
    }
  };
  const receiveAll = async (round: number): Promise<void> => {
    const arrived = new Promise((done) => adas.on("event", (_, { itemKept }) => itemKept?.id === "round" && done(0)));
    await Promise.all([server.api(ada, "users.prefs.set", { prefs: { round } }), arrived]);
  };
  for (let round = 0; round < ROUNDS; round++) {
    // A request repairs every earlier fault of its round, so most rounds have one step.
    if (round % 4 > 0) await history.mark();
    else {
      for (let left = round === 0 ? 12 : history.below(3); left >= 0; left--) await history.act();
      await settle();
    }
    await receiveAll(round);
    const counts = await server.api(ada, "inbox.counts");
    for (const [number, reader] of readers.entries()) {
      reader.catchUp(counts, number % 2 === 1);
      const { threads, activity, broadcasts } = reader.badges;
      const [derived, stored] = [
        [threads, [...activity, ...broadcasts]],
        [entries(counts.threads), entries(counts.activity)],
      ].map((lists) => JSON.stringify(lists.map(shown)));
      if (derived !== stored)
        throw new Error(
          `seed ${seed}, reader ${number}: ${derived} is not ${stored} after\n${history.steps.join("\n")}`,
        );
    }
    const [loaded] = (await server.api(ada, "conversations.counts", { channels: channel })).channels;
    const reader = new Reader(history, loaded.read_us ?? 0, loaded.broadcast ?? 0);
    reader.answer(counts);
    readers.push(reader);
  }
}

test("derived badges equal inbox.counts over generated histories", async () => {
  const [server, clients] = [await Server.start(["serve", "--set", "actors.api_rate_factor=0"]), [] as Client[]];
  const results = await Promise.allSettled(
    Array.from({ length: SEEDS }, (_, seed) => checkHistory(server, seed, clients)),
  );
  for (const client of clients) client.close();
  await server.stop();
  expect(results.flatMap((one) => (one.status === "rejected" ? String(one.reason) : []))).toEqual([]);
});

test("replies, mentions, reactions and a reconnect cause only the necessary calls", async ({ server, visit }) => {
  const { ada, bob, channel, name, path } = await team(server);
  const other = await server.channel(`other-${ada.name}`, bob, ada);
  const thread_ts = await server.post(ada, channel, "Question");
  const page = await visit(path, { as: ada });
  await expect(composer(page)).toBeVisible();
  await page.waitForLoadState("networkidle");
  const [calls, lists]: [string[], string[][]] = [[], []];
  page.on("request", (sent) => {
    const method = sent.url().split("/").at(-1) ?? "";
    if (/^inbox\.|replies|thread\.mark|appCommands/.test(method)) calls.push(method);
  });
  page.on("websocket", (socket) =>
    socket.on("framesent", ({ payload }) => {
      const { show } = JSON.parse(String(payload));
      if (show) lists.push(show.channels);
    }),
  );
  const expectBadge = (link: string, badge = "") =>
    expect(sidebarLink(page, link)).toHaveAccessibleName(`${link} ${badge}`.trim());
  const openThread = () =>
    message(page, "Question")
      .getByRole("link", { name: /\d repl/ })
      .click();

  await server.post(bob, channel, "Answer", { thread_ts });
  await expectBadge("Threads", "1 unread");
  await openThread();
  await expectBadge("Threads");
  await page.getByRole("textbox", { name: "Reply" }).fill("Thanks");
  await page.keyboard.press("Enter");
  await expect(message(page, "Question")).toContainText("2 replies");
  await button(page, "Close thread").click();
  await openThread();

  await page.evaluate(() => dispatchEvent(new Event("online")));
  await expect.poll(() => lists).toEqual([[channel]]);
  await server.post(bob, other, `<@${ada.id}>`);
  await server.api(bob, "reactions.add", { channel, timestamp: thread_ts, name: "eyes" });
  await expectBadge("Activity", "2 unread");
  await sidebarLink(page, `other-${ada.name}`).click();
  await expectBadge("Activity", "1 unread");
  await sidebarLink(page, name).click();
  await expect.poll(() => lists).toEqual([[channel], [other], [channel]]);
  expect(calls).toEqual(["conversations.replies", "subscriptions.thread.mark"]);

  await server.api(bob, "conversations.mark", { channel, ts: thread_ts });
  await expect(page.getByText("Seen by Bob")).toBeVisible();
  await say(page, "Anything else?");
  await expect(message(page, "Anything else?")).toHaveClass(/plain/);
  await expect(page.getByText("Seen by Bob")).toBeHidden();
  const [{ ts }] = (await server.api(bob, "conversations.history", { channel, limit: 1 })).messages;
  await server.api(bob, "conversations.mark", { channel, ts });
  await expect(page.getByText("Seen by Bob")).toBeVisible();
});
