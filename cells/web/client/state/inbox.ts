// The unread threads and activity. The server decides what is unread; events say when to ask it again.

import { computed, signal } from "@preact/signals";
import type { Client, LogEvent } from "@waggle/client";
import {
  conversation,
  ensureConversation,
  fetchUncertainCounts,
  keepUnread,
  mentioned,
  recount,
  recountFromMark,
  sendMarksOnLeaving,
  trackCounts,
} from "./conversations";
import { api, myId } from "./http";
import { toTs, toUs } from "./message";
import { notifyOfMention } from "./notifications";
import { channelPrefs } from "./prefs";
import { refresher } from "./refresher";
import { route } from "./router";
import { readsConversation, seenUs } from "./seen";
import { sendThreadMarks, type ThreadItem } from "./threads";
import { Excerpt, timelinesOf } from "./timeline";

/** The server lists one entry more than this. */
const BADGE_MAX = 9;
const BROADCASTS_MAX = 100;
/** The server lists a mention of everyone usually within the first of these times, and is given the second. */
const BROADCAST_LISTED_MS = 1000;
const BROADCAST_KEPT_MS = 5000;

interface Place {
  channel: string;
  ts: string;
}

type Counts = Record<"threads" | "activity", Place[]>;

const counts = signal<Counts>({ threads: [], activity: [] });
/** The open conversation's unread threads, if `counts` may lack some. */
const threadsHere = signal<Place[]>([]);
/** Mentions of everyone are counted here, because each would otherwise cause a request from every member. */
const broadcasts = signal<(Place & { seenMs: number })[]>([]);
const activityReadUs = signal(0);
let isFetching = false;

/** Increases when the Threads and Activity pages must load again. */
export const inboxVersion = signal(0);
/** Increases when the read receipts of the open conversation must load again. */
export const receiptsVersion = signal(0);
/** Increases when events of a listed message were skipped. */
export const gapCount = signal(0);

const refreshThreadsHere = refresher(async () => {
  const { channel } = route.peek();
  const isNeeded = channel && counts.peek().threads.length > BADGE_MAX;
  threadsHere.value = isNeeded ? (await api<Counts>("inbox.counts", { channel })).threads : [];
});

const refreshPages = refresher(async () => void inboxVersion.value++);
const refreshReceipts = refresher(async () => void receiptsVersion.value++);
const refreshCounts = refresher(async () => {
  const askedMs = Date.now();
  isFetching = true;
  counts.value = await api<Counts>("inbox.counts").finally(() => {
    isFetching = false;
  });
  broadcasts.value = broadcasts.peek().filter(({ seenMs }) => askedMs - seenMs < BROADCAST_KEPT_MS);
  refreshThreadsHere();
});

function refreshInbox(): void {
  refreshCounts();
  refreshPages();
}

export const isThreadUnread = (channel: string, us: number): boolean =>
  [...counts.value.threads, ...threadsHere.value].some((one) => one.channel === channel && toUs(one.ts) === us);

const activityCount = computed(() => {
  const unread = broadcasts.value.filter(({ channel, ts }) => {
    const one = conversation(channel);
    if (one) trackCounts(one);
    return one?.isMember && toUs(ts) > Math.max(seenUs(one), activityReadUs.value);
  });
  return new Set([...counts.value.activity, ...unread].map(({ channel, ts }) => channel + ts)).size;
});

export const threadsBadge = (): { count: number; max: number } => ({
  count: counts.value.threads.length,
  max: BADGE_MAX,
});
export const activityBadge = (): { count: number; max: number } => ({ count: activityCount.value, max: BADGE_MAX });

/** Whether a thread or an activity outside muted conversations is unread. */
export const hasInboxNews = computed(() =>
  [...counts.value.threads, ...counts.value.activity].some(({ channel }) => !channelPrefs(channel).muted),
);

const isListed = (channel: string): boolean => timelinesOf(channel).some((one) => one instanceof Excerpt);

/** Handles a change that may have removed an entry. */
function changedIn(channel: string): void {
  const { threads, activity } = counts.peek();
  if (isFetching || [...threads, ...threadsHere.peek(), ...activity].some((one) => one.channel === channel))
    refreshCounts();
  if (isListed(channel)) refreshPages();
}

function applyMark(channel: string, us: number): void {
  const one = ensureConversation(channel);
  // A mark just before a message is "Mark unread", which the user's other devices must not undo.
  if (timelinesOf(channel).some((list) => list.find(us + 1) && !list.find(us))) keepUnread(one, true);
  if ((one.head?.countable ?? 0) > one.read.countable) refreshInbox();
  else changedIn(channel);
}

function applyMention(channel: string, us: number): void {
  mentioned(channel, us);
  notifyOfMention(ensureConversation(channel), us);
}

function userEvent({
  itemKept,
  itemDropped,
  marked,
  mentioned: named,
  conversationLeft,
  conversationJoined,
}: LogEvent): void {
  const thread = itemKept?.item?.thread as ThreadItem | undefined;
  const kind = thread && itemKept?.id.split(":")[0];
  if (named) applyMention(named.channel, Number(named.targetUs));
  if (kind === "mention") applyMention(thread?.channel ?? "", Number(thread?.threadUs));
  if (kind === "unread") recountFromMark(ensureConversation(thread?.channel ?? ""));
  if (kind === "activity") activityReadUs.value = Number(thread?.readUs ?? 0);
  if (kind === "receipt") {
    if (thread?.channel === route.peek().channel) refreshReceipts();
  } else if (thread || itemDropped?.kind === "ITEM_KIND_THREAD" || conversationJoined || conversationLeft)
    refreshInbox();
  else if (marked) applyMark(marked.channel, Number(marked.targetUs));
  else if (itemKept?.id === "read_receipts") refreshReceipts();
}

function conversationEvent(channel: string, event: LogEvent): void {
  const { us, sender, deleted, edited, unreacted } = event;
  if (readsConversation(event) && (isFetching || counts.peek().activity.some((one) => one.channel === channel)))
    refreshInbox();
  if (deleted)
    broadcasts.value = broadcasts
      .peek()
      .filter((one) => one.channel !== channel || toUs(one.ts) !== Number(deleted.targetUs));
  if (deleted || unreacted || (edited && !edited.unfurled && !edited.content?.streaming)) changedIn(channel);
  if (sender === myId() || !ensureConversation(channel).recent.get(Number(us))?.broadcast) return;
  const { muted, suppress_at_channel } = channelPrefs(channel);
  if (muted || suppress_at_channel) return;
  broadcasts.value = [...broadcasts.peek(), { channel, ts: toTs(Number(us)), seenMs: Date.now() }].slice(
    -BROADCASTS_MAX,
  );
  if (route.peek().page !== "activity") return;
  for (const ms of [BROADCAST_LISTED_MS, BROADCAST_KEPT_MS]) setTimeout(refreshPages, ms);
}

/** Must be called after the handler that applies events to conversations is registered. */
export function startInbox(client: Client): void {
  client.on("event", (log, event) => {
    if (log.startsWith("user:")) userEvent(event);
    else if (!log.includes(":")) conversationEvent(log, event);
    else if (event.erased) refreshInbox();
  });
  client.on("reset", (channel) => {
    if (conversation(channel)?.head) recount(channel);
    if (isListed(channel)) gapCount.value++;
    changedIn(channel);
  });
  client.on("state", (state) => {
    if (state !== "online") return;
    for (const refresh of [sendThreadMarks, fetchUncertainCounts, refreshInbox, refreshReceipts]) refresh();
  });
  computed(() => route.value.channel).subscribe(refreshThreadsHere);
  sendMarksOnLeaving();
}
