// What the user has seen in a conversation besides their read mark.

import type { LogEvent } from "@waggle/client";
import { myId } from "./http";

/** Returns the time up to which the user has seen a conversation. */
export const seenUs = ({ readUs, ownUs = 0 }: { readUs: number; ownUs?: number }): number => Math.max(readUs, ownUs);

/** Whether the user has just written this post. It mirrors `actors/model/src/unread.rs`. */
export function isInPerson({ sender, past, posted }: LogEvent): boolean {
  if (!posted || past || sender !== myId()) return false;
  const { deferred, writtenUs, reminder, redacted } = posted.content ?? {};
  // A deferred post that 0.3.0 has stored has only this prefix.
  const isDeferred = deferred || posted.clientMsgId?.startsWith("deferred ");
  return !isDeferred && !writtenUs && !reminder && !redacted;
}

/** Whether the user has just written this in the conversation, and not only in a thread. */
export const readsConversation = (event: LogEvent): boolean =>
  isInPerson(event) && Boolean(!event.posted?.threadUs || event.posted.replyBroadcast);
