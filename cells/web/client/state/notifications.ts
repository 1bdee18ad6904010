// Desktop notifications and screen-reader announcements of new messages.

import { signal } from "@preact/signals";
import { plainText } from "../text/markup";
import { type Conversation, isDirect, label } from "./conversations";
import { myId } from "./http";
import type { Message } from "./message";
import { navigate, permalink, route } from "./router";
import { displayName } from "./users";

const BODY_CHARS_MAX = 200;
/** A burst of messages, such as after a reconnection, notifies once per conversation in this time. */
const QUIET_MS = 1000;
const ANNOUNCED_MS = 2000;

const isSupported = typeof Notification !== "undefined";
export const permission = signal(isSupported ? Notification.permission : "unsupported");
/** Whether the user is looking at the page. */
export const isAttended = signal(document.hasFocus());
export const announcement = signal("");
let announcementTimer: ReturnType<typeof setTimeout> | undefined;
const lastMs = new Map<string, number>();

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

export function notify(conversation: Conversation, message: Message): void {
  const { id } = conversation;
  const { channel, threadUs } = route.peek();
  const isOnScreen = isAttended.peek() && channel === id && (!message.threadUs || message.threadUs === threadUs);
  const isMention = new RegExp(`<(@${myId()}|!here|!channel|!everyone)[|>]`).test(message.text);
  const isForMe = isMention || isDirect(conversation) || id.startsWith("D");
  if (message.user === myId() || !(isOnScreen || isForMe) || Date.now() - (lastMs.get(id) ?? 0) < QUIET_MS) return;
  lastMs.set(id, Date.now());
  const sender = displayName(message.user);
  const body = plainText(message.text).slice(0, BODY_CHARS_MAX) || "Sent an attachment";
  announcement.value = `${sender}: ${body}`;
  clearTimeout(announcementTimer);
  announcementTimer = setTimeout(() => {
    announcement.value = "";
  }, ANNOUNCED_MS);
  if (isOnScreen || permission.peek() !== "granted") return;
  const title = conversation.info && !isDirect(conversation) ? `${sender} in ${label(conversation)}` : sender;
  try {
    // The tag makes several tabs show one notification.
    const shown = new Notification(title, { body, tag: `${id}/${message.us}`, icon: "/icon.svg" });
    shown.onclick = () => {
      focus();
      navigate(permalink(id, message.us, message.threadUs));
      shown.close();
    };
  } catch {
    // Phone browsers allow notifications only from a service worker.
    permission.value = "unsupported";
  }
}
