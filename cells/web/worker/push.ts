// Shows the server's push messages, opens the message when one is clicked, and keeps the subscription alive.

import { teamsWithPush } from "../client/state/pushRecords";
import { replaceNotification } from "../client/state/replaceNotification";

declare const self: ServiceWorkerGlobalScope;

const REQUEST_TIMEOUT_MS = 10_000;
/** A call rings for this long. A push service keeps its message for hours while the device is offline. */
const RING_MS = 45_000;

interface Push {
  title: string;
  body: string;
  path: string;
  /** The conversation, a slash and the message's time. An open tab uses the same tag, so a message is shown once. */
  tag: string;
  team?: string;
  more?: number;
  call?: boolean;
  /** The user's language and the texts that the worker adds, unless they are English. */
  translated?: { lang: string; more: string; missed_call: string };
}

export async function showPush({ title, body, path, tag, team, more = 0, call, translated }: Push): Promise<void> {
  const earlier = translated?.more ?? `and ${more} earlier ${more === 1 ? "message" : "messages"}`;
  const isMissed = call && Date.now() - Number(tag.split("/")[1]) / 1000 >= RING_MS;
  const options = {
    body: (isMissed ? (translated?.missed_call ?? "Missed call") : body) + (more ? `\n${earlier}` : ""),
    lang: translated?.lang,
    tag,
    icon: "/icon-192.png",
    data: { path, team, more },
    requireInteraction: call && !isMissed,
  };
  await replaceNotification(self.registration, title, options);
  if (team) await closeRead(team, tag).catch(() => {});
  await updateBadge();
}

async function post<Result>(path: string, headers: Record<string, string>, args: object): Promise<Result> {
  const init = { method: "POST", body: JSON.stringify(args), signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  return (await fetch(path, { ...init, headers: { "content-type": "application/json", ...headers } })).json();
}

/** Replaces a subscription that the browser has ended. If that fails, the page does it when it is next opened. */
export async function resubscribe(old?: PushSubscription | null): Promise<void> {
  for (const team of await teamsWithPush()) await resubscribeIn(team, old?.endpoint).catch(() => {});
}

async function resubscribeIn(team: string, oldEndpoint?: string): Promise<void> {
  const headers = { "waggle-workspace": team };
  const { push_key } = await post<{ push_key?: string | null }>("/web/notifications/info", headers, {});
  if (!push_key) return;
  // This returns the new subscription if the browser has already made one.
  const options = { userVisibleOnly: true, applicationServerKey: push_key };
  const { endpoint, keys } = (await self.registration.pushManager.subscribe(options)).toJSON();
  const { ok } = await post<{ ok: boolean }>("/web/notifications/subscribe", headers, { endpoint, ...keys });
  if (ok && oldEndpoint && oldEndpoint !== endpoint) {
    await post("/web/notifications/unsubscribe", headers, { endpoint: oldEndpoint });
  }
}

/** Browsers end a subscription whose pushes show nothing. So reading causes no push, and the next one catches up. */
async function closeRead(team: string, newTag: string): Promise<void> {
  const all = await self.registration.getNotifications();
  const earlier = all.filter(
    ({ tag, data }) => tag !== newTag && data?.team === team && !data.path.includes("thread_ts="),
  );
  if (earlier.length === 0) return;
  const { token } = await post<{ token: string }>("/web/token", { "waggle-workspace": team }, {});
  const args = { channels: [...new Set(earlier.map(({ tag }) => tag.split("/")[0]))].join() };
  type Counts = { channels: { id: string; read_us: number }[] };
  const { channels } = await post<Counts>("/api/conversations.counts", { authorization: `Bearer ${token}` }, args);
  for (const one of earlier) {
    const [channel, us] = one.tag.split("/");
    if (channels.some(({ id, read_us }) => id === channel && read_us >= Number(us))) one.close();
  }
}

/** Counts the messages of the shown notifications. The page sets the exact number when it is next looked at. */
async function updateBadge(): Promise<void> {
  const shown = await self.registration.getNotifications();
  await navigator.setAppBadge?.(shown.reduce((sum, { data }) => sum + 1 + (data?.more ?? 0), 0));
}

export async function openNotification(notification: Notification): Promise<void> {
  notification.close();
  const windows = await self.clients.matchAll({ type: "window" });
  const open = windows.find(({ url }) => /^\/($|client|archives)/.test(new URL(url).pathname));
  open?.postMessage(notification.data.path);
  await (open?.focus() ?? self.clients.openWindow(notification.data.path));
}
