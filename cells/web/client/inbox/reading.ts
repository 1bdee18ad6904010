// When an open conversation or thread counts as read, and where its line above new messages is.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { MESSAGE } from "../messages/keys";
import type { News } from "../messages/NewMessagesBar";
import { openAgent } from "../state/agents";
import { type Conversation, mentionCount, unreadCount } from "../state/conversations";
import { inboxVersion } from "../state/inbox";
import { keepUnread, markAllRead, markRead } from "../state/marks";
import { isAttended } from "../state/notifications";
import { isSidebarOpen, route } from "../state/router";
import { seenUs } from "../state/seen";
import { keptUnreadThread, loadUnreadAfter, readThread } from "../state/threads";
import type { Timeline } from "../state/timeline";
import { reporting } from "../ui/overlay";

/** Properties of `MessageList`. */
interface Reading {
  unreadAfterUs?: number;
  news?: News;
  onCaughtUp?(): void;
  onMarkRead?(): void;
}

export const isLooking = (): boolean => isAttended.value && !isSidebarOpen.value;

/** On a narrow screen, a thread covers its conversation. */
function isCovered(): boolean {
  const pane = document.querySelector("main > .pane");
  return Boolean(pane && getComputedStyle(pane).visibility === "hidden");
}

export function useChannelReading(of: Conversation, list: Timeline): Reading {
  // The line stays where it first appeared until the user leaves, or marks another message unread.
  const line = useRef<number | undefined>(undefined);
  // The counts stay unread until the server has confirmed "Mark as read".
  const dismissedUs = useRef<number | undefined>(undefined);
  const isFirst = useRef(true);
  // A mark from the offline copy could undo a later one from another device.
  const isCopy = list.isCopy.value;
  if (isCopy) line.current = undefined;
  const [isReading, hasUnread, hasThread] = [
    isLooking() && !isCopy,
    unreadCount(of) > 0,
    route.value.threadUs || openAgent.value,
  ];
  if (of.isKeptUnread) line.current = of.readUs;
  else if (hasUnread && dismissedUs.current !== of.readUs && (isFirst.current || !isReading || !list.isFollowing))
    line.current ??= seenUs(of);
  isFirst.current = isCopy;
  if (!hasUnread) dismissedUs.current = undefined;
  // Preact cleans up after an ordinary effect only after the next paint, when the conversation may be open again.
  useLayoutEffect(() => () => void (of.isKeptUnread && keepUnread(of, false)), []);
  const onCaughtUp = (): void => {
    const newest = list.messages.findLast(({ kind }) => kind !== "ephemeral");
    if (newest && isReading && !of.isKeptUnread && !(hasThread && isCovered())) markRead(of, newest.us);
  };
  const onMarkRead = (): void => {
    dismissedUs.current = of.readUs;
    line.current = undefined;
    keepUnread(of, false);
    if (unreadCount(of) + mentionCount(of) > 0) reporting(markAllRead([of]));
  };
  useLayoutEffect(() => {
    const onKey = ({ key, defaultPrevented, isComposing, target }: KeyboardEvent): void => {
      // "Mark unread" leaves the focus in its message, where Escape also moves the focus.
      const isUsed = defaultPrevented && !(of.isKeptUnread && (target as Element).closest(MESSAGE));
      if (key !== "Escape" || isUsed || isComposing || list.isCopy.peek()) return;
      if (!(target as Element).closest(".thread, .editor.inline") && !document.querySelector("dialog[open]"))
        onMarkRead();
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const news = isCopy ? undefined : { count: unreadCount(of), afterUs: seenUs(of), markRead: onMarkRead };
  return {
    unreadAfterUs: line.current,
    news,
    onCaughtUp,
    onMarkRead: of.isKeptUnread && hasUnread ? onMarkRead : undefined,
  };
}

interface UnreadReplies {
  /** Absent if there were none. */
  afterUs?: number;
}

/** Returns what was unread when a thread was opened, once that is known. It asks again after a reconnection. */
export function useUnreadReplies(of: Conversation, threadUs: number): UnreadReplies | undefined {
  const [unread, setUnread] = useState<UnreadReplies>();
  const [hasFailed, setFailed] = useState(false);
  useLayoutEffect(() => {
    if (!of.isMember) return;
    loadUnreadAfter(of.id, threadUs).then(
      (afterUs) => setUnread((first) => first ?? { afterUs }),
      () => setFailed(true),
    );
  }, [of.isMember, hasFailed && !unread && inboxVersion.value]);
  return unread;
}

/** Nothing counts as read before `unread` is known, because the list may yet move to the first unread reply. */
export function useThreadReading(of: Conversation, list: Timeline, unread?: UnreadReplies): Reading {
  const { threadUs } = list;
  const markedUs = useRef(threadUs);
  const [isReading, kept] = [isLooking() && !list.isCopy.value, keptUnreadThread.value];
  const isKept = kept?.threadUs === threadUs;
  const release = (): void => {
    keptUnreadThread.value = undefined;
  };
  useLayoutEffect(() => release, [list.sentCount.value]);
  if (isKept) markedUs.current = threadUs;
  const mark = (): void => {
    const newest = list.messages.findLast(({ kind }) => kind === "plain");
    // The effect of an earlier rendering may call this after "Mark unread".
    if (!newest || newest.us <= markedUs.current || keptUnreadThread.peek() || !of.isMember) return;
    markedUs.current = newest.us;
    readThread(of.id, threadUs, newest.us);
  };
  const onMarkRead = (): void => {
    release();
    mark();
  };
  if (isKept) return { unreadAfterUs: kept.us, onMarkRead };
  return { unreadAfterUs: unread?.afterUs, onCaughtUp: isReading && unread ? mark : undefined };
}
