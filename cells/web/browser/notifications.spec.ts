import type { Page } from "@playwright/test";
import type { Untyped } from "../testing/server";
import { button, expect, message, team, test } from "./fixtures";

async function openSettings(page: Page): Promise<void> {
  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await button(page, "Notifications").click();
}

/** Records the page's notifications, and stands in for the browser's push service, which is on the internet. */
function standIn(): void {
  const shown: string[] = [];
  class Recorded {
    static permission = "granted";
    static requestPermission = async () => "granted";
    constructor(_title: string, { body = "" }: NotificationOptions) {
      shown.push(body);
    }
    close(): void {}
  }
  const encode = (bytes: ArrayBuffer) => btoa(String.fromCharCode(...new Uint8Array(bytes)));
  const urlSafe = (text: string) => text.replaceAll("+", "-").replaceAll("/", "_");
  let subscription: unknown = null;
  const subscribe = async () => {
    const pair = await crypto.subtle.generateKey({ name: "ECDH", namedCurve: "P-256" }, true, ["deriveBits"]);
    const p256dh = urlSafe(encode(await crypto.subtle.exportKey("raw", pair.publicKey)));
    const json = { endpoint: `https://${location.host}/push`, keys: { p256dh, auth: encode(new ArrayBuffer(16)) } };
    subscription = { ...json, toJSON: () => json, unsubscribe: async () => true };
    return subscription;
  };
  Object.assign(PushManager.prototype, { subscribe, getSubscription: async () => subscription });
  Object.assign(window, { Notification: Recorded, shown });
}

test("notification settings are stored, shared and obeyed", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const other = await server.channel(`${name}-other`, ada, bob);
  const parent = await server.post(bob, other, "A thread");
  const page = await visit(path, { as: ada, timezoneId: "Asia/Tokyo" });
  await page.addInitScript(standIn);
  const stored = async () => (await server.api(ada, "users.prefs.get")).prefs;
  const dnd = () => server.api(ada, "dnd.info");
  const shown = () => page.evaluate(() => (window as Untyped).shown);

  await page.goto(`/client/${other}/thread/${parent.replace(".", "")}`);
  await button(page, "Follow").click();
  await expect(button(page, "Unfollow")).toBeVisible();
  await page.goto(path);
  await openSettings(page);
  await expect(page.getByLabel("Send me emails")).toBeDisabled();
  await page.getByLabel("Keywords", { exact: true }).fill("green tea, <b>c++");
  await page.getByLabel("Pause every day").check();
  await page.getByLabel("Until").fill("07:30");
  await page.getByLabel("Until").press("Enter");
  await expect
    .poll(stored)
    .toMatchObject({ highlight_words: "green tea, <b>c++", dnd_end_hour: "07:30", tz: "Asia/Tokyo" });
  expect((await dnd()).next_dnd_end_ts % 86_400).toBe(22.5 * 3600);
  await page.screenshot({ path: "build/browser/notification-settings.png" });
  // A change on another device appears at once.
  await server.api(ada, "users.prefs.set", { prefs: { dnd_enabled: false } });
  await expect(page.getByLabel("Pause every day")).not.toBeChecked();

  await button(page, "30 minutes").click();
  await expect(page.getByText("Paused until")).toBeVisible();
  expect((await dnd()).snooze_enabled).toBe(true);
  await server.post(bob, other, "green tea while paused");
  await server.post(bob, channel, "first marker");
  await expect(message(page, "first marker")).toBeAttached();
  await button(page, "Resume").click();
  await expect(button(page, "30 minutes")).toBeVisible();
  await server.post(bob, other, "green teapot");
  await server.post(bob, other, "a reply", { thread_ts: parent });
  await expect.poll(shown).toEqual(["a reply"]);
  const third = await server.channel(`${name}-third`, ada, bob);
  await server.post(bob, third, "Green Tea is ready");
  await expect.poll(shown).toEqual(["a reply", "Green Tea is ready"]);

  await page.keyboard.press("Escape");
  await page.getByRole("heading", { level: 1 }).getByRole("button").click();
  await button(page, "Notifications").click();
  await page.getByLabel("All new messages").check();
  await page.getByLabel("Mute this conversation").check();
  await expect.poll(stored).toMatchObject({ muted_channels: channel });
  const { channels, global } = JSON.parse((await stored()).all_notifications_prefs);
  expect([channels[channel].mobile, global.global_keywords]).toEqual(["everything", "green tea, <b>c++"]);
});

test("the service worker shows a push message until it is read", async ({ server, visit }) => {
  const { ada, bob, name, path } = await team(server);
  const page = await visit(path, { as: ada, permissions: ["notifications"], serviceWorkers: "allow" });
  const inspector = await page.context().newCDPSession(page);
  let registrationId = "";
  inspector.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => {
    registrationId = registrations[0]?.registrationId ?? registrationId;
  });
  await inspector.send("ServiceWorker.enable");
  await page.evaluate(standIn);
  const devices = async () => {
    const response = await page.request.post("/web/notifications/info", { data: {}, headers: { origin: server.url } });
    return (await response.json()).devices;
  };
  await openSettings(page);
  await button(page, "Turn on push on this device").click();
  await expect.poll(devices).toBe(1);

  await expect.poll(() => registrationId).not.toBe("");
  // Listing notifications while one is being shown can lose it. The worker's last step is to set the badge.
  const worker = page.context().serviceWorkers()[0] ?? (await page.context().waitForEvent("serviceworker"));
  const deliver = async (message: object) => {
    await worker.evaluate("self.handled = new Promise((done) => { navigator.setAppBadge = done; }); 0");
    const data = JSON.stringify(message);
    await inspector.send("ServiceWorker.deliverPushMessage", { origin: server.url, registrationId, data });
    await worker.evaluate("self.handled");
  };
  await deliver({ title: "Bob in #tea", body: "<b>hello</b>", path, tag: "C1/1", more: 2 });
  const displayed = () =>
    page.evaluate(async () => {
      const notifications = await (await navigator.serviceWorker.ready).getNotifications();
      return notifications.map(({ title, body, data }) => [title, body, data.path]);
    });
  await expect.poll(displayed).toEqual([["Bob in #tea", "<b>hello</b>\nand 2 earlier messages", path]]);

  // The worker closes what has been read when the next push comes, and the page as soon as it learns of it.
  const { team_id } = await server.api(ada, "auth.test");
  const other = await server.channel(`${name}-other`, ada, bob);
  const push = (ts: string) =>
    deliver({ title: ts, body: "", path, team: team_id, tag: `${other}/${ts.replace(".", "")}` });
  const titles = async () => (await displayed()).map(([title]) => title).sort();
  await page.evaluate(() => {
    const { dataset } = document.body;
    navigator.setAppBadge = async (count) => void Object.assign(dataset, { badge: count });
    OscillatorNode.prototype.connect = (target: Untyped) => Object.assign(dataset, { sound: "played" }) && target;
  });
  const [first, second] = [
    await server.post(bob, other, `<@${ada.id}> 1`),
    await server.post(bob, other, `<@${ada.id}> 2`),
  ];
  await expect(page.locator("body")).toHaveAttribute("data-badge", "2");
  await expect(page.locator("body")).toHaveAttribute("data-sound", "played");
  await server.api(ada, "conversations.mark", { channel: other, ts: first });
  await expect(page.locator("body")).toHaveAttribute("data-badge", "1");
  // The page's own reaction to the mark makes the same two calls, which therefore end before these.
  await page.evaluate(async () => void (await (await navigator.serviceWorker.getRegistration())?.getNotifications()));
  await push(first);
  await expect.poll(titles).toContain(first);
  await push(second);
  await expect.poll(titles).toEqual([second, "Bob in #tea"]);
  await server.api(ada, "conversations.mark", { channel: other, ts: second });
  await expect.poll(titles).toEqual(["Bob in #tea"]);
  await button(page, "Turn off push on this device").click();
  await expect.poll(devices).toBe(0);
});

test("the service worker resubscribes, shows a message once and a late ring as missed", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada, permissions: ["notifications"], serviceWorkers: "allow" });
  await page.evaluate(standIn);
  await openSettings(page);
  await button(page, "Turn on push on this device").click();
  const records = () => page.evaluate(async () => (await (await caches.open("push")).keys()).length);
  await expect.poll(records).toBe(1);
  const worker = page.context().serviceWorkers()[0] ?? (await page.context().waitForEvent("serviceworker"));
  const old = await page.evaluate(async () => (await PushManager.prototype.getSubscription())?.toJSON());
  const shown = await worker.evaluate(async (old) => {
    const fire = (type: string, fields: object) =>
      new Promise((waitUntil) => dispatchEvent(Object.assign(new Event(type), fields, { waitUntil })));
    const subscribe = async () => ({ toJSON: () => ({ ...old, endpoint: `${old?.endpoint}/new` }) });
    Object.assign(PushManager.prototype, { subscribe });
    await fire("pushsubscriptionchange", { oldSubscription: old });
    // This tray ignores tags.
    const tray = new Set<NotificationOptions>();
    Object.assign(ServiceWorkerRegistration.prototype, {
      showNotification: async (_title: string, options: NotificationOptions) => tray.add(options),
      getNotifications: async () => [...tray].map((one) => ({ ...one, close: () => tray.delete(one) })),
    });
    navigator.setAppBadge = async () => {};
    const ring = (ageMs: number) => ({ body: "Call", call: true, tag: `D1/${(Date.now() - ageMs) * 1000}` });
    const hello = { body: "Hello", call: false, tag: "C1/1" };
    for (const push of [hello, hello, ring(0), ring(46_000)]) await fire("push", { data: { json: () => push } });
    return [...tray].map(({ body, requireInteraction }) => `${body}: ${requireInteraction}`);
  }, old);
  expect(shown).toEqual(["Hello: false", "Call: true", "Missed call: false"]);

  const call = async (route: string, data = {}) =>
    (await page.request.post(`/web/notifications/${route}`, { data, headers: { origin: server.url } })).json();
  expect((await call("info")).devices).toBe(1);
  await call("unsubscribe", { endpoint: `${old?.endpoint}/new` });
  expect((await call("info")).devices).toBe(0);
  await button(page, /^Turn off push/).click();
  await expect.poll(records).toBe(0);
});

test("two tabs show one notification", async ({ server, visit }) => {
  const { ada, bob, channel } = await team(server);
  const first = await visit("/client/people", { as: ada });
  await first.context().addInitScript(standIn);
  const tabs = [first, await first.context().newPage()];
  for (const tab of tabs) {
    await tab.goto(first.url());
    await expect(button(tab, /^Account/).getByRole("img", { name: "online" })).toBeVisible();
  }
  await server.post(bob, channel, `For <@${ada.id}>`);
  for (const tab of tabs) await expect(tab).toHaveTitle(/^\(1\)/);
  const shown = async () => (await Promise.all(tabs.map((tab) => tab.evaluate("shown")))).flat();
  await expect.poll(shown).toEqual(["For @Ada"]);
});
