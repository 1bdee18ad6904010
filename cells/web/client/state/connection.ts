// The page's one connection.

import { signal } from "@preact/signals";
import { Client } from "@waggle/client";
import { token } from "./http";
import { checkRegion, followSocket, otherRegions, socketUrl } from "./regions";

/** A shorter interruption is not shown. */
const NOTICE_AFTER_MS = 2000;
/** The first two attempts fit into the time before the notice. */
const BACKOFF = { initialMs: 400, maxMs: 15_000 };

export const notice = signal<"reconnecting" | "closed" | undefined>(undefined);
let current: Client | undefined;

export function client(): Client {
  if (!current) throw new Error("the connection is used before signing in");
  return current;
}

/** Returns the client if it can answer a query now. */
export const onlineClient = () => (current?.state === "online" ? current : undefined);

export function connect(): Client {
  const [url, regionUrls] = [socketUrl(location.origin), otherRegions().map(socketUrl)];
  const options = { name: "waggle-web", profiles: true, marksCanWait: true, backoff: BACKOFF };
  const created = new Client({ url, regionUrls, token, ...options });
  const noticeLater = () =>
    setTimeout(() => {
      notice.value = "reconnecting";
    }, NOTICE_AFTER_MS);
  let timer = noticeLater();
  created.on("state", (state) => {
    clearTimeout(timer);
    if (state === "online") followSocket(created.regionUrl);
    else checkRegion();
    if (state === "connecting") timer = noticeLater();
    else notice.value = state === "closed" ? "closed" : undefined;
  });
  // A socket can stay open long after the network has gone.
  addEventListener("online", () => created.reconnect());
  addEventListener("offline", () => created.reconnect());
  document.addEventListener("visibilitychange", () => {
    if (!document.hidden && notice.peek()) created.reconnect();
  });
  current = created;
  return created;
}
