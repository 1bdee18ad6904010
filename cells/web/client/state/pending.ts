// Messages that the user has sent and the conversation does not show yet. They survive a reload with their keys.

import { signal } from "@preact/signals";
import { type Commands, newKey, RefusedError } from "@waggle/client";
import { t } from "../ui/i18n";
import { client } from "./connection";
import { explainPost } from "./errors";
import { myId } from "./http";
import { fromContent, type Message } from "./message";
import { load, namesStartingWith, save } from "./storage";
import { type Timeline, timeline, timelinesOf } from "./timeline";

interface Pending {
  key: string;
  post: Commands["post"];
  sentMs: number;
  /** The newest message that the user saw when sending. */
  afterUs: number;
  failure?: string;
  /** Whether the server may have the message in spite of the failure. */
  isUnknown?: boolean;
}

export const pending = signal<Pending[]>([]);

export function discardPending(key: string): void {
  const entry = pending.peek().find((other) => other.key === key);
  if (!entry) return;
  pending.value = pending.peek().filter((other) => other !== entry);
  save(`pending:${key}`, undefined);
  // The real message must appear in the same rendering.
  for (const one of timelinesOf(entry.post.channel)) one.changes.now();
}

function keep(entry: Pending): void {
  pending.value = [...pending.peek().filter(({ key }) => key !== entry.key), entry].sort((a, b) => a.sentMs - b.sentMs);
  save(`pending:${entry.key}`, entry);
}

async function deliver(entry: Pending): Promise<void> {
  keep(entry);
  try {
    const ack = await client().send("post", entry.post, { key: entry.key });
    save(`pending:${entry.key}`, undefined);
    // If the event is still to come, it replaces the entry.
    if ((client().cursor(ack.channel) ?? 0) >= Number(ack.seq)) discardPending(entry.key);
  } catch (error) {
    const isUnknown = !(error instanceof RefusedError) || error.state === "unknown";
    if (client().state !== "closed") keep({ ...entry, failure: explainPost(error), isUnknown });
  }
}

export function sendMessage(post: Commands["post"]): void {
  const afterUs = timeline(post.channel, post.threadUs).messages.at(-1)?.us ?? 0;
  void deliver({ key: newKey(), post, sentMs: Date.now(), afterUs });
}

export function retryPending(key: string): void {
  const entry = pending.peek().find((other) => other.key === key);
  if (entry) void deliver({ ...entry, failure: undefined });
}

/** Resends what an earlier page left unanswered. The keys make this safe if the server has it already. */
export function restorePending(): void {
  const entries = namesStartingWith("pending:").flatMap((name) => load<Pending>(name) ?? []);
  for (const entry of entries.sort((a, b) => a.sentMs - b.sentMs)) {
    if (entry.failure) keep(entry);
    else void deliver(entry);
  }
}

/** Returns the pending messages to show at the end of a timeline. */
export function pendingIn({ channel, threadUs, messages }: Timeline): Message[] {
  // History has no keys, so a message that was loaded before its acknowledgement is recognised by its text.
  const isShown = ({ key, post, afterUs }: Pending) =>
    messages.some(
      (one) => one.user === myId() && (one.key ? one.key === key : one.us > afterUs && one.text === post.content.text),
    );
  return pending.value
    .filter(({ post }) => post.channel === channel && (post.threadUs ?? 0) === threadUs)
    .filter((entry) => entry.failure || !isShown(entry))
    .map(({ key, post, sentMs, failure, isUnknown }) => ({
      ...fromContent(post.content),
      us: sentMs * 1000,
      key,
      user: myId(),
      kind: "pending",
      failure: failure && `${isUnknown ? t("This may have been sent.") : t("Not sent.")} ${failure}`,
    }));
}
