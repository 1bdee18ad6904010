// The installed app: its service worker, new releases, and the badge on its icon.

import { signal } from "@preact/signals";
import { fetchCatalogue } from "../ui/i18n";
import { client } from "./connection";
import { conversation } from "./conversations";
import { navigate } from "./router";
import { discardShare } from "./share";
import { removeFiles } from "./storedFiles";
import { closeNotifications } from "./tray";

export const hasNewRelease = signal(false);

/** Installs the service worker. An upgrade ends every connection, so each new one checks for a release. */
export function keepInstalled(): void {
  const { serviceWorker } = navigator;
  if (!serviceWorker) return;
  let hadWorker = Boolean(serviceWorker.controller);
  serviceWorker.addEventListener("controllerchange", () => {
    hasNewRelease.value = hadWorker;
    hadWorker = true;
    // A worker caches only the catalogues that it is asked for.
    void fetchCatalogue();
  });
  // The worker passes on the path of a clicked notification, which may belong to another workspace.
  serviceWorker.onmessage = ({ data: path }: MessageEvent<string>) =>
    conversation(path.split("/")[2] ?? "") ? navigate(path) : location.assign(path);
  const check = (): void => {
    if (client().state !== "online") return;
    serviceWorker
      .register("/worker.js")
      .then((registration) => registration.update())
      .catch(() => {});
  };
  client().on("state", check);
  check();
}

/** Shows the number of mentions on the app's icon, or a dot for other unread messages. The tab's icon gets a dot. */
export function showBadge(mentions: number, hasUnread: boolean): void {
  const icon = mentions ? "/icon-mention.svg" : hasUnread ? "/icon-unread.svg" : "/icon.svg";
  const link = document.querySelector("link[rel=icon]");
  if (link?.getAttribute("href") !== icon) link?.setAttribute("href", icon);
  navigator.setAppBadge?.(mentions || (hasUnread ? undefined : 0)).catch(() => {});
}

/** Removes what the session has left outside local storage. */
export async function clearDevice(): Promise<void> {
  showBadge(0, false);
  const closing = closeNotifications(({ channel }) => Boolean(conversation(channel)));
  await Promise.allSettled([discardShare(), removeFiles(), closing]);
}
