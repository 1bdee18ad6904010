// The service worker. It serves the client without a network, receives shared content and shows push messages.

import { SHARE_PATH, storeShare } from "../client/state/share";
import { openNotification, resubscribe, showPush } from "./push";
import { cachedPath, installRelease, removeOldReleases, serve } from "./release";

declare const self: ServiceWorkerGlobalScope;

async function receiveShare(request: Request): Promise<Response> {
  await storeShare(await request.formData());
  return Response.redirect(SHARE_PATH, 303);
}

self.addEventListener("install", (event) => event.waitUntil(installRelease().then(() => self.skipWaiting())));
self.addEventListener("activate", (event) => event.waitUntil(removeOldReleases().then(() => self.clients.claim())));
self.addEventListener("push", (event) => event.waitUntil(showPush(event.data?.json())));
self.addEventListener("pushsubscriptionchange", (event) => event.waitUntil(resubscribe(event.oldSubscription)));
self.addEventListener("notificationclick", (event) => event.waitUntil(openNotification(event.notification)));

self.addEventListener("fetch", (event) => {
  const { request } = event;
  const { origin, pathname } = new URL(request.url);
  if (origin !== location.origin) return;
  const path = request.method === "GET" && cachedPath(pathname);
  if (path) event.respondWith(serve(path, request));
  else if (request.method === "POST" && pathname === SHARE_PATH) event.respondWith(receiveShare(request));
});
