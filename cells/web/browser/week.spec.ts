// Reactions, inbox cards, images, reloads, first steps and the list of people, as they are used through a week.

import type { Page } from "@playwright/test";
import { type Person, Server } from "../testing/server";
import { inspect, inspectWithPhone } from "./accessibility";
import { dialog, finish, review, row, setRole } from "./administration";
import { button, expect, message, team, test } from "./fixtures";

const PHONE = { viewport: { width: 390, height: 800 }, hasTouch: true, isMobile: true };

/** Posts black rings on a transparent ground. */
async function postDrawings(page: Page, count: number): Promise<void> {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 600, height: 400 });
    const pen = canvas.getContext("2d") as CanvasRenderingContext2D;
    pen.lineWidth = 12;
    pen.arc(300, 200, 150, 0, 7);
    pen.stroke();
    return canvas.toDataURL();
  });
  const buffer = Buffer.from(url.split(",")[1] ?? "", "base64");
  const files = Array.from({ length: count }, (_, at) => ({
    name: `ring-${at + 1}.png`,
    mimeType: "image/png",
    buffer,
  }));
  await page.locator(".composer input[type=file]").setInputFiles(files);
  await button(page, "Send").click();
  await expect(page.locator(".picture")).toHaveCount(count);
}

/** Returns the brightness, from 0 to 255, that the screen has in the middle of an element. */
async function brightness(page: Page, selector: string): Promise<number> {
  await page.locator(selector).evaluate((image: HTMLImageElement) => image.decode());
  const png = (await page.locator(selector).screenshot()).toString("base64");
  return page.evaluate(async (png) => {
    const image = Object.assign(new Image(), { src: `data:image/png;base64,${png}` });
    await image.decode();
    const pen = new OffscreenCanvas(1, 1).getContext("2d");
    pen?.drawImage(image, -image.width >> 1, -image.height >> 1);
    return pen?.getImageData(0, 0, 1, 1).data[1] ?? 0;
  }, png);
}

test("a poll keeps its order live, after a reload, and when a reaction returns", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const timestamp = await server.post(bob, channel, "vote");
  const page = await visit(path, { as: ada });
  const react = (method: string, name: string) => server.api(bob, `reactions.${method}`, { channel, timestamp, name });
  const shown = () =>
    message(page, "vote")
      .locator(".reactions .emoji")
      .evaluateAll((all) => all.map((one) => one.getAttribute("title")).join(""));
  await expect(message(page, "vote")).toBeVisible();
  for (const name of ["one", "two", "three", "four"]) await react("add", name);
  await expect.poll(shown).toBe(":one::two::three::four:");

  await react("remove", "two");
  await page.reload();
  await expect.poll(shown).toBe(":one::three::four:");
  await react("add", "two");
  await expect.poll(shown).toBe(":one::two::three::four:");
});

test("a reaction joins the same emoji under another name", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const timestamp = await server.post(bob, channel, "vote");
  await server.api(bob, "reactions.add", { channel, timestamp, name: "thumbsup" });
  const page = await visit(path, { as: ada });
  await expect(message(page, "vote").locator(".reactions")).toContainText("👍");

  await message(page, "vote").hover();
  await page.getByRole("button", { name: "React with +1" }).click();
  await expect(message(page, "vote").locator(".reactions")).toHaveText(/^👍\s*2$/);
});

test("a click on a message under Activity, Threads or Later opens it", async ({ server, visit }) => {
  const { ada, bob, channel } = await team(server);
  const timestamp = await server.post(ada, channel, "the question");
  await server.post(bob, channel, `the answer <@${ada.id}>`, { thread_ts: timestamp });
  await server.api(ada, "stars.add", { channel, timestamp });
  const page = await visit("/client/activity", { as: ada });
  for (const [name, text] of Object.entries({ activity: "the answer", threads: "the answer", later: "the question" })) {
    await page.goto(`/client/${name}`);
    await page.locator(".inbox-card .message-text", { hasText: text }).click({ position: { x: 5, y: 8 } });
    await expect(page.locator("article.target").last()).toContainText(text);
  }
});

test("a transparent drawing is readable, and a click beside it closes the viewer", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada, colorScheme: "dark" });
  await postDrawings(page, 1);
  expect(await brightness(page, ".picture img")).toBeGreaterThan(150);
  await inspect(page, "drawing");

  await page.locator(".picture").click();
  expect(await brightness(page, ".stage img")).toBeGreaterThan(150);
  await inspect(page, "drawing-viewer");
  await page.locator(".stage img").click();
  await expect(page.locator(".stage img")).toHaveClass("zoomed");
  await page.keyboard.press("0");
  await page.locator(".stage").click({ position: { x: 20, y: 20 } });
  await expect(dialog(page)).toHaveCount(0);
});

for (const place of ["channel", "thread"]) {
  test(`a reload keeps the reading position in a ${place}, also after a link`, async ({ server, visit }) => {
    const { ada, channel, path } = await team(server);
    const thread_ts = place === "thread" ? await server.post(ada, channel, "parent") : undefined;
    let ts = "";
    for (let line = 1; line <= 150; line++) ts = await server.post(ada, channel, `line ${line}.`, { thread_ts });
    const plain = thread_ts ? `${path}/thread/${thread_ts.replace(".", "")}` : path;
    const linked = `/archives/${channel}/p${ts.replace(".", "")}${thread_ts ? `?thread_ts=${thread_ts}` : ""}`;
    const page = await visit(plain, { as: ada });
    const scroller = page.locator(".message-list > section").last();
    const target = scroller.locator("article", { hasText: "line 40." });
    const top = async () => Math.round((await target.boundingBox())?.y ?? Number.NaN);

    for (const address of [plain, linked]) {
      await page.goto(address);
      await expect(page.getByText("line 150.")).toBeInViewport();
      await expect(async () => {
        await scroller.evaluate((one) => one.scrollBy(0, -300));
        await expect(target).toBeInViewport({ timeout: 300 });
      }).toPass({ intervals: [50] });

      const before = await top();
      await page.reload();
      await expect.poll(async () => Math.abs((await top()) - before), address).toBeLessThanOrEqual(2);
    }
  });
}

test("the first steps need little typing, and the owner replaces @admin", async ({ visit }) => {
  const server = await Server.start();
  try {
    const stranger = await visit("/signin", { on: server });
    await expect(stranger.getByLabel("User name or email")).toBeFocused();

    const owner = await visit("/client", { on: server, as: { name: "admin" } as Person });
    await owner.getByLabel("User name").fill("Grace Hopper");
    await expect(owner.locator(".first-run input:invalid")).toHaveCount(1);
    await owner.getByLabel("User name").fill("grace");
    await inspectWithPhone(owner, "first-run-names");
    await button(owner, "Continue").click();
    await expect(button(owner, /^Account/)).toContainText("@grace");

    await button(owner, "Invite your colleagues").click();
    await button(dialog(owner), /^Create/).click();
    await stranger.goto(await dialog(owner).locator("input[readonly]").inputValue());
    await expect(stranger.getByLabel("Full name")).toBeFocused();
    await stranger.keyboard.type("Zoë O’Neil");
    await expect(stranger.getByLabel("User name")).toHaveValue("zoë.oneil");
    await stranger.keyboard.press("Tab");
    await stranger.keyboard.type("zoe");
    await stranger.getByLabel("Full name").fill("Zoë Neil");
    await expect(stranger.getByLabel("User name")).toHaveValue("zoe");
  } finally {
    await server.stop();
  }
});

test("a phone has a tab of direct messages, a grid of images and a swipe, also on its side", async ({
  server,
  visit,
}) => {
  const { ada, bob } = await team(server);
  const cyd = await server.person("cyd-phone", "Cyd");
  for (const person of [bob, cyd]) {
    const { id } = (await server.api(person, "conversations.open", { users: ada.id })).channel;
    await server.post(person, id, "hello");
  }
  const page = await visit("/client/activity", { as: ada, ...PHONE });
  const tabs = page.getByRole("navigation", { name: "Tabs" });
  await tabs.getByRole("link", { name: "DMs 2 unread" }).tap();
  await expect(page.locator(".direct-list bdi")).toHaveText(["Cyd", "Bob"]);
  await inspect(page, "direct-tab");

  await page.locator(".direct-list a").first().tap();
  await postDrawings(page, 3);
  const tops = await page.locator(".picture").evaluateAll((all) => all.map((one) => one.getBoundingClientRect().top));
  expect(tops.map((top) => top === tops[0])).toEqual([true, true, false]);
  await inspect(page, "image-grid");

  await page.locator(".picture").first().tap();
  const devtools = await page.context().newCDPSession(page);
  for (const [type, x] of [
    ["touchStart", 300],
    ["touchMove", 200],
    ["touchMove", 100],
  ] as const)
    await devtools.send("Input.dispatchTouchEvent", { type, touchPoints: [{ x, y: 400 }] });
  await devtools.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  await expect(dialog(page)).toHaveAccessibleName("ring-2.png");
  await page.keyboard.press("Escape");

  await page.setViewportSize({ width: 844, height: 390 });
  await expect(page.locator(".sidebar")).toBeHidden();
  await expect(page.locator(".picture").last()).toBeInViewport();
  await inspect(page, "landscape");
  await button(page, "Back").tap();
  await expect(tabs.getByRole("link", { name: /^DMs/ })).toHaveAttribute("aria-current", "page");
  await inspect(page, "landscape-tabs");
});

test("people are sorted by their last activity, and several are changed at once", async ({ visit }) => {
  const server = await Server.start();
  try {
    const [ada, bob, cyd, dan] = [
      await server.person("ada", "Ada"),
      await server.person("bob", "Bob"),
      await server.person("cyd", "Cyd"),
      await server.person("dan", "Dan"),
    ];
    await setRole(server, ada, "admin");
    const channel = await server.channel("room", ada, bob, cyd);
    const ts = await server.post(ada, channel, "hello");
    for (const reader of [cyd, bob]) await server.api(reader, "conversations.mark", { channel, ts });
    const page = await visit("/client/admin/people", { on: server, as: ada });
    const names = page.locator("tbody .admin-named strong");
    await button(page, "Last active").click();
    await expect(names).toHaveText(["admin", "Dan", "Cyd", "Bob", "Ada"]);
    await expect(row(page, "Dan")).toContainText("No activity");
    await button(page, "Last active").click();
    await expect(names.first()).toHaveText("Ada");

    // The owner and the administrator themselves are left out.
    await page.getByLabel("Select all on this page").check();
    await expect(page.getByText("3 selected")).toBeVisible();
    await review(page, "people-selected");
    await button(page, "Change role").click();
    await dialog(page)
      .getByLabel(/^Guest/)
      .check();
    await review(page, "people-roles");
    await finish(page, "Save");
    await expect(row(page, "Guest")).toHaveCount(3);

    for (const name of ["Bob", "Cyd", "Dan"]) await page.getByLabel(`Select ${name}`).check();
    await setRole(server, dan, "owner");
    await button(page, "Deactivate").click();
    await button(dialog(page), "Deactivate").click();
    await expect(dialog(page).getByRole("alert")).toHaveText(/^1 person is unchanged.*Dan: Only an owner/s);
    await expect(row(page, "Deactivated")).toHaveCount(2);
    await expect(page.getByText("1 selected")).toBeVisible();
  } finally {
    await server.stop();
  }
});
