// This browser's Web Push subscription, through which the server notifies it while Waggle is closed.

import { signal } from "@preact/signals";
import { t } from "../ui/i18n";
import { RequestError, retrying, session, web } from "./http";
import { askForNotifications, permission } from "./notifications";
import { recordPush } from "./pushRecords";
import { isSavedByAnyone, load, save } from "./storage";

export interface NotificationInfo {
  has_mail: boolean;
  email: string;
  push_key: string | null;
  devices: number;
}

export const isPushSupported = "serviceWorker" in navigator && "PushManager" in window;
export const isPushOn = signal(false);

export const notificationInfo = () => retrying(() => web<NotificationInfo>("notifications/info"));

function setPush(isOn: boolean): void {
  isPushOn.value = isOn;
  save("push", isOn || undefined);
  recordPush(session.peek()?.team.id ?? "", isOn).catch(() => {});
}

async function subscribe(key: string): Promise<void> {
  await navigator.serviceWorker.register("/worker.js");
  const { pushManager } = await navigator.serviceWorker.ready;
  const options = { userVisibleOnly: true, applicationServerKey: key };
  const subscription = await pushManager.subscribe(options).catch(async () => {
    // A subscription for another server key must go first.
    await (await pushManager.getSubscription())?.unsubscribe();
    return pushManager.subscribe(options).catch(() => {
      throw new RequestError("push_failed", t("This browser could not subscribe to its push service."));
    });
  });
  const { endpoint, keys } = subscription.toJSON();
  await retrying(() => web("notifications/subscribe", { endpoint, ...keys }));
}

/** Browsers allow this only in response to a click. */
export async function turnPushOn(key: string): Promise<void> {
  await askForNotifications();
  if (permission.peek() !== "granted") {
    throw new RequestError("push_denied", t("Allow notifications for this site in your browser's settings."));
  }
  await subscribe(key);
  setPush(true);
}

export async function turnPushOff(): Promise<void> {
  const subscription = await (await navigator.serviceWorker.getRegistration())?.pushManager.getSubscription();
  if (subscription) await retrying(() => web("notifications/unsubscribe", { endpoint: subscription.endpoint }));
  setPush(false);
  // The browser has one subscription for all of its workspaces.
  if (!isSavedByAnyone("push")) await subscription?.unsubscribe();
}

/** Subscribes again after each start, because the browser may have a new endpoint and the user a new session. */
export async function renewPush(): Promise<void> {
  if (!isPushSupported) return;
  // An earlier session may have left its record for the service worker.
  if (!load("push")) return setPush(false);
  if (Notification.permission !== "granted") return;
  const { push_key } = await notificationInfo();
  if (!push_key) return;
  await subscribe(push_key);
  setPush(true);
}
