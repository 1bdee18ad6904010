// Read marks: moves the user's position in a conversation, and follows the marks of their other devices.

import type { LogEvent } from "@waggle/client";
import { onlineClient } from "./connection";
import {
  CHANNELS_PER_CALL,
  type Conversation,
  countsChanged,
  ensureConversation,
  mayHaveCounts,
  mentionCount,
  recount,
  unreadCount,
} from "./conversations";
import { api } from "./http";
import { marksStored, ownMarks, queueMark, sendMark, unsentMarks } from "./markQueue";
import { toTs } from "./message";
import { route } from "./router";

export function marked({ key, marked }: LogEvent): void {
  if (!marked || ownMarks.delete(key ?? "")) return;
  const one = ensureConversation(marked.channel);
  // A mark that has waited must not undo another device's later one, or its "Mark unread".
  unsentMarks.delete(one.id);
  one.read = { countable: Number(marked.countable ?? 0), broadcast: Number(marked.broadcast ?? 0) };
  one.readUs = Number(marked.targetUs);
  one.mentions = one.mentions.filter((us) => us > one.readUs);
  one.ownUs = 0;
  one.countedSeq = 0;
  // The mark's counts include deleted messages, and a mark that moves back makes mentions unread again.
  if (mayHaveCounts(one)) recount(one.id);
  countsChanged(one);
}

/** Marks everything as read, given the newest message. The counts clear at once, and the mark waits for a timer. */
export function markRead(one: Conversation, us: number): void {
  if (!one.isMember || !one.head || (us <= one.readUs && unreadCount(one) + mentionCount(one) === 0)) return;
  // The Activity badge, notifications and receipts depend on the mark of a mention or a direct message.
  const isUrgent = mentionCount(one) > 0;
  one.read = one.head;
  one.mentions = [];
  countsChanged(one);
  if (us <= one.readUs) return;
  one.readUs = us;
  queueMark(one, isUrgent);
}

/** Stops or resumes marking the open conversation as read. */
export function keepUnread(one: Conversation, isKept: boolean): void {
  one.isKeptUnread = isKept && route.peek().channel === one.id;
  countsChanged(one);
}

/** Makes a message the first unread one. */
export async function markUnread(one: Conversation, us: number): Promise<void> {
  keepUnread(one, true);
  // The position must move on the server too, or no event would make the message unread here.
  if (onlineClient()) await Promise.all([sendMark(one.id), marksStored]);
  await api("conversations.markUnread", { channel: one.id, ts: toTs(us) }).catch((error) => {
    keepUnread(one, false);
    throw error;
  });
}

/** Marks conversations as read. Messages that are newer than all that this page has received stay unread. */
export async function markAllRead(list: Conversation[]): Promise<void> {
  const ts = toTs(Math.max(...list.map(({ latestUs }) => latestUs)));
  const ids = list.map(({ id }) => id);
  if (onlineClient()) await marksStored;
  while (ids.length > 0) await api("conversations.markAll", { channels: ids.splice(0, CHANNELS_PER_CALL).join(), ts });
}
