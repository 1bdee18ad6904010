// Whether the user follows threads, and how far they have read them.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { api, web } from "./http";
import { toTs } from "./message";

/** Maximum number of threads whose state is remembered. */
const THREADS_MAX = 1000;

const following = signal(new Map<string, boolean>());
const keyOf = (channel: string, threadUs: number) => `${channel}/${threadUs}`;

export function setFollowing(channel: string, threadUs: number, isFollowing: boolean): void {
  const kept = [...following.peek()].slice(-THREADS_MAX);
  following.value = new Map([...kept, [keyOf(channel, threadUs), isFollowing]]);
}

/** Returns undefined until the state is loaded. */
export const isFollowing = (channel: string, threadUs: number) => following.value.get(keyOf(channel, threadUs));

export async function loadFollowing(channel: string, threadUs: number): Promise<boolean> {
  const known = isFollowing(channel, threadUs);
  if (known !== undefined) return known;
  const thread = await web<{ following: boolean }>("notifications/thread", { channel, thread_ts: toTs(threadUs) });
  if (isFollowing(channel, threadUs) === undefined) setFollowing(channel, threadUs, thread.following);
  return thread.following;
}

export async function follow(channel: string, threadUs: number, isWanted: boolean): Promise<void> {
  await api(`subscriptions.thread.${isWanted ? "add" : "remove"}`, { channel, thread_ts: toTs(threadUs) });
  setFollowing(channel, threadUs, isWanted);
}

export const markThread = (channel: string, threadUs: number, us: number) =>
  api("subscriptions.thread.mark", { channel, thread_ts: toTs(threadUs), ts: toTs(us) });

/** Applies an event of the user's log. */
export function applyToThreads({ itemKept }: LogEvent): void {
  const thread = itemKept?.item?.thread as { channel: string; threadUs: string; step?: string } | undefined;
  if (thread && thread.step !== "THREAD_STEP_READ") {
    setFollowing(thread.channel, Number(thread.threadUs), thread.step === "THREAD_STEP_FOLLOWED");
  }
}
