// The service worker. It shows the server's push messages, and opens the message when one is clicked.

self.addEventListener("install", () => self.skipWaiting());

self.addEventListener("push", (event) => {
  const { title, body, path, tag, more } = event.data.json();
  const earlier = more ? `\nand ${more} earlier ${more === 1 ? "message" : "messages"}` : "";
  // An open tab uses the same tag, so a message is shown once.
  const options = { body: body + earlier, tag, icon: "/icon.svg", data: { path } };
  event.waitUntil(self.registration.showNotification(title, options));
});

self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(self.clients.openWindow(event.notification.data.path));
});
