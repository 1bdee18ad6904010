// One shape for messages, which come from the Web API as history and from the socket as events.

import type { Content, LogEvent } from "@waggle/client";
import { object, objects } from "../blocks/json";

export interface FileInfo {
  id: string;
  name: string;
  mimetype: string;
  size: number;
  /** The path for downloading with the cookie. Empty if the file is deleted or stored elsewhere. */
  path: string;
  alt?: string;
  width?: number;
  height?: number;
  thumb?: number;
  /** The state of the virus scan: `pending`, `clean`, `infected` or `unscannable`. */
  scan?: string;
}

export interface Reaction {
  name: string;
  users: string[];
  count: number;
  /** Whether it includes a change of the user's that the server has not confirmed. */
  isPending?: boolean;
}

export interface Message {
  /** The time in microseconds, which is also the id. */
  us: number;
  /** The idempotency key, if the message came as an event or is pending. */
  key?: string;
  user: string;
  text: string;
  kind: "plain" | "system" | "tombstone" | "ephemeral" | "pending";
  /** Block Kit and attachments, unchecked. */
  blocks?: unknown;
  attachments?: unknown;
  files?: FileInfo[];
  username?: string;
  iconUrl?: string;
  iconEmoji?: string;
  isBot?: boolean;
  isAction?: boolean;
  /** Whether the text has no formatting. */
  isLiteral?: boolean;
  isJoin?: boolean;
  /** Whether the server posted it to start a thread with an assistant. */
  isAgentStart?: boolean;
  isEdited?: boolean;
  /** The original time of a message that was recovered from a lost region. */
  writtenUs?: number;
  isStreaming?: boolean;
  /** The parent of a reply. */
  threadUs?: number;
  isBroadcast?: boolean;
  /** In the order of their first use. */
  reactions?: Reaction[];
  /** Whether an emoji that is not in `reactions` may have a place among them. */
  hasRemovedReactions?: boolean;
  /** Whether it announces a reminder. */
  isReminder?: boolean;
  replies?: { count: number; users: string[]; latestUs: number };
  /** Why a pending message could not be sent. */
  failure?: string;
  /** A change of the user's that the server has not confirmed. */
  awaits?: "edit" | "delete";
}

interface SlackFile extends Partial<Record<`thumb_${number}`, string>> {
  id: string;
  name?: string;
  mimetype?: string;
  size?: number;
  url_private?: string;
  alt_txt?: string;
  original_w?: number;
  original_h?: number;
  scan_status?: string;
}

export interface SlackMessage {
  ts: string;
  user?: string;
  text?: string;
  subtype?: string;
  mrkdwn?: boolean;
  blocks?: unknown;
  attachments?: unknown;
  files?: SlackFile[];
  username?: string;
  icons?: { image_48?: string; emoji?: string };
  bot_id?: string;
  edited?: object;
  original_ts?: string;
  streaming_state?: string;
  thread_ts?: string;
  reactions?: Reaction[];
  has_removed_reactions?: boolean;
  reply_count?: number;
  reply_users?: string[];
  latest_reply?: string;
}

/** The thumbnail sizes that suit a preview, best first. */
const THUMBS = [720, 800, 960, 480, 360];
const AGENT_START = "assistant_app_thread";

export const toUs = (ts: string) => Number(ts.replace(".", ""));
export const toTs = (us: number) =>
  String(us)
    .padStart(7, "0")
    .replace(/(\d{6})$/, ".$1");

export function filePath(url = ""): string {
  const rest = url.match(/\/files-pri\/([\w-]+\/[\w.-]+)$/)?.[1];
  return rest ? `/web/files/${rest}` : "";
}

function parsed(json: string | undefined): unknown {
  try {
    return json ? JSON.parse(json) : undefined;
  } catch {
    return undefined;
  }
}

/** Whether the blocks are those that the server derives from the text of a bot's reply. */
function repeatsText({ blocks, text }: SlackMessage): boolean {
  const all = objects(blocks);
  const isDerived = all.every(
    ({ block_id, accessory, fields }, at) => block_id === `text-${at}` && !accessory && !fields,
  );
  return isDerived && all.map((block) => object(block.text).text).join("") === text;
}

export function fromSlack(message: SlackMessage): Message {
  const { subtype = "", reply_count: count } = message;
  const us = toUs(message.ts);
  const threadUs = toUs(message.thread_ts ?? "0");
  const isSystem = /^(channel_|group_|pinned_item)/.test(subtype);
  return {
    us,
    user: message.user ?? "",
    text: message.text ?? "",
    kind: subtype === "tombstone" ? "tombstone" : isSystem ? "system" : "plain",
    blocks: message.bot_id && repeatsText(message) ? undefined : message.blocks,
    attachments: message.attachments,
    files: message.files?.map((file) => ({
      id: file.id,
      name: file.name ?? "",
      mimetype: file.mimetype ?? "",
      size: file.size ?? 0,
      path: filePath(file.url_private),
      alt: file.alt_txt,
      width: file.original_w,
      height: file.original_h,
      thumb: THUMBS.find((side) => file[`thumb_${side}`]),
      scan: file.scan_status,
    })),
    username: message.username,
    iconUrl: message.icons?.image_48,
    iconEmoji: message.icons?.emoji,
    isBot: Boolean(message.bot_id),
    isJoin: subtype.endsWith("_join"),
    isLiteral: message.mrkdwn === false || undefined,
    isAgentStart: subtype === AGENT_START,
    isAction: subtype === "me_message",
    isEdited: Boolean(message.edited) && !message.streaming_state,
    writtenUs: toUs(message.original_ts ?? "0") || undefined,
    isStreaming: message.streaming_state === "in_progress",
    threadUs: threadUs && threadUs !== us ? threadUs : undefined,
    isBroadcast: subtype === "thread_broadcast",
    reactions: message.reactions,
    hasRemovedReactions: message.has_removed_reactions,
    isReminder: subtype === "reminder_add" || undefined,
    replies: count
      ? { count, users: message.reply_users ?? [], latestUs: toUs(message.latest_reply ?? "0") }
      : undefined,
  };
}

/** Returns the fields of a message that an edit replaces. */
export function fromContent(content: Content = {}) {
  return {
    text: content.text ?? "",
    blocks: parsed(content.blocks),
    attachments: parsed(content.attachments),
    files: content.files?.map((file) => ({
      id: file.id,
      name: file.name ?? "",
      mimetype: file.mimetype ?? "",
      size: Number(file.size ?? 0),
      path: filePath(file.url),
      alt: file.altText,
      width: file.width,
      height: file.height,
      thumb: THUMBS.find((side) => file.thumbs?.includes(side)),
      scan: file.scan?.replace("FILE_SCAN_", "").toLowerCase(),
    })),
    username: content.username,
    iconUrl: content.iconUrl,
    iconEmoji: content.iconEmoji,
    isBot: Boolean(content.botId),
    isAgentStart: object(object(content).origin).subtype === AGENT_START,
    isAction: content.me,
    isLiteral: content.literal,
    isReminder: content.reminder,
    writtenUs: Number(content.writtenUs ?? 0) || undefined,
    isStreaming: content.streaming,
  };
}

/** Returns what a system message says after its subject, in the words that the history uses. */
function systemText(event: LogEvent): string | undefined {
  if (event.joined) return "has joined the channel";
  if (event.left) return "has left the channel";
  if (event.renamed) return `has renamed the channel to "${event.renamed.name}"`;
  if (event.topicSet) return `set the channel topic: ${event.topicSet.topic ?? ""}`;
  if (event.purposeSet) return `set the channel purpose: ${event.purposeSet.purpose ?? ""}`;
  if (event.archived) return "archived the channel";
  if (event.unarchived) return "un-archived the channel";
  return event.itemKept?.item?.pin && "pinned a message to this channel.";
}

/** Returns the message that an event adds to a conversation, if it adds one. */
export function fromEvent(event: LogEvent): Message | undefined {
  const us = Number(event.us);
  const said = event.posted ?? event.whispered;
  if (said) {
    return {
      us,
      key: event.posted && event.key,
      user: (event.whispered ? event.whispered.sender : event.sender) ?? "",
      kind: event.posted ? "plain" : "ephemeral",
      threadUs: Number(said.threadUs ?? 0) || undefined,
      isBroadcast: event.posted?.replyBroadcast || said.content?.broadcastByEdit,
      ...fromContent(said.content),
    };
  }
  const text = systemText(event);
  const user = (event.joined ?? event.left)?.user ?? event.sender ?? "";
  const isJoin = Boolean(event.joined);
  return text
    ? { us, user, kind: "system", isJoin, text: `${user ? `<@${user}>` : "An administrator"} ${text}` }
    : undefined;
}

/** Adds or removes a user's reaction. Repeating it changes nothing. */
export function withReaction(message: Message, name: string, user: string, isAdded: boolean): Message {
  const reactions = message.reactions ?? [];
  const before = reactions.find((reaction) => reaction.name === name) ?? { name, users: [], count: 0 };
  if (before.users.includes(user) === isAdded) return message;
  const users = isAdded ? [...before.users, user] : before.users.filter((other) => other !== user);
  const after = { name, users, count: before.count + (isAdded ? 1 : -1) };
  const all = before.count ? reactions.map((other) => (other === before ? after : other)) : [...reactions, after];
  const hasRemovedReactions = message.hasRemovedReactions || after.count === 0;
  return { ...message, hasRemovedReactions, reactions: all.filter((reaction) => reaction.count > 0) };
}

/** Orders a message's reactions like these. Newer ones stay at the end. */
export function withReactionOrder(message: Message, ordered: Reaction[]): Message {
  const place = ({ name }: Reaction): number => {
    const index = ordered.findIndex((other) => other.name === name);
    return index < 0 ? ordered.length : index;
  };
  return { ...message, reactions: message.reactions?.toSorted((a, b) => place(a) - place(b)) };
}

/** Counts a reply in its parent, unless the parent already includes it. */
export function withReply(parent: Message, reply: Message): Message {
  const { count, users, latestUs } = parent.replies ?? { count: 0, users: [], latestUs: 0 };
  if (reply.us <= latestUs) return parent;
  return { ...parent, replies: { count: count + 1, users: [...new Set([...users, reply.user])], latestUs: reply.us } };
}
