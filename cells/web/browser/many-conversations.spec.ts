// A person in 150 channels and two workspaces.

import type { Page } from "@playwright/test";
import { importHistory, importWorkspace } from "../testing/archive";
import { type Person, Server } from "../testing/server";
import { inspectWithPhone } from "./accessibility";
import { button, composer, expect, list, message, say, sidebarLink, test } from "./fixtures";

let on: Server;
let reader: Person;
let writer: Person;
let channels: string[];
test.beforeAll(async () => {
  on = await Server.start();
  ({ reader, writer, channels } = await importWorkspace(on, { users: 4, channels: 150, busy: 1 }));
});
test.afterAll(() => on.stop());

const room = (number: number): string => channels[number] ?? "";
const heading = (page: Page) => page.getByRole("heading", { level: 1 });

async function choose(page: Page, menu: string | RegExp, item: string): Promise<void> {
  await button(page, menu).click();
  await page.getByRole("menuitem", { name: item }).click();
}

async function openPhoneSidebar(page: Page): Promise<void> {
  await page.setViewportSize({ width: 375, height: 740 });
  await button(page, /^Show conversations/).click();
}

test("the sidebar points to unread conversations beyond its edges, and sorts by activity", async ({ visit }) => {
  await on.api(reader, "users.prefs.set", { name: "muted_channels", value: room(141) });
  const page = await visit(`/client/${room(70)}`, { as: reader, on });
  await expect(composer(page)).toBeFocused();
  for (const number of [3, 141, 110]) await on.post(writer, room(number), "news");
  await on.post(writer, room(140), `<@${reader.id}>`);
  await expect(button(page, "1 unread above")).toBeVisible();
  await expect(button(page, "2 unread below with a message for you")).toBeVisible();
  await openPhoneSidebar(page);
  await expect(button(page, "1 unread above")).toBeVisible();
  await page.setViewportSize({ width: 1280, height: 800 });
  await inspectWithPhone(page, "unread-beyond");
  await button(page, /unread below/).press("Enter");
  await expect(sidebarLink(page, "room-140")).toBeFocused();
  await expect(button(page, /unread below/)).toHaveCount(0);
  await composer(page).focus();
  await button(page, "2 unread above").click();
  await expect(sidebarLink(page, "room-110")).toBeInViewport();
  await expect(composer(page)).toBeFocused();

  const first = page.getByRole("list", { name: "Channels" }).locator("bdi").first();
  await choose(page, "Options for the section Channels", "Sort by recent activity");
  await expect(first).toHaveText("room-140");
  await on.post(writer, room(99), "newer");
  await expect(first).toHaveText("room-99");
  await page.reload();
  await expect(first).toHaveText("room-99");
  await choose(page, "Options for the section Channels", "Sort by name");
  await expect(first).toHaveText("room-0");
});

test("the switcher, /join and /dm lead to a conversation", async ({ visit }) => {
  for (const name of ["proj-12-old", "proj-12", "proj-120"]) await on.channel(name, writer);
  const page = await visit(`/client/${room(70)}`, { as: reader, on });
  await say(page, "/join proj-120");
  await expect(heading(page)).toHaveText("proj-120");
  await expect(composer(page)).toBeFocused();
  const options = page.getByRole("option").locator("bdi");
  for (const name of ["proj-12", "room-12"]) {
    await page.keyboard.press("Control+k");
    await page.getByRole("dialog").getByRole("textbox").fill(name.replace("-", " "));
    await expect(options.first()).toHaveText(name);
    await page.keyboard.press("Enter");
    await expect(list(page)).toContainText(`Welcome to #${name}`);
  }
  await page.keyboard.press("Control+k");
  for (const [at, name] of ["proj-12", "proj-120", "room-70"].entries()) await expect(options.nth(at)).toHaveText(name);
  await inspectWithPhone(page, "switcher-recent");
  await page.keyboard.press("Escape");

  for (const [typed, error] of Object.entries({
    "/join nowhere": "No channel",
    "/dm @nobody hi": "Nothing was sent",
  })) {
    await say(page, typed);
    await expect(page.getByRole("alert")).toContainText(error);
    await expect(composer(page)).toHaveText(typed);
  }
  await say(page, "/dm @user1 @user2 is late & <tired>");
  await expect(heading(page)).toContainText("Given Family1");
  const direct = (await on.api(writer, "conversations.open", { users: reader.id })).channel.id;
  await expect.poll(() => on.texts(writer, direct)).toEqual(["<@U0USER000002> is late &amp; &lt;tired&gt;"]);
  await page.goBack();
  await expect(heading(page)).toHaveText("room-12");
  await expect(composer(page)).toHaveText("");
  expect(await on.texts(writer, room(12))).toEqual([]);
});

test("a jump shows the first message of a local day, on the chosen clock", async ({ visit }) => {
  const channel = await importHistory(on, "history", 500);
  const page = await visit(`/client/${channel}`, { as: reader, on, timezoneId: "America/New_York" });
  const target = list(page).locator("article.target");
  const jump = async (day: string, number: number) => {
    await choose(page, "Conversation options", "Jump to a date");
    await page.getByLabel("Date", { exact: true }).fill(day);
    await button(page, "Jump").click();
    await expect(target).toContainText(new RegExp(`message ${number}(?!\\d)`));
    await expect(target).toBeInViewport();
  };
  await jump("1960-01-01", 1);
  await jump("2024-01-01", 500);
  await expect(page.getByText("That day has no messages")).toBeVisible();
  // This message was written exactly at midnight.
  await jump("2023-11-15", 61);
  await button(page, "Jump to latest").click();
  await expect(message(page, "message 500")).toBeInViewport();
  await jump("2023-11-15", 61);
  await button(page, "November 15, 2023").click();
  await expect(page.getByLabel("Date", { exact: true })).toHaveValue("2023-11-15");
  await inspectWithPhone(page, "jump-to-date");
  await page.keyboard.press("Escape");

  await expect(target).toContainText(/12:00\sAM/);
  await choose(page, /^Account/, "Profile and settings");
  await button(page, "Preferences").click();
  await page.getByLabel("Clock").selectOption("24 hours (16:30)");
  await expect(target).toContainText("00:00");
  await inspectWithPhone(page, "clock");
  await page.reload();
  await expect(target).toContainText("00:00");
});

test("another workspace's unread messages show, and an idle page does not ask for them", async ({ visit }) => {
  const channel = await on.channel("elsewhere", writer, { id: await on.admin("user", "create", "eve") });
  await on.run("admin", "workspace", "create", "club");
  await on.run("admin", "user", "create", "eve", "--workspace", "club");
  const page = await visit(`/client/${channel}`, { as: { id: "", name: "eve", token: "" }, on });
  await expect(composer(page)).toBeVisible();
  const code = (await on.run("admin", "user", "link", "eve", "--workspace", "club")).split("/").at(-1) ?? "";
  await page.request.post("/web/link/confirm", { data: { code }, headers: { origin: on.url } });
  let requests = 0;
  page.on("request", (request) => request.url().endsWith("/web/unread") && requests++);
  await page.clock.install();
  await Promise.all([page.waitForResponse("**/web/unread"), page.goto(`/?team=${code.split("-")[0]}`)]);
  const sign = page.getByRole("img", { name: "Unread messages in another workspace" });
  const ts = await on.post(writer, channel, "over here");
  await page.clock.fastForward("05:00");
  await expect(sign).toHaveCount(0);
  await page.mouse.move(600, 300, { steps: 10 });
  await expect(sign).toBeVisible();
  expect(requests).toBe(2);

  await openPhoneSidebar(page);
  await page.setViewportSize({ width: 1280, height: 800 });
  await button(page, /^Switch workspace/).click();
  await expect(page.getByRole("link", { name: "demo" })).toContainText("Unread");
  await inspectWithPhone(page, "other-workspace");
  await page.keyboard.press("Escape");
  await on.api(writer, "chat.delete", { channel, ts });
  await page.clock.fastForward("01:00");
  await page.mouse.move(610, 310);
  await expect(sign).toHaveCount(0);
});
