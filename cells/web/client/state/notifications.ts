// Desktop notifications and screen-reader announcements of new messages.

import { signal } from "@preact/signals";
import { plainText } from "../text/markup";
import { keywordText, mentionsOf, previewOf } from "../text/messageText";
import { t } from "../ui/i18n";
import { openAgent } from "./agents";
import { type Conversation, isDirect, label } from "./conversations";
import { myId } from "./http";
import type { Message } from "./message";
import { channelPrefs, globalPrefs, hasKeyword, isPaused } from "./prefs";
import { permalink, route } from "./router";
import { CHIME_HZ, isSoundOn, mayPlay, play } from "./sound";
import { isFollowing, setFollowing } from "./threads";
import { showNotification } from "./tray";
import { isMyUsergroup } from "./usergroups";
import { displayName } from "./users";

const BODY_CHARS_MAX = 200;
/** A burst of messages, such as after a reconnection, notifies once per conversation in this time. */
const QUIET_MS = 1000;
const NAMED_MAX = 500;
const ANNOUNCED_MS = 2000;

const isSupported = typeof Notification !== "undefined";
export const permission = signal(isSupported ? Notification.permission : "unsupported");
/** Whether the user is looking at the page. */
export const isAttended = signal(document.hasFocus());
export const announcement = signal("");
let announcementTimer: ReturnType<typeof setTimeout> | undefined;
const lastMs = new Map<string, number>();

/** A message and the server's note that it names the user are in two logs. This holds whichever came first. */
const named = new Map<string, Message | true>();

function hold(key: string, first: Message | true): void {
  named.set(key, first);
  if (named.size > NAMED_MAX) named.delete(named.keys().next().value ?? "");
}

/** Notifies of a message in which only the server has found the user, such as through a group that is not loaded. */
export function notifyOfMention(conversation: Conversation, us: number): void {
  const key = `${conversation.id}/${us}`;
  const first = named.get(key);
  hold(key, true);
  if (first && first !== true) notify(conversation, first);
}

/** Notifies of a held reply when the server lists its thread, unless the user has read it first. */
export function settleReply(conversation: Conversation, threadUs: number, toUs: number, isRead: boolean): void {
  const key = `${conversation.id}/${threadUs}/reply`;
  const reply = named.get(key);
  if (!reply || reply === true || reply.us > toUs) return;
  named.delete(key);
  if (!isRead) notify(conversation, reply);
}

export function trackAttention(): void {
  for (const name of ["focus", "blur", "visibilitychange"]) {
    addEventListener(name, () => {
      isAttended.value = document.hasFocus() && !document.hidden;
    });
  }
}

/** Browsers allow this only in response to a click. */
export async function askForNotifications(): Promise<void> {
  permission.value = await Notification.requestPermission();
}

/** Returns whether a message names the user or one of their groups. */
export const mentionsMe = (message: Message): boolean =>
  mentionsOf(message).some((id) => id === myId() || (id.startsWith("S") && isMyUsergroup(id)));

/** Applies the user's settings. The result is `thread` if the message notifies only the followers of its thread. */
function isWanted(conversation: Conversation, message: Message): boolean | "thread" {
  const { us, threadUs, isBroadcast } = message;
  const { desktop, muted, suppress_at_channel } = channelPrefs(conversation.id);
  const { global_desktop, threads_everything } = globalPrefs.peek();
  const level = desktop ?? global_desktop;
  if (muted || level === "nothing") return false;
  const isInChannel = !threadUs || isBroadcast;
  const isForAll = level === "everything" || (!suppress_at_channel && Boolean(conversation.recent.get(us)?.broadcast));
  const isForMe =
    isDirect(conversation) ||
    conversation.id.startsWith("D") ||
    mentionsMe(message) ||
    named.get(`${conversation.id}/${us}`) === true ||
    (isInChannel && isForAll) ||
    hasKeyword(() => keywordText(message));
  return isForMe || (Boolean(threadUs) && threads_everything !== false && "thread");
}

export function notify(conversation: Conversation, message: Message): void {
  const { id } = conversation;
  if (message.user === myId()) {
    if (message.threadUs) setFollowing(id, message.threadUs, true);
    return;
  }
  const { channel, threadUs } = route.peek();
  const isInPane = message.threadUs !== undefined && message.threadUs === openAgent.peek()?.threadUs;
  const isOnPage = channel === id && (!message.threadUs || message.threadUs === threadUs);
  const isOnScreen = isAttended.peek() && (isInPane || isOnPage);
  const wanted = isOnScreen || isWanted(conversation, message);
  if (wanted !== true && !named.has(`${id}/${message.us}`)) hold(`${id}/${message.us}`, message);
  if (!wanted || (!isOnScreen && isPaused())) return;
  if (wanted === true) show(conversation, message, isOnScreen);
  else if (permission.peek() === "granted") {
    const isFollowed = isFollowing(id, message.threadUs ?? 0);
    if (isFollowed) show(conversation, message, false);
    // Asking would cause a request from every member. A follower is about to receive a reference.
    else if (isFollowed === undefined) hold(`${id}/${message.threadUs}/reply`, message);
  }
}

function show(conversation: Conversation, message: Message, isOnScreen: boolean): void {
  const { id } = conversation;
  if (Date.now() - (lastMs.get(id) ?? 0) < QUIET_MS) return;
  lastMs.set(id, Date.now());
  const sender = displayName(message.user);
  const body = plainText(previewOf(message)).slice(0, BODY_CHARS_MAX) || t("Sent an attachment");
  announcement.value = `${sender}: ${body}`;
  clearTimeout(announcementTimer);
  announcementTimer = setTimeout(() => {
    announcement.value = "";
  }, ANNOUNCED_MS);
  if (!isOnScreen) play(CHIME_HZ);
  if (isOnScreen || permission.peek() !== "granted") return;
  const title =
    conversation.info && !isDirect(conversation)
      ? t("{sender} in {channel}", { sender, channel: label(conversation) })
      : sender;
  // The tag makes several tabs show one notification.
  const options = { body, tag: `${id}/${message.us}`, silent: mayPlay() || !isSoundOn() };
  showNotification(title, permalink(id, message.us, message.threadUs), options).catch(() => {});
}
