// The conversations that the user belongs to or has looked at, with their read state.

import { type Signal, signal } from "@preact/signals";
import type { Channel, LogEvent } from "@waggle/client";
import { Changes } from "./changes";
import { client } from "./connection";
import { api, apiList, myId } from "./http";
import { sendMark } from "./markQueue";
import { completer } from "./queries";
import { refresher } from "./refresher";
import { route } from "./router";
import { readsConversation, seenUs } from "./seen";
import { displayName } from "./users";

const REFRESH_DELAY_MS = 500;
const MENTIONS_MAX = 1000;
const MATCHES_MAX = 20;
const RECENT_POSTS_MAX = 100;
export const CHANNELS_PER_CALL = 100;

/** Who may post in a channel. */
export interface Posting {
  mode: "everyone" | "members" | "admins";
  /** Further people and bots who may. */
  users: string[];
  /** Whether everyone may reply. */
  threads: boolean;
}

/** Slack's conversation object. The fields from `members` on come only with the first load. */
export interface SlackConversation {
  id: string;
  name?: string;
  user?: string;
  is_im?: boolean;
  is_mpim?: boolean;
  is_private?: boolean;
  is_member?: boolean;
  is_archived?: boolean;
  is_general?: boolean;
  num_members?: number;
  topic?: { value: string };
  purpose?: { value: string };
  posting?: Posting;
  members?: string[];
  is_open?: boolean;
  seq?: number;
  countable?: number;
  broadcast?: number;
  latest_us?: number;
  read_us?: number;
  read_countable?: number;
  read_broadcast?: number;
  mentions?: number[];
}

/** A log's running counts of messages, and of those that mention everyone. */
interface Counts {
  countable: number;
  broadcast: number;
}

const UNCOUNTED: Counts = { countable: 0, broadcast: 0 };

export interface Conversation {
  id: string;
  /** Absent until it has been fetched. */
  info?: SlackConversation;
  isMember: boolean;
  /** The other people of a direct conversation. */
  others: string[];
  /** Absent until the first event of a newly joined conversation. */
  head?: Counts;
  read: Counts;
  readUs: number;
  mentions: number[];
  /** Whether the user has marked it unread, which holds until they leave it. */
  isKeptUnread?: boolean;
  /** Whether its members have changed since `info` was fetched. */
  isOutdated?: boolean;
  /** The time of the newest known event. */
  latestUs: number;
  /** The time of the user's own last message, if that has moved `read` beyond `readUs`. */
  ownUs?: number;
  /** A value of `readUs` that the server may move back without a mark. */
  doubtedUs?: number;
  /** The position up to which the server has left deleted messages out of the counts. */
  countedSeq: number;
  /** What each of the last received posts of others adds to the counts, by its time. */
  recent: Map<number, Counts>;
  /** Increases when the counts change. */
  version: Signal<number>;
}

const all = new Map<string, Conversation>();
/** Changes of names, details and membership. Counts notify only the readers of their own conversation. */
export const conversationChanges = new Changes();
const withCounts = new Set<Conversation>();
const changedCounts = new Set<Conversation>();
const countChanges = new Changes(() => {
  for (const { version } of changedCounts) version.value = version.peek() + 1;
  changedCounts.clear();
});

const hasCounts = ({ head = UNCOUNTED, read, mentions }: Conversation): boolean =>
  head.countable > read.countable || head.broadcast > read.broadcast || mentions.length > 0;

export function countsChanged(one: Conversation): void {
  if (hasCounts(one)) withCounts.add(one);
  else withCounts.delete(one);
  changedCounts.add(one);
  countChanges.soon();
}

/** Subscribes the calling component to a conversation's counts and read mark. */
export const trackCounts = (one: Conversation): number => conversationChanges.track() + one.version.value;

/** Returns the conversations with unread messages or mentions, without visiting the others. */
export function unreadConversations(): Conversation[] {
  conversationChanges.track();
  countChanges.track();
  return [...withCounts].filter((one) => one.info && one.isMember);
}

export function conversation(id: string): Conversation | undefined {
  conversationChanges.track();
  return all.get(id);
}

export function conversations(): Conversation[] {
  conversationChanges.track();
  return [...all.values()].filter((one) => one.info);
}

export function ensureConversation(id: string): Conversation {
  let found = all.get(id);
  if (!found) {
    found = {
      id,
      isMember: false,
      others: [],
      read: UNCOUNTED,
      readUs: 0,
      mentions: [],
      latestUs: 0,
      countedSeq: 0,
      recent: new Map(),
      version: signal(0),
    };
    all.set(id, found);
  }
  return found;
}

function adoptCounts(one: Conversation, counts: SlackConversation, withHead: boolean): void {
  if (withHead) {
    one.head = { countable: counts.countable ?? 0, broadcast: counts.broadcast ?? 0 };
    one.latestUs = Math.max(one.latestUs, counts.latest_us ?? 0);
  }
  one.read = { countable: counts.read_countable ?? 0, broadcast: counts.read_broadcast ?? 0 };
  one.readUs = counts.read_us ?? 0;
  one.ownUs = 0;
  one.mentions = counts.mentions ?? [];
  one.countedSeq = counts.seq ?? 0;
  countsChanged(one);
}

/** The conversations whose counts the events alone do not give, each with a ticket that a later change replaces. */
const uncertain = new Map<string, object>();

export const mayHaveCounts = (one: Conversation): boolean => hasCounts(one) || uncertain.has(one.id);

export const fetchUncertainCounts = refresher(async () => {
  const asked = new Map([...uncertain].slice(0, CHANNELS_PER_CALL));
  if (asked.size === 0) return;
  await Promise.all([...asked.keys()].map(sendMark));
  const args = { channels: [...asked.keys()].join() };
  const { channels } = await api<{ channels: SlackConversation[] }>("conversations.counts", args);
  for (const [id, ticket] of asked) if (uncertain.get(id) === ticket) uncertain.delete(id);
  for (const counts of channels) {
    const one = all.get(counts.id);
    if (!one?.isMember || uncertain.has(one.id)) continue;
    // An older mark means that this tab's own is still on its way.
    if ((counts.read_us ?? 0) < one.readUs && one.doubtedUs !== one.readUs) continue;
    one.doubtedUs = undefined;
    adoptCounts(one, counts, counts.seq === client().cursor(one.id));
  }
  if (uncertain.size > 0) fetchUncertainCounts();
});

/** Asks the server for a conversation's counts. */
export function recount(id: string): void {
  uncertain.set(id, {});
  fetchUncertainCounts();
}

/** Asks the server for the counts after a message of the user may have ceased to read the earlier ones. */
export function recountFromMark(one: Conversation): void {
  one.doubtedUs = one.readUs;
  recount(one.id);
}

export function addConversation(info: SlackConversation): Conversation {
  const one = ensureConversation(info.id);
  // Only the first load has `seq`, and proves a membership with it. A later copy of these details must not.
  one.info = { ...info, seq: undefined };
  one.isOutdated = false;
  if (info.is_im) one.others = [info.user || myId()];
  else if (info.members) one.others = info.members.filter((id) => id !== myId());
  if (info.seq !== undefined) {
    one.isMember = true;
    adoptCounts(one, info, true);
  }
  conversationChanges.soon();
  return one;
}

/** Returns a conversation in the form of the first load, without the fields that the client does not read. */
export function asLoaded({
  id,
  info = { id },
  head,
  read,
  readUs,
  latestUs,
  mentions,
}: Conversation): SlackConversation {
  const { name, user, members, is_im, is_mpim, is_private, is_archived, is_general, is_open, num_members, posting } =
    info;
  const [topic, purpose] = [info.topic, info.purpose].map((text) => (text?.value ? { value: text.value } : undefined));
  return {
    ...{ id, name, user, members, num_members, posting, topic, purpose },
    ...{ is_im, is_mpim, is_private, is_archived, is_general, is_open },
    ...{ seq: 0, ...head, latest_us: latestUs, mentions },
    ...{ read_us: readUs, read_countable: read.countable, read_broadcast: read.broadcast },
  };
}

export async function refreshConversation(id: string): Promise<Conversation> {
  const { channel } = await api<{ channel: SlackConversation }>("conversations.info", {
    channel: id,
    include_num_members: true,
  });
  if (channel.is_mpim) channel.members = await apiList<string>("conversations.members", "members", { channel: id });
  return addConversation(channel);
}

/** Forgets a conversation that is deleted, or that the user may no longer see. */
export function forgetConversation(id: string): void {
  withCounts.delete(ensureConversation(id));
  all.delete(id);
  conversationChanges.soon();
}

export const isDirect = ({ info }: Conversation) => Boolean(info?.is_im || info?.is_mpim);

export function title(one: Conversation): string {
  conversationChanges.track();
  return isDirect(one) ? one.others.map(displayName).join(", ") : (one.info?.name ?? "");
}

/** The title as used in a sentence. */
export const label = (one: Conversation) => (isDirect(one) ? title(one) : `#${title(one)}`);

export function unreadCount(one: Conversation): number {
  trackCounts(one);
  const { head, read, isMember } = one;
  return head && isMember ? Math.max(0, head.countable - read.countable) : 0;
}

export function mentionCount(one: Conversation): number {
  trackCounts(one);
  if (!one.isMember) return 0;
  const everyone = Math.max(0, (one.head?.broadcast ?? 0) - one.read.broadcast);
  return isDirect(one) ? Math.max(unreadCount(one), one.mentions.length) : one.mentions.length + everyone;
}

function remember(one: Conversation, us: number, added: Counts): void {
  one.recent.set(us, added);
  if (one.recent.size > RECENT_POSTS_MAX) one.recent.delete(one.recent.keys().next().value ?? 0);
  // The mention is in another log, so it may have arrived first.
  if (!added.countable) one.mentions = one.mentions.filter((other) => other !== us);
  // A message with both kinds of mention counts once.
  else if (added.broadcast && one.mentions.includes(us)) recount(one.id);
}

function countAsRead(one: Conversation, added: Counts): void {
  one.read = { countable: one.read.countable + added.countable, broadcast: one.read.broadcast + added.broadcast };
}

/** Running counts never decrease, so a deleted message is counted as read. */
function discount(one: Conversation, us: number, seq: number): void {
  const added = one.recent.get(us);
  const isUnknown = !added || (added.broadcast > 0 && one.mentions.includes(us));
  remember(one, us, UNCOUNTED);
  if (us <= seenUs(one) || seq <= one.countedSeq || !hasCounts(one)) return;
  if (isUnknown || uncertain.has(one.id)) recount(one.id);
  if (added) countAsRead(one, added);
}

/** The user's own post is never unread. Only one that they wrote in person reads the earlier messages. */
function applyOwnPost(one: Conversation, event: LogEvent, added: Counts): void {
  const us = Number(event.us);
  if (us <= one.readUs || Number(event.seq) <= one.countedSeq) return;
  const mentions = one.mentions.filter((other) => other > us);
  if (readsConversation(event)) Object.assign(one, { read: one.head, ownUs: us, mentions, isKeptUnread: false });
  else countAsRead(one, added);
  if (uncertain.has(one.id)) recount(one.id);
}

/** Asks the server if an edit may have removed or restored a mention in an unread message. */
function applyEdit(one: Conversation, { targetUs, content, unfurled }: NonNullable<LogEvent["edited"]>): void {
  const us = Number(targetUs);
  const added = one.recent.get(us);
  if (unfurled || us <= seenUs(one) || added?.countable === 0 || !hasCounts(one)) return;
  const isForAll = /<!(channel|everyone|here)[|>]/.test(content?.text ?? "");
  const hasBroadcasts = (one.head?.broadcast ?? 0) > one.read.broadcast;
  const changesAll = added ? added.broadcast > 0 && !isForAll : isForAll || hasBroadcasts;
  const mayChange = changesAll || content?.text?.includes(`<@${myId()}`);
  if (!one.mentions.includes(us) && (!mayChange || content?.streaming)) return;
  one.recent.delete(us);
  recount(one.id);
}

function applyToCounts(one: Conversation, event: LogEvent): void {
  const { posted, deleted, edited } = event;
  const us = Number(event.us);
  const head = { countable: Number(event.countable ?? 0), broadcast: Number(event.broadcast ?? 0) };
  const isShown = Boolean(posted && (!posted.threadUs || posted.replyBroadcast));
  if (!one.head) one.read = { ...head, countable: head.countable - Number(isShown) };
  const broadcast = Number(head.broadcast > (one.head ?? head).broadcast);
  one.head = head;
  one.latestUs = Math.max(one.latestUs, us);
  const added = isShown && !event.past ? { countable: 1, broadcast } : UNCOUNTED;
  const isOwn = event.sender === myId();
  if (isShown && isOwn) applyOwnPost(one, event, added);
  else if (posted) remember(one, us, added);
  if (deleted) {
    const targetUs = Number(deleted.targetUs);
    if (targetUs === seenUs(one) && (isOwn || targetUs === one.ownUs)) recountFromMark(one);
    discount(one, targetUs, Number(event.seq));
  }
  if (edited) applyEdit(one, edited);
  countsChanged(one);
}

/** Updates the counts and details of a conversation from one of its events. */
export function applyToConversation(id: string, event: LogEvent): void {
  const one = ensureConversation(id);
  applyToCounts(one, event);
  const { posted, renamed, topicSet, purposeSet, archived, unarchived, joined, left } = event;
  const { info } = one;
  if (!info) return;
  const reopens = posted && info.is_open === false;
  if (renamed) info.name = renamed.name;
  if (topicSet) info.topic = { value: topicSet.topic ?? "" };
  if (purposeSet) info.purpose = { value: purposeSet.purpose ?? "" };
  if (archived || unarchived) info.is_archived = Boolean(archived);
  if (reopens) info.is_open = true;
  const isMadePrivate = event.itemKept?.id === "private";
  if (isMadePrivate) info.is_private = true;
  if (renamed || topicSet || purposeSet || archived || unarchived || reopens || isMadePrivate)
    conversationChanges.soon();
  if (joined || left) one.isOutdated = true;
  const showsMembers = isDirect(one) || route.peek().channel === id;
  if ((one.isOutdated && showsMembers) || (event.itemKept ?? event.itemDropped)?.id === "posting") refreshSoon(id);
}

const refreshing = new Set<string>();

/** Fetches a conversation's details again, once for a burst of changes. A failure keeps the old ones. */
function refreshSoon(id: string): void {
  if (refreshing.has(id)) return;
  refreshing.add(id);
  setTimeout(() => {
    refreshing.delete(id);
    if (all.get(id)?.isMember) refreshConversation(id).catch(() => {});
  }, REFRESH_DELAY_MS);
}

/** Counts a mention, unless its message is read, deleted or only in a thread. */
export function mentioned(id: string, us: number): void {
  const one = ensureConversation(id);
  const added = one.recent.get(us);
  if (us <= seenUs(one) || one.mentions.includes(us) || added?.countable === 0) return;
  one.mentions = [...one.mentions, us].slice(-MENTIONS_MAX);
  if ((!added && us <= one.latestUs) || added?.broadcast || uncertain.has(id)) recount(id);
  countsChanged(one);
}

/** Returns the ids of the user's conversations whose details could not be fetched yet. */
export const undescribedConversations = () =>
  [...all.values()].flatMap((one) => (one.isMember && !one.info ? one.id : []));

export async function fetchPublicChannels(): Promise<Conversation[]> {
  const args = { types: "public_channel" };
  return (await apiList<SlackConversation>("conversations.list", "channels", args)).map(addConversation);
}

/** Adds a query's channels that the user has not joined. The joined ones follow their own events. */
export function addFoundChannels(found: Channel[]): void {
  for (const { id, name, archived, memberCount, member } of found) {
    const known = all.get(id);
    if (member || known?.isMember) continue;
    addConversation({ ...known?.info, id, name, is_archived: archived, num_members: memberCount });
  }
}

const completeChannel = completer("channels", (found) => addFoundChannels(found.channels));

/** Fetches the channels that match what the user is typing. */
export const findChannels = (query: string) => completeChannel(query, MATCHES_MAX);
