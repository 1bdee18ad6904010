// A contiguous window of a conversation or thread. Pages of history extend it, and events keep it current.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { Changes } from "./changes";
import { api } from "./http";
import {
  fromContent,
  fromEvent,
  fromSlack,
  type Message,
  type SlackMessage,
  toTs,
  withReaction,
  withReactionOrder,
  withReply,
} from "./message";
import { isPassing } from "./refresher";
import { expectState, type ThreadState } from "./threads";

const PAGE_MESSAGES = 60;
/** A reader who has scrolled through this many messages gets pages of that size. */
const LONG_PAGE_MESSAGES = 200;
const THREAD_PAGE_MESSAGES = 500;
/** A thread is read from its start. The rest of a longer one loads as the reader scrolls. */
const THREAD_PAGES_MAX = 20;
/** The size of the window. Beyond it, messages are dropped at the end that is further from the reader. */
const MESSAGES_MAX = 1200;
const MESSAGES_AFTER_TRIM = 900;
/** The events kept for replay while a page is on its way. With more, the page is read again. */
const REPLAYED_MAX = 20_000;
const PARENTS_REFRESHED_MAX = 10;
const TIMELINES_MAX = 40;
const RECENT_EVENTS_MAX = 500;

interface SlackPage {
  messages: SlackMessage[];
  has_more: boolean;
  subscription?: ThreadState;
}

interface Page {
  subscription?: ThreadState | undefined;
  messages: Message[];
  hasMore: boolean;
}

/** Increases when any timeline has loaded a new window. */
export const openCount = signal(0);

export class Timeline {
  /** Oldest first. A thread starts with its parent. */
  messages: Message[] = [];
  hasOlder = false;
  hasNewer = false;
  isLoaded = false;
  error: unknown;
  /** Whether the reader is at the newest message, or is not looking. */
  isFollowing = true;
  /** Increases when the window is replaced, so that the list positions itself again. */
  generation = 0;
  readonly changes = new Changes();
  /** Counts what the user has sent here. Each makes the list scroll to its end. */
  readonly sentCount = signal(0);

  /** Whether the messages come from the offline copy, and have not been read from the server since. */
  readonly isCopy = signal(false);
  private isPaging = false;
  private latestOpen = 0;
  private readonly replays = new Set<LogEvent[]>();

  constructor(
    readonly channel: string,
    readonly threadUs: number,
  ) {}

  find(us: number): Message | undefined {
    const found = this.messages[this.position(us)];
    return found?.us === us ? found : undefined;
  }

  /** Replaces the window with the newest messages, or with those around a time. */
  async open(aroundUs = 0): Promise<void> {
    const ticket = ++this.latestOpen;
    this.error = undefined;
    this.changes.now();
    const request = async (): Promise<[Page | undefined, Page | undefined]> => {
      if (this.threadUs) return [undefined, await this.wholeThread()];
      if (!aroundUs) return [await this.page({}), undefined];
      const ts = toTs(aroundUs);
      return Promise.all([this.page({ latest: ts, inclusive: true }), this.page({ oldest: ts })]);
    };
    await this.load(request, ([older, newer]) => {
      if (ticket !== this.latestOpen) return;
      const copiedUs = this.isCopy.peek() && this.messages.at(-1)?.us;
      const ephemeral = this.messages.filter((message) => message.kind === "ephemeral");
      this.messages = [...(older?.messages ?? []), ...(newer?.messages ?? [])];
      this.hasOlder = older?.hasMore ?? false;
      this.hasNewer = newer?.hasMore ?? false;
      this.isLoaded = true;
      // A copy that lacked no message is replaced without moving the list.
      if (!copiedUs || copiedUs !== this.messages.at(-1)?.us) this.generation++;
      this.isCopy.value = false;
      openCount.value++;
      for (const message of ephemeral) this.add(message);
    });
  }

  /** Extends the window by a page, if there is one and none is on its way. */
  async extend(side: "older" | "newer"): Promise<void> {
    const isOlder = side === "older";
    const edge = this.messages.at(isOlder ? 0 : -1);
    if (this.isPaging || this.isCopy.peek() || this.error || !(isOlder ? this.hasOlder : this.hasNewer)) return;
    if (!edge) return this.open();
    this.isPaging = true;
    const { generation } = this;
    await this.load(
      () => this.page({ [isOlder ? "latest" : "oldest"]: toTs(edge.us) }, this.messages.length >= LONG_PAGE_MESSAGES),
      ({ messages, hasMore }) => {
        if (generation !== this.generation || this.messages.at(isOlder ? 0 : -1)?.us !== edge.us) return;
        if (isOlder) {
          this.messages = [...messages, ...this.messages];
          this.hasOlder = hasMore;
        } else {
          this.messages = [...this.messages, ...messages.filter((message) => message.us > edge.us)];
          this.hasNewer = hasMore;
        }
        this.trim(isOlder ? "newer" : "older");
      },
    );
    this.isPaging = false;
    this.changes.now();
  }

  apply(event: LogEvent): void {
    for (const replay of this.replays) if (replay.length <= REPLAYED_MAX) replay.push(event);
    if (!this.isLoaded) return;
    if (event.deleted) this.refreshParents(Number(event.deleted.targetUs));
    this.change(event);
    this.changes.soon();
  }

  update(us: number, change: (message: Message) => Message | undefined): void {
    const index = this.position(us);
    const before = this.messages[index];
    if (before?.us !== us) return;
    const after = change(before);
    this.messages.splice(index, 1, ...(after ? [after] : []));
  }

  private async wholeThread(): Promise<Page> {
    const first = this.page({ with_subscription: true });
    expectState(this.channel, this.threadUs, first);
    const all = await first;
    for (let pages = 1; all.hasMore && pages < THREAD_PAGES_MAX; pages++) {
      const lastUs = all.messages.at(-1)?.us ?? 0;
      const { messages, hasMore } = await this.page({ oldest: toTs(lastUs) });
      all.messages.push(...messages.filter(({ us }) => us > lastUs));
      all.hasMore = hasMore;
    }
    return all;
  }

  private async page(bounds: object, isLong = false): Promise<Page> {
    const { channel, threadUs } = this;
    const [method, args] = threadUs
      ? ["conversations.replies", { ts: toTs(threadUs), limit: THREAD_PAGE_MESSAGES }]
      : ["conversations.history", { limit: isLong ? LONG_PAGE_MESSAGES : PAGE_MESSAGES }];
    const all = { channel, flag_removed_reactions: true, ...args, ...bounds };
    const { messages, has_more, subscription } = await api<SlackPage>(method, all);
    return { messages: messages.map(fromSlack).sort((a, b) => a.us - b.us), hasMore: has_more, subscription };
  }

  /** A response may predate events that arrived while it was on its way, so these are applied again after it. */
  private async load<Result>(request: () => Promise<Result>, use: (result: Result) => void): Promise<void> {
    const replay: LogEvent[] = [];
    this.replays.add(replay);
    try {
      const result = await request();
      if (replay.length > REPLAYED_MAX) return void this.load(request, use);
      use(result);
      for (const event of replay) this.change(event);
    } catch (error) {
      this.error = error;
      if (this.isCopy.peek() && !isPassing(error)) {
        this.messages = [];
        this.isLoaded = false;
        this.isCopy.value = false;
      }
    } finally {
      this.replays.delete(replay);
      this.changes.now();
    }
  }

  /** Applies an event. Doing so twice has no further effect. */
  private change(event: LogEvent): void {
    const { edited, deleted, reacted, unreacted, itemDropped, sender = "" } = event;
    const added = fromEvent(event);
    const reaction = reacted ?? unreacted;
    if (added) {
      if (added.threadUs && event.posted) this.update(added.threadUs, (parent) => withReply(parent, added));
      // A message that was deleted before this client received it has no content.
      if (!event.posted?.content?.redacted) this.add(added);
    } else if (edited && !edited.content?.redacted) {
      const isEdited = !edited.unfurled && !edited.content?.streamed;
      const content = fromContent(edited.content);
      this.update(Number(edited.targetUs), (old) => ({ ...old, ...content, isEdited: old.isEdited || isEdited }));
      if (edited.content?.broadcastByEdit) this.showBroadcast(Number(edited.targetUs));
    } else if (deleted) {
      this.update(
        Number(deleted.targetUs),
        ({ us, replies }) => replies && { us, replies, user: "", text: "", kind: "tombstone" },
      );
    } else if (reaction) {
      if (reacted) this.placeReaction(Number(reacted.targetUs), reacted.name);
      this.update(Number(reaction.targetUs), (old) => withReaction(old, reaction.name, sender, Boolean(reacted)));
    } else if (itemDropped?.kind === "ITEM_KIND_SHARED_FILE" && itemDropped.id) {
      const [id, us] = itemDropped.id.split(":");
      const dropped = (old: Message) => old.files?.map((file) => (file.id === id ? { ...file, path: "" } : file));
      this.update(Number(us), (old) => ({ ...old, files: dropped(old) }));
    }
  }

  /** A reaction that was removed returns to its old place, which only the server knows. */
  private placeReaction(us: number, name: string): void {
    const { hasRemovedReactions, reactions = [] } = this.find(us) ?? {};
    if (!hasRemovedReactions || reactions.length === 0 || reactions.some((one) => one.name === name)) return;

    api<{ message: SlackMessage }>("reactions.get", { channel: this.channel, timestamp: toTs(us) }).then(
      ({ message }) => {
        this.update(us, (old) => withReactionOrder(old, message.reactions ?? []));
        this.changes.soon();
      },
      // It then stays at the end until the next load.
      () => {},
    );
  }

  /** An edit has neither the reply's thread nor its reactions, so the channel reads the reply. */
  private showBroadcast(us: number): void {
    this.update(us, (old) => ({ ...old, isBroadcast: true }));
    if (this.threadUs || this.find(us) || this.isOutside(this.position(us))) return;
    void this.load(
      () => this.page({ oldest: toTs(us), latest: toTs(us), inclusive: true }),
      ({ messages: [reply] }) => reply && this.add(reply),
    );
  }

  private isOutside(index: number): boolean {
    return (this.hasNewer && index === this.messages.length) || (this.hasOlder && index === 0);
  }

  private add(message: Message): void {
    const belongs = this.threadUs ? message.threadUs === this.threadUs : !message.threadUs || message.isBroadcast;
    const index = this.position(message.us);
    if (!belongs || this.isOutside(index) || this.messages[index]?.us === message.us) return;
    this.messages.splice(index, 0, message);
    this.trim(this.isFollowing ? "older" : "newer");
  }

  /** A thread is never trimmed at its start, because its replies can only be read forwards. */
  private trim(side: "older" | "newer"): void {
    if (this.messages.length <= MESSAGES_MAX || this.threadUs) return;
    if (side === "older") {
      this.messages = this.messages.slice(-MESSAGES_AFTER_TRIM);
      this.hasOlder = true;
    } else {
      this.messages = this.messages.slice(0, MESSAGES_MAX);
      this.hasNewer = true;
    }
  }

  /** A deletion does not name its thread, so the summaries of the threads that may have had it are read again. */
  private refreshParents(deletedUs: number): void {
    const deleted = this.find(deletedUs);
    const mayContain = ({ us, replies }: Message) =>
      deleted ? us === deleted.threadUs : replies && us < deletedUs && deletedUs <= replies.latestUs;
    for (const { us } of this.messages.filter(mayContain).slice(-PARENTS_REFRESHED_MAX)) {
      const args = { channel: this.channel, ts: toTs(us), limit: 1 };
      void this.load(
        () => api<{ messages: SlackMessage[] }>("conversations.replies", args).catch(() => undefined),
        (page) => {
          const parent = page?.messages[0];
          if (parent) this.update(us, (old) => ({ ...old, replies: fromSlack(parent).replies }));
        },
      );
    }
  }

  /** Returns the index of the first message at or after a time. */
  private position(us: number): number {
    let [low, high] = [0, this.messages.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.messages[middle]?.us ?? 0) < us) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The cached timelines, least recently used first. */
const cache = new Map<string, Timeline>();

export function timeline(channel: string, threadUs = 0): Timeline {
  const key = `${channel}/${threadUs}`;
  const found = cache.get(key) ?? new Timeline(channel, threadUs);
  cache.delete(key);
  cache.set(key, found);
  for (const oldest of cache.keys()) if (cache.size > TIMELINES_MAX) cache.delete(oldest);
  return found;
}

export const cachedTimelines = (): Timeline[] => [...cache.values()];

export function forgetTimelines(channel: string): void {
  for (const [key, one] of cache) if (one.channel === channel) cache.delete(key);
}

const excerpts = new Set<Timeline>();
const recentEvents: { channel: string; event: LogEvent; number: number }[] = [];

export const timelines = (): Timeline[] => [...cache.values(), ...excerpts];
export const timelinesOf = (channel: string): Timeline[] => timelines().filter((one) => one.channel === channel);

/** Returns the number of conversation events so far. */
export const eventCount = (): number => recentEvents.at(-1)?.number ?? 0;

export function applyToTimelines(channel: string, event: LogEvent): void {
  if (recentEvents.push({ channel, event, number: eventCount() + 1 }) > RECENT_EVENTS_MAX) recentEvents.shift();
  for (const one of timelinesOf(channel)) one.apply(event);
}

/** Messages that a listing has supplied: a single one, or a thread's parent and last replies. */
export class Excerpt extends Timeline {
  constructor(channel: string, threadUs: number, messages: Message[]) {
    super(channel, threadUs);
    // Listings do not say whether a reaction was removed.
    this.messages = messages.map((message) => ({ ...message, hasRemovedReactions: true }));
    this.isLoaded = true;
    this.hasOlder = !threadUs;
    this.hasNewer = !threadUs;
  }

  /** Follows the events after `since`, the `eventCount` at the listing's request. Returns a function that stops it. */
  watch(since: number): () => void {
    for (const { channel, event, number } of recentEvents)
      if (number > since && channel === this.channel) this.apply(event);
    excerpts.add(this);
    return () => void excerpts.delete(this);
  }

  /** After a gap in the events, the listing replaces its excerpts. */
  override async open(): Promise<void> {}

  /** Loads the thread from its start. */
  async expand(): Promise<void> {
    await super.open();
    if (this.error) throw this.error;
  }
}
