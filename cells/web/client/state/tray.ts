// The notifications that the system shows for this page and for the service worker. Reading a message closes its own.

import type { Client, LogEvent } from "@waggle/client";
import type { ThreadItem } from "./badges";
import { conversation } from "./conversations";
import { toUs } from "./message";
import { replaceNotification } from "./replaceNotification";
import { navigate } from "./router";
import { readsConversation, seenUs } from "./seen";
import { load } from "./storage";

const OPEN_MAX = 50;
/** The other tabs receive a message within this time. */
const CLAIM_MS = 10_000;
const open = new Set<Notification>();

interface Subject {
  channel: string;
  us: number;
  threadUs: number;
}

const registration = async (): Promise<ServiceWorkerRegistration | undefined> =>
  navigator.serviceWorker?.getRegistration();

function subjectOf({ tag = "", data }: Notification): Subject {
  const [channel = "", us] = tag.split("/");
  return { channel, us: Number(us), threadUs: toUs(String(data?.path).match(/thread_ts=([\d.]+)/)?.[1] ?? "0") };
}

/** Returns whether this is the first tab to show a tag. Safari would show the notification of each. */
function claim(tag?: string): Promise<boolean> {
  if (!tag || !navigator.locks) return Promise.resolve(true);
  return new Promise((resolve) => {
    const hold = async (lock: Lock | null): Promise<void> => {
      resolve(Boolean(lock));
      if (lock) await new Promise((release) => setTimeout(release, CLAIM_MS));
    };
    navigator.locks.request(`notification:${tag}`, { ifAvailable: true }, hold).catch(() => resolve(true));
  });
}

export async function showNotification(title: string, path: string, more: NotificationOptions): Promise<void> {
  const options = { ...more, icon: "/icon-192.png", data: { path } };
  if (!(await claim(more.tag))) return;
  const worker = await registration().catch(() => undefined);
  // A push of the same message can close only a notification that belongs to the service worker.
  if (worker?.active && load("push")) return replaceNotification(worker, title, options);
  try {
    const shown = new Notification(title, options);
    shown.onclick = () => {
      focus();
      navigate(path);
      shown.close();
    };
    open.add(shown);
    for (const oldest of open) if (open.size > OPEN_MAX && open.delete(oldest)) oldest.close();
  } catch {
    // Phone browsers allow notifications only from a service worker.
    if (worker) await replaceNotification(worker, title, options);
  }
}

export async function closeNotifications(isDone: (subject: Subject) => boolean): Promise<void> {
  const pushed = await registration()
    .then((found) => found?.getNotifications())
    .catch(() => undefined);
  for (const one of [...open, ...(pushed ?? [])]) {
    if (!isDone(subjectOf(one))) continue;
    open.delete(one);
    one.close();
  }
}

function isRead({ channel, us, threadUs }: Subject): boolean {
  const one = conversation(channel);
  return !threadUs && one !== undefined && us <= seenUs(one);
}

function closedBy(log: string, { marked, deleted, conversationLeft, itemKept }: LogEvent): typeof isRead | undefined {
  const thread = itemKept?.id?.startsWith("read:") && (itemKept.item?.thread as ThreadItem | undefined);
  if (deleted) return ({ channel, us }) => channel === log && us === Number(deleted.targetUs);
  if (conversationLeft) return ({ channel }) => channel === conversationLeft.channel;
  if (!thread) return marked && isRead;
  return ({ channel, us, threadUs }) =>
    channel === thread.channel && threadUs === Number(thread.threadUs) && us <= Number(thread.readUs);
}

export function closeNotificationsWhenRead(client: Client): void {
  client.on("state", (state) => state === "online" && closeNotifications(isRead));
  client.on("event", (log, event) => {
    const isDone = readsConversation(event) ? isRead : closedBy(log, event);
    if (isDone) void closeNotifications(isDone);
  });
}
