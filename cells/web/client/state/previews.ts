// What a message's links show. Each reader fetches it while the message is on screen, so the server checks that reader.

import { type Signal, signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { useEffect } from "preact/hooks";
import { conversation, refreshConversation } from "./conversations";
import { workspaceWith } from "./elsewhere";
import { api, RequestError, web } from "./http";
import { fromSlack, type Message, type SlackMessage, toTs } from "./message";

const ENTRIES_MAX = 150;
/** A message that scrolls past within this time causes no request. */
const DELAY_MS = 150;
/** The wait before asking again starts here and doubles. */
const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 60_000;
/** An older result is fetched again when its message appears. */
const FRESH_MS = 300_000;
const UNREADABLE = ["channel_not_found", "not_in_channel", "thread_not_found", "message_not_found"];

export interface PagePreview {
  url: string;
  /** Empty for a link to an image. */
  title: string;
  text: string;
  image: { url: string; width: number; height: number } | null;
}

interface Result<T> {
  value: T | null;
  /** The least time after which to ask again, if the value may change without an event. */
  againMs?: number;
}

interface Entry<T> {
  value: Signal<T | null | undefined>;
  /** Increases when an event outdates the value. */
  version: Signal<number>;
  freshUntilMs: number;
}

/** Results by message, least recently used first. */
class MessageCache<T> {
  private readonly entries = new Map<string, Entry<T>>();
  /** Requests run one at a time, which leaves the browser's few connections to the user's actions. */
  private queue = Promise.resolve();

  constructor(private readonly load: (channel: string, ts: string) => Promise<Result<T>>) {}

  entry(channel: string, us: number): Entry<T> {
    const key = `${channel}/${us}/`;
    const entry = this.entries.get(key) ?? { value: signal(undefined), version: signal(0), freshUntilMs: 0 };
    this.entries.delete(key);
    this.entries.set(key, entry);
    for (const oldest of this.entries.keys()) if (this.entries.size > ENTRIES_MAX) this.entries.delete(oldest);
    return entry;
  }

  outdate(keyPrefix: string, isGone = false): void {
    for (const [key, entry] of this.entries) {
      if (!key.startsWith(keyPrefix)) continue;
      entry.freshUntilMs = 0;
      entry.version.value++;
      if (isGone) entry.value.value = undefined;
    }
  }

  /** Keeps an entry current until the returned function is called. */
  watch(entry: Entry<T>, channel: string, us: number): () => void {
    const version = entry.version.peek();
    let isWatched = true;
    const later = (delayMs: number): ReturnType<typeof setTimeout> =>
      setTimeout(() => {
        this.queue = this.queue.then(() => refresh(delayMs));
      }, delayMs);
    const refresh = async (delayMs: number): Promise<void> => {
      if (!isWatched || Date.now() < entry.freshUntilMs) return;
      const { value, againMs } = await this.load(channel, toTs(us)).catch(
        (error): Partial<Result<T>> =>
          error instanceof RequestError && UNREADABLE.includes(error.code)
            ? { value: null }
            : { againMs: RETRY_MIN_MS },
      );
      if (version !== entry.version.peek()) return;
      if (value !== undefined) entry.value.value = value;
      if (againMs) timer = later(Math.min(Math.max(againMs, delayMs * 2), RETRY_MAX_MS));
      else entry.freshUntilMs = Date.now() + FRESH_MS;
    };
    let timer = later(DELAY_MS);
    return () => {
      isWatched = false;
      clearTimeout(timer);
    };
  }
}

export const pagePreviews = new MessageCache(async (channel, ts) => {
  const { previews, pending } = await web<{ previews: PagePreview[]; pending: boolean }>("previews/list", {
    channel,
    ts,
  });
  return { value: previews, againMs: pending ? RETRY_MIN_MS : undefined };
});

async function readMessage(channel: string, ts: string): Promise<Result<Message>> {
  const only = { channel, ts, oldest: ts, latest: ts, inclusive: true, limit: 1 };
  const { messages } = await api<{ messages: SlackMessage[] }>("conversations.replies", only);
  const found = messages.find((one) => one.ts === ts && one.subtype !== "tombstone");
  if (!conversation(channel)?.info) await refreshConversation(channel);
  // Only members receive a conversation's events.
  return {
    value: found ? fromSlack(found) : null,
    againMs: conversation(channel)?.isMember ? undefined : RETRY_MAX_MS,
  };
}

/** For a message in another of the browser's workspaces, it has only that workspace's name. */
export const linkedMessages = new MessageCache<Message | { workspace: string }>((channel, ts) =>
  readMessage(channel, ts).catch(async (error) => {
    const team = error.code === "channel_not_found" && (await workspaceWith(channel));
    if (!team) throw error;
    return { value: { workspace: team.name } };
  }),
);

/** Returns `undefined` until the first answer, and `null` if the message is deleted or the user may not read it. */
export function useFetched<T>(cache: MessageCache<T>, channel: string, us: number): T | null | undefined {
  const entry = cache.entry(channel, us);
  useEffect(() => cache.watch(entry, channel, us), [entry, entry.version.value]);
  return entry.value.value;
}

/** Applies an event of any log. */
export function applyToPreviews(log: string, event: LogEvent): void {
  const droppedFile = event.itemDropped?.kind === "ITEM_KIND_SHARED_FILE" && event.itemDropped.id;
  const us = droppedFile ? droppedFile.split(":")[1] : (event.edited ?? event.deleted)?.targetUs;
  const channel = (event.conversationLeft ?? event.conversationJoined ?? event.erased)?.channel;
  if (us) for (const cache of [pagePreviews, linkedMessages]) cache.outdate(`${log}/${us}/`, Boolean(event.deleted));
  else if (channel) linkedMessages.outdate(`${channel}/`, true);
  else if (event.itemKept?.id === "settings:link_previews") pagePreviews.outdate("", true);
}
