// The conversations that the user belongs to or has looked at, with their read state.

import { type Channel, type LogEvent, newKey } from "@waggle/client";
import { Changes } from "./changes";
import { client } from "./connection";
import { api, apiList, myId } from "./http";
import { completer } from "./queries";
import { displayName } from "./users";

const MARK_INTERVAL_MS = 500;
const MENTIONS_MAX = 1000;
const MATCHES_MAX = 20;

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
}

const all = new Map<string, Conversation>();
export const conversationChanges = new Changes();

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
    found = { id, isMember: false, others: [], read: { countable: 0, broadcast: 0 }, readUs: 0, mentions: [] };
    all.set(id, found);
  }
  return found;
}

export function addConversation(info: SlackConversation): Conversation {
  const one = ensureConversation(info.id);
  one.info = info;
  if (info.is_im) one.others = [info.user || myId()];
  else if (info.members) one.others = info.members.filter((id) => id !== myId());
  if (info.seq !== undefined) {
    one.isMember = true;
    one.head = { countable: info.countable ?? 0, broadcast: info.broadcast ?? 0 };
    one.read = { countable: info.read_countable ?? 0, broadcast: info.read_broadcast ?? 0 };
    one.readUs = info.read_us ?? 0;
    one.mentions = info.mentions ?? [];
  }
  conversationChanges.soon();
  return one;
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

export function unreadCount({ head, read, isMember }: Conversation): number {
  conversationChanges.track();
  return head && isMember ? Math.max(0, head.countable - read.countable) : 0;
}

export function mentionCount(one: Conversation): number {
  conversationChanges.track();
  if (!one.isMember) return 0;
  const everyone = Math.max(0, (one.head?.broadcast ?? 0) - one.read.broadcast);
  return isDirect(one) ? Math.max(unreadCount(one), one.mentions.length) : one.mentions.length + everyone;
}

/** Updates the counts and details of a conversation from one of its events. */
export function applyToConversation(id: string, event: LogEvent): void {
  const one = ensureConversation(id);
  const head = { countable: Number(event.countable ?? 0), broadcast: Number(event.broadcast ?? 0) };
  const { posted, renamed, topicSet, purposeSet, archived, unarchived, deleted, joined, left } = event;
  if (!one.head) one.read = { ...head, countable: head.countable - (posted ? 1 : 0) };
  const isShown = posted && (!posted.threadUs || posted.replyBroadcast);
  if (isShown && event.sender === myId()) one.read = head;
  one.head = head;
  if (deleted) one.mentions = one.mentions.filter((us) => us !== Number(deleted.targetUs));
  const { info } = one;
  if (info) {
    if (renamed) info.name = renamed.name;
    if (topicSet) info.topic = { value: topicSet.topic ?? "" };
    if (purposeSet) info.purpose = { value: purposeSet.purpose ?? "" };
    if (archived || unarchived) info.is_archived = Boolean(archived);
    if (posted) info.is_open = true;
    if (joined || left || (event.itemKept ?? event.itemDropped)?.id === "posting") refreshSoon(id);
  }
  conversationChanges.soon();
}

const refreshing = new Set<string>();

/** Fetches a conversation's details again, once for a burst of changes. A failure keeps the old ones. */
function refreshSoon(id: string): void {
  if (refreshing.has(id)) return;
  refreshing.add(id);
  setTimeout(() => {
    refreshing.delete(id);
    if (all.get(id)?.isMember) refreshConversation(id).catch(() => {});
  }, MARK_INTERVAL_MS);
}

export function mentioned(id: string, us: number): void {
  const one = ensureConversation(id);
  if (us > one.readUs && !one.mentions.includes(us)) one.mentions = [...one.mentions, us].slice(-MENTIONS_MAX);
  conversationChanges.soon();
}

/** The keys of this tab's marks. Their events are older than what the tab shows. */
const ownMarks = new Set<string>();
const unsentMarks = new Set<string>();

export function marked({ key, marked }: LogEvent): void {
  if (!marked || ownMarks.delete(key ?? "")) return;
  const one = ensureConversation(marked.channel);
  one.read = { countable: Number(marked.countable ?? 0), broadcast: Number(marked.broadcast ?? 0) };
  one.readUs = Number(marked.targetUs);
  one.mentions = one.mentions.filter((us) => us > one.readUs);
  conversationChanges.soon();
}

function sendMark(one: Conversation): void {
  const key = newKey();
  ownMarks.add(key);
  // If the message has been deleted meanwhile, the next mark makes up for this one.
  client()
    .send("mark", { channel: one.id, targetUs: one.readUs }, { key })
    .then((ack) => ack.seq || ownMarks.delete(key))
    .catch(() => ownMarks.delete(key));
}

/** Marks everything as read, given the newest message. Other devices hear of it at most twice a second. */
export function markRead(one: Conversation, newestUs: number): void {
  const us = Math.max(newestUs, ...one.mentions);
  if (!one.isMember || !one.head || (us <= one.readUs && unreadCount(one) + mentionCount(one) === 0)) return;
  one.read = one.head;
  one.mentions = [];
  conversationChanges.soon();
  if (us <= one.readUs) return;
  one.readUs = us;
  if (unsentMarks.has(one.id)) return;
  unsentMarks.add(one.id);
  sendMark(one);
  setTimeout(() => {
    unsentMarks.delete(one.id);
    if (one.readUs > us) sendMark(one);
  }, MARK_INTERVAL_MS);
}

/** Moves the read mark back to a message. */
export function markUnreadAfter(one: Conversation, targetUs: number): Promise<unknown> {
  one.isKeptUnread = true;
  return client().send("mark", { channel: one.id, targetUs });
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
