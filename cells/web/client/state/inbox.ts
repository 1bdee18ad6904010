// The unread threads and activity. The server lists them once, and events keep the lists current.

import { computed, signal } from "@preact/signals";
import type { Client, LogEvent } from "@waggle/client";
import { Badges, BROADCAST_KEPT_MS, type Entry, LISTED_MAX, type ThreadItem } from "./badges";
import {
  conversation,
  ensureConversation,
  fetchUncertainCounts,
  mentioned,
  recount,
  recountFromMark,
  trackCounts,
} from "./conversations";
import { api, myId } from "./http";
import { sendMarksOnLeaving } from "./markQueue";
import { keepUnread } from "./marks";
import { toUs } from "./message";
import { notifyOfMention, settleReply } from "./notifications";
import { channelPrefs } from "./prefs";
import { applyReceipt, refreshReceipts } from "./receipts";
import { refresher } from "./refresher";
import { route } from "./router";
import { isInPerson, seenUs } from "./seen";
import { repliedInPerson, sendThreadMarks } from "./threads";
import { Excerpt, timelinesOf } from "./timeline";

const BADGE_MAX = LISTED_MAX - 1;
/** The server lists a mention of everyone usually within this time. */
const BROADCAST_LISTED_MS = 1000;

type Counts = Record<"threads" | "activity", { channel: string; ts: string }[]>;

const badges = new Badges({
  myId,
  ask: refreshInbox,
  loadedMessage(channel, us) {
    const [found] = timelinesOf(channel).flatMap((one) => one.find(us) ?? []);
    // A reply that an edit has broadcast is read only in its thread. History does not say which replies those are.
    if (!found || found.isBroadcast) return undefined;
    const { user, threadUs = 0 } = found;
    return { isOwn: user === myId(), threadUs, isInChannel: !threadUs };
  },
  loadedEndUs(channel, threadUs) {
    const thread = timelinesOf(channel).find((one) => one.threadUs === threadUs && !one.hasNewer && !one.isCopy.peek());
    return thread?.messages.at(-1)?.us ?? 0;
  },
  seenUs: (channel) => seenUs(ensureConversation(channel)),
});
const [threads, activity, broadcasts] = [signal<Entry[]>([]), signal<Entry[]>([]), signal<Entry[]>([])];
/** The conversations whose unread threads are all listed, although the server has cut the list. */
const completed = new Set<string>();
let isStale = true;

/** Increases when the Threads and Activity pages must load again. */
export const inboxVersion = signal(0);
/** Increases when events of a listed message were skipped. */
export const gapCount = signal(0);

/** The user's last post during this visit and connection, and the furthest receipt of any conversation. */
let [postedUs, receiptUs] = [0, 0];

/** Returns false for a message that the user has just sent and that no receipt has reached. */
export const mayHaveReceipts = (us: number): boolean => us !== postedUs || receiptUs >= us;

function publish(): void {
  threads.value = badges.threads;
  activity.value = badges.activity;
  broadcasts.value = badges.broadcasts;
}

async function fetchCounts(channel?: string): Promise<void> {
  const entries = (list: Counts["threads"]): Entry[] => list.map(({ channel, ts }) => ({ channel, us: toUs(ts) }));
  const askedMs = Date.now();
  if (!channel) isStale = false;
  badges.isWaiting = true;
  const counts = await api<Counts>("inbox.counts", channel ? { channel } : {}).catch((error) => {
    isStale = true;
    throw error;
  });
  badges.isWaiting = isStale;
  if (channel) {
    for (const one of entries(counts.threads)) badges.add("threads", one);
    completed.add(channel);
  } else {
    badges.adopt(entries(counts.threads), entries(counts.activity), askedMs);
    completed.clear();
  }
}

const refreshPages = refresher(async () => void inboxVersion.value++);
const refreshCounts = refresher(async () => {
  if (isStale) await fetchCounts();
  const { channel } = route.peek();
  if (channel && badges.isCut.threads && !completed.has(channel)) await fetchCounts(channel);
  publish();
});

function refreshInbox(): void {
  isStale = true;
  refreshCounts();
  refreshPages();
}

export const isThreadUnread = (channel: string, us: number): boolean =>
  threads.value.some((one) => one.channel === channel && one.us === us);

const activityCount = computed(() => {
  const unread = broadcasts.value.filter(({ channel, us }) => {
    const [one, { muted, suppress_at_channel }] = [conversation(channel), channelPrefs(channel)];
    if (one) trackCounts(one);
    return one?.isMember && us > seenUs(one) && !muted && !suppress_at_channel;
  });
  return new Set([...activity.value, ...unread].map(({ channel, us }) => `${channel}/${us}`)).size;
});

export const threadsBadge = (): { count: number; max: number } => ({
  count: Math.min(threads.value.length, LISTED_MAX),
  max: BADGE_MAX,
});
export const activityBadge = (): { count: number; max: number } => ({ count: activityCount.value, max: BADGE_MAX });

/** Whether a thread or an activity outside muted conversations is unread. */
export const hasInboxNews = computed(() =>
  [...threads.value, ...activity.value].some(({ channel }) => !channelPrefs(channel).muted),
);

const isListed = (channel: string): boolean => timelinesOf(channel).some((one) => one instanceof Excerpt);

function applyMark(channel: string, us: number): void {
  const one = ensureConversation(channel);
  // A mark just before a message is "Mark unread", which the user's other devices must not undo.
  if (timelinesOf(channel).some((list) => list.find(us + 1) && !list.find(us))) keepUnread(one, true);
  if (isListed(channel)) refreshPages();
}

function applyMention(channel: string, us: number): void {
  mentioned(channel, us);
  notifyOfMention(ensureConversation(channel), us);
}

function userEvent({ itemKept, itemDropped, marked, mentioned: named }: LogEvent): void {
  const thread = itemKept?.item?.thread as ThreadItem | undefined;
  const kind = thread && itemKept?.id.split(":")[0];
  if (named) applyMention(named.channel, Number(named.targetUs));
  if (kind === "mention") applyMention(thread?.channel ?? "", Number(thread?.threadUs));
  if (kind === "unread") recountFromMark(ensureConversation(thread?.channel ?? ""));
  if (thread?.channel && (kind === "reply" || kind === "read"))
    settleReply(ensureConversation(thread.channel), Number(thread.threadUs), Number(thread.readUs), kind === "read");
  if (kind === "receipt") {
    receiptUs = Math.max(receiptUs, Number(thread?.readUs ?? 0));
    applyReceipt(thread?.channel ?? "", Number(thread?.readUs ?? 0));
  } else if (thread || itemDropped?.kind === "ITEM_KIND_THREAD") refreshPages();
  else if (marked) applyMark(marked.channel, Number(marked.targetUs));
  else if (itemKept?.id === "read_receipts") refreshReceipts();
}

function conversationEvent(channel: string, event: LogEvent): void {
  const { us, posted, deleted, edited, unreacted } = event;
  const isOwn = isInPerson(event);
  const isBroadcast = Boolean(ensureConversation(channel).recent.get(Number(us))?.broadcast);
  badges.conversationEvent(channel, event, isOwn, isBroadcast);
  if (isOwn && channel === route.peek().channel) postedUs = Number(us);
  if (isOwn && posted?.threadUs) repliedInPerson(channel, Number(posted.threadUs), Number(us));
  const mayChange = isOwn || deleted || unreacted || (edited && !edited.unfurled && !edited.content?.streaming);
  if (mayChange && isListed(channel)) refreshPages();
  if (!isBroadcast || route.peek().page !== "activity") return;
  for (const ms of [BROADCAST_LISTED_MS, BROADCAST_KEPT_MS]) setTimeout(refreshPages, ms);
}

/** Applies an event of the user's log. Must be called before a mark moves the conversation's position. */
export const applyToBadges = (event: LogEvent): void => badges.userEvent(event);

/** Must be called after the handler that applies events to conversations is registered. */
export function startInbox(client: Client): void {
  client.on("event", (log, event) => {
    if (log.startsWith("user:")) userEvent(event);
    else if (!log.includes(":")) conversationEvent(log, event);
    else if (event.erased || (event.itemKept?.item?.usergroup && badges.activity.length > 0)) refreshInbox();
    publish();
  });
  client.on("reset", (channel) => {
    if (conversation(channel)?.head) recount(channel);
    if (isListed(channel)) gapCount.value++;
    badges.forget(channel);
  });
  client.on("state", (state) => {
    if (state !== "online") return;
    postedUs = 0;
    // The missed events follow, so the counts are fetched only if a request is owed.
    for (const refresh of [sendThreadMarks, fetchUncertainCounts, refreshCounts, refreshPages, refreshReceipts])
      refresh();
  });
  computed(() => route.value.channel).subscribe(() => {
    postedUs = 0;
    if (badges.isCut.threads) refreshCounts();
  });
  sendMarksOnLeaving();
}
