// Sends read marks. They wait for a timer, so that reading a busy conversation costs few writes.

import { computed } from "@preact/signals";
import { newKey, RefusedError } from "@waggle/client";
import { client } from "./connection";
import type { Conversation } from "./conversations";
import { api } from "./http";
import { toTs } from "./message";
import { route } from "./router";

const MARK_INTERVAL_MS = 5000;

/** The keys of this tab's marks. Their events are older than what the tab shows. */
export const ownMarks = new Set<string>();
/** The marks that wait for their timers, by conversation. */
export const unsentMarks = new Map<string, { one: Conversation; targetUs: number }>();
const markTimers = new Set<string>();
/** Settles when the server has all sent marks. They wait there, so a Web API call could overtake them. */
export let marksStored: Promise<unknown> = Promise.resolve();

/** Sends a conversation's waiting mark, if it has one. After a failure, the next mark makes up for it. */
export async function sendMark(channel: string): Promise<void> {
  const mark = unsentMarks.get(channel);
  if (!mark) return;
  const { one, targetUs } = mark;
  unsentMarks.delete(channel);
  const key = newKey();
  ownMarks.add(key);
  try {
    const ack = client().send("mark", { channel, targetUs }, { key });
    marksStored = ack.catch(() => {});
    if (!(await ack).seq) ownMarks.delete(key);
  } catch (error) {
    ownMarks.delete(key);
    // For a deleted message, the Web API marks the one before it.
    if (error instanceof RefusedError && error.code === "message_not_found" && one.readUs === targetUs)
      await api("conversations.mark", { channel, ts: toTs(targetUs) }).catch(() => {});
  }
}

/** Sends the waiting marks as soon as the user leaves the conversation or the page. */
export function sendMarksOnLeaving(): void {
  const sendAll = (): void => [...unsentMarks.keys()].forEach(sendMark);
  computed(() => route.value.channel).subscribe(sendAll);
  for (const name of ["blur", "pagehide"]) addEventListener(name, sendAll);
  document.addEventListener("visibilitychange", sendAll);
}

/** Queues a conversation's read position. An urgent mark waits only if it follows another closely. */
export function queueMark(one: Conversation, isUrgent: boolean): void {
  unsentMarks.set(one.id, { one, targetUs: one.readUs });
  if ((isUrgent && !markTimers.has(one.id)) || route.peek().channel !== one.id) void sendMark(one.id);
  if (markTimers.has(one.id)) return;
  markTimers.add(one.id);
  setTimeout(() => {
    markTimers.delete(one.id);
    void sendMark(one.id);
  }, MARK_INTERVAL_MS);
}
