// The viewer, the panes, the sidebar and the keys that a Slack user expects, and the owner's first steps.

import { Server } from "../testing/server";
import { inspect, inspectWithPhone } from "./accessibility";
import { act, button, composer, expect, message, picture, say, sidebarLink, team, test } from "./fixtures";

test("images zoom, wide content scrolls, and panes keep their width", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await server.api(bob, "users.profile.set", { profile: { real_name: "Bob van Stone" } });
  const thread_ts = await server.post(bob, channel, "Which hive swarmed?");
  await server.post(ada, channel, "The third", { thread_ts, reply_broadcast: true });
  await server.post(bob, channel, `\`\`\`${"wide code ".repeat(40)}\`\`\``);
  const row = `|${"a_long_column_name|".repeat(12)}`;
  await server.post(bob, channel, "", { blocks: [{ type: "markdown", text: `${row}\n|${"-|".repeat(12)}\n${row}` }] });
  const page = await visit(path, { as: ada });
  await expect(message(page, "The third").getByRole("link", { name: "Replied to a thread: Which hive" })).toBeVisible();
  for (const scroller of [page.locator("article pre"), page.locator(".wide-table")]) {
    await expect(scroller).toHaveAttribute("tabindex", "0");
    expect((await scroller.boundingBox())?.height).toBeLessThan(90);
  }
  const avatar = message(page, "wide code").locator(".portrait [data-initial=BS]");
  await avatar.click();
  await expect(page.getByRole("dialog", { name: "Bob van Stone" })).toBeVisible();
  await page.keyboard.press("Escape");

  await page.locator("[type=file]").setInputFiles(await picture(page, "chart.png"));
  await composer(page).press("Enter");
  await inspectWithPhone(page, "wide-content");
  await button(page, "chart.png").click();
  const image = page.getByRole("dialog").getByRole("img", { name: "chart.png" });
  const widthOf = async (part: typeof image) => Math.round((await part.boundingBox())?.width ?? 0);
  await expect.poll(() => widthOf(page.getByRole("dialog"))).toBe(1280);
  await expect.poll(() => widthOf(image)).toBe(800);
  await inspectWithPhone(page, "viewer");
  await image.click();
  await expect.poll(() => widthOf(image)).toBe(1800);
  await button(page, "Zoom out").click();
  await expect.poll(() => widthOf(image)).toBe(1200);
  await page.keyboard.press("0");
  await expect.poll(() => widthOf(image)).toBe(800);
  await page.keyboard.press("Escape");

  await page.getByRole("link", { name: "Replied to a thread" }).click();
  await page.getByRole("separator", { name: "Width of the sidebar" }).hover();
  await page.mouse.down();
  await page.mouse.move(320, 300);
  await page.mouse.up();
  const thread = page.getByRole("complementary");
  const before = await widthOf(thread);
  await page.getByRole("separator", { name: "Width of the thread" }).press("ArrowLeft");
  await page.reload();
  await expect.poll(() => widthOf(page.getByRole("navigation"))).toBe(320);
  await expect.poll(() => widthOf(thread)).toBe(before + 16);
});

test("the sidebar folds and filters, and keys and reactions follow the user", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const long = `a-name-that-is-too-long-for-the-sidebar-${name}`;
  const busy = await server.channel(long, bob, ada);
  await server.channel(`quiet-${name}`, ada);
  await server.post(bob, busy, "news");
  await server.post(bob, channel, "hello");
  const page = await visit(path, { as: ada });
  await sidebarLink(page, long).locator(".grow").hover();
  await expect(sidebarLink(page, long).locator(".grow")).toHaveAttribute("title", long);
  await button(page, "Fold these links").click();
  await button(page, "Show only unread conversations").click();
  await page.reload();
  await expect(page.getByRole("navigation").getByRole("link")).toHaveText([/Unreads/, new RegExp(long), name]);
  await inspect(page, "sidebar-folded");
  await button(page, "More").click();
  await expect(page.getByRole("menuitem", { name: "Later" })).toBeVisible();
  await page.keyboard.press("Escape");
  await page.keyboard.press("Shift+Escape");
  await button(page, "Mark all as read").click();
  await expect(page.getByRole("navigation").getByRole("link")).toHaveText([name]);

  await act(page, "hello", "Add reaction");
  await page.keyboard.type("honeybee");
  await button(page, /honeybee|^:?bee/)
    .first()
    .click();
  await page.reload();
  await message(page, "hello").hover();
  await expect(page.locator(".message-actions button").first()).toHaveText("🐝");

  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await button(page, "Preferences").click();
  await page.getByLabel("Enter in a message").selectOption("line");
  await page.keyboard.press("Escape");
  await say(page, "one");
  await page.keyboard.type("two");
  await page.keyboard.press("Control+Enter");
  await expect.poll(() => server.texts(bob, channel)).toEqual(["hello", "one\ntwo"]);
});

test("the first owner names themselves and the workspace, and the first names keep working", async ({ visit }) => {
  const on = await Server.start();
  try {
    const page = await visit("/client", { on, as: { id: "", name: "admin", token: "" } });
    const steps = page.getByRole("region", { name: "First steps" });
    await steps.getByLabel("Your name").fill("Ada King");
    await steps.getByLabel("Name of your company or team").fill("Hive Works");
    await inspectWithPhone(page, "first-run-names");
    await button(steps, "Continue").click();
    await expect(page).toHaveTitle(/Hive Works/);
    await expect(button(page, /^Account/)).toContainText("Ada King");
    await button(steps, "Invite your colleagues").click();
    await page.getByRole("dialog").press("Escape");
    await inspectWithPhone(page, "first-run-offers");
    for (const [offer, heading] of [
      ["Import your history", "Import and export"],
      ["Add a bot", "Apps"],
    ] as const) {
      await button(steps, offer).click();
      await expect(page.getByRole("heading", { name: heading, level: 1 })).toBeVisible();
      await page.goBack();
    }
    await button(steps, "Hide these steps").click();
    await expect(steps).toBeHidden();
    // This signs in as `admin` of `demo`.
    const again = await visit("/client", { on, as: { id: "", name: "admin", token: "" } });
    await expect(button(again, "Invite a colleague")).toBeVisible();
    await expect(again.getByRole("region", { name: "First steps" })).toHaveCount(0);
  } finally {
    await on.stop();
  }
});
