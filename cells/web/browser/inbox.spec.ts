// Threads, Activity, Unreads, Later and read receipts, on two devices of one user.

import type { Page } from "@playwright/test";
import { inspect } from "./accessibility";
import { act, button, composer, expect, message, say, shortcut, sidebarLink, team, test } from "./fixtures";

const cards = (page: Page, text = "") => page.locator(".inbox-card").filter({ hasText: text });

/** Expects what a sidebar link says after its name, on each page. */
async function expectBadge(pages: Page[], name: string, badge = "") {
  for (const page of pages) await expect(sidebarLink(page, name)).toHaveAccessibleName(`${name} ${badge}`.trim());
}

async function review(page: Page, name: string) {
  await inspect(page, name);
  await page.setViewportSize({ width: 390, height: 800 });
  if (process.env.WAGGLE_SCREENSHOTS) await inspect(page, `${name}-phone`);
  await expect.poll(() => page.locator(".page").evaluate((one) => one.scrollWidth - one.clientWidth)).toBe(0);
  await page.setViewportSize({ width: 1280, height: 800 });
}

async function press(page: Page, ...keys: string[]) {
  for (const key of keys) await page.keyboard.press(key);
}

test("a reply is unread on every device until it is read on one", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const thread_ts = await server.post(ada, channel, "Shall we release on Friday?");
  const reply = (text: string) => server.post(bob, channel, text, { thread_ts });
  const [a, b] = [await visit(path, { as: ada }), await visit("/client/threads", { as: ada })];
  await expect(b.getByText("No threads yet")).toBeVisible();
  for (const text of ["The tests pass", "The notes are written", "Support knows", "So yes"]) await reply(text);
  await expectBadge([a, b], "Threads", "1 unread");
  await expect(message(a, "Friday").locator(".new-count")).toBeVisible();
  await b.reload();
  await expect(cards(b)).toContainText("4 new replies");
  await review(b, "threads");
  await button(b, "Show 1 more reply").click();
  await expect(cards(b)).toContainText("The tests pass");

  await b.context().setOffline(true);
  await button(b, "Mark as read").click();
  const missed = await reply("One more thing");
  await b.context().setOffline(false);
  await expect(cards(b)).toContainText("1 new reply");
  await server.api(bob, "chat.delete", { channel, ts: missed });
  await expectBadge([a, b], "Threads");
  await expect(cards(b)).not.toContainText("One more thing");

  await message(a, "Friday")
    .getByRole("link", { name: /4 replies/ })
    .click();
  await shortcut(a.locator("article", { hasText: "Support knows" }), "u");
  await expect(cards(b)).toContainText("2 new replies");
  await reply("Still there?");
  await expect(cards(b)).toContainText("3 new replies");
  if (process.env.WAGGLE_SCREENSHOTS) await inspect(a, "thread-unread");
  await button(a, "Close thread").click();
  await button(b, "Reply…").click();
  await b.getByRole("textbox", { name: "Reply" }).fill("Friday it is");
  await press(b, "Enter");
  await expect(cards(b).locator("article.plain").last()).toContainText("Friday it is");
  await expectBadge([a, b], "Threads");
  await button(b, "Unfollow").click();
  await expect(cards(b)).toHaveCount(0);

  await a.setViewportSize({ width: 1280, height: 1400 });
  for (let n = 1; n <= 11; n++)
    await server.post(bob, channel, "Answer", { thread_ts: await server.post(ada, channel, `Question ${n}.`) });
  await expectBadge([a, b], "Threads", "9+ unread");
  await expect(a.locator(".thread-summary .new-count")).toHaveCount(11);
  await expect(cards(b).first()).toContainText("Question 11.");
  await button(b, "Next").click();
  await expect(cards(b)).toContainText(["Question 1."]);
  await button(b, "Mark all as read").click();
  await expect(a.locator(".thread-summary .new-count")).toHaveCount(0);
});

test("Activity and Unreads leave out what is deleted, muted or no longer visible", async ({ server, visit }) => {
  const { ada, bob, channel, name } = await team(server);
  const [noisy, other] = [
    await server.channel(`noisy-${ada.name}`, bob, ada),
    await server.channel(`other-${ada.name}`, bob, ada),
  ];
  await server.api(ada, "users.prefs.set", { prefs: { muted_channels: noisy, highlight_words: "invoice" } });
  const timestamp = await server.post(ada, channel, "The new logo is ready");
  const mistake = await server.post(bob, channel, `Wrong room, <@${ada.id}>`);
  await server.post(bob, noisy, "Chatter");
  const [a, b] = [await visit("/client/unreads", { as: ada }), await visit("/client/later", { as: ada })];
  await expectBadge([a, b], "Activity", "1 unread");
  await server.api(bob, "chat.delete", { channel, ts: mistake });
  await expect(a.getByText("No unread messages")).toBeVisible();
  await expectBadge([a, b], name);
  await expect(a).toHaveTitle(/^Unreads/);

  await server.api(bob, "reactions.add", { channel, timestamp, name: "tada" });
  await server.post(bob, channel, `Can you review this, <@${ada.id}>?`);
  await server.post(bob, other, "The invoice has arrived");
  await server.post(bob, channel, "<!channel> lunch is here");
  await expectBadge([a, b], "Activity", "4 unread");
  await b.goto("/client/mentions");
  await expect(cards(b)).toContainText(["Mentions everyone", "Has your keyword", "Mentions you", "Reaction from Bob"]);
  await expectBadge([a, b], "Activity");
  await expect(b.locator(".new-count")).toHaveCount(4);
  await review(b, "activity");
  await button(b, "Keywords").click();
  await expect(cards(b)).toHaveText([/invoice/]);

  await expect(cards(a)).toHaveText([/1 new message.*invoice/, /2 new messages.*review.*lunch/]);
  await review(a, "unreads");
  await button(cards(a, "invoice"), "Mark as read").press("Enter");
  await expectBadge([a, b], `other-${ada.name}`);
  await expect(cards(a).getByRole("link", { name })).toBeFocused();
  await press(a, "ArrowDown", "ArrowDown");
  await expect(a.locator("article:focus")).toContainText("lunch");
  await button(a, "Mark all as read").click();
  await expectBadge([a, b], name);
  await a.reload();
  await expect(a.getByText("No unread messages")).toBeVisible();
  await server.api(ada, "conversations.leave", { channel: other });
  await expect(cards(b)).toHaveCount(0);
});

test("a message that is marked unread stays so, and receipts follow the setting", async ({ server, visit }) => {
  const { ada, bob, name, path } = await team(server);
  const author = await visit(path, { as: bob });
  await say(author, "Please read this");
  await expect(message(author, "Please")).toHaveClass(/plain/);
  const seen = author.getByText("Seen by Ada");
  await expect(seen).toHaveCount(0);
  const [a, b] = [await visit(path, { as: ada }), await visit(path, { as: ada })];
  await expect(seen).toBeVisible();
  await inspect(author, "receipts");
  await act(a, "Please", "More actions", "Mark unread");
  await expectBadge([a, b], name, "1 unread");
  await say(author, "And this");
  await expectBadge([a, b], name, "2 unread");
  await b.goto("/client/unreads");
  await expect(cards(b)).toContainText("2 new messages");
  await expect(seen).toHaveCount(0);
  await button(a, "Mark as read").click();
  await expect(seen).toBeVisible();

  await button(a, /^Account/).click();
  await a
    .getByRole("menuitem", { name: /Preferences|Settings/i })
    .first()
    .click();
  await button(a, "Preferences").click();
  await a.getByLabel("Read receipts").uncheck();
  await expect.poll(async () => (await server.api(ada, "users.prefs.get")).prefs.read_receipts).toBe(false);
  await Promise.all([author.waitForResponse(/conversations.receipts/), author.reload()]);
  await expect(message(author, "And this")).toBeVisible();
  await expect(seen).toHaveCount(0);
});

test("saving and reminders work by keyboard, and appear under Later", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const ts = await server.post(bob, channel, "The budget is due on Monday");
  const [a, b] = [await visit(path, { as: ada }), await visit("/client/later", { as: ada })];
  await message(a, "budget").press("ArrowLeft");
  await expect(button(a, "More actions")).toBeFocused();
  await press(a, "Escape", "r");
  await expect(a.getByLabel("Search emoji")).toBeFocused();
  await press(a, "Escape", "a", "m", "ArrowUp");
  await a.getByLabel("Date and time").fill("2020-01-01T09:00");
  await press(a, "Enter");
  await expect(a.getByRole("alert")).toContainText("has passed");
  await inspect(a, "remind");
  await a.getByLabel("Tomorrow").check();
  await press(a, "Enter");
  await expect(message(a, "budget")).toBeFocused();
  await press(a, "Escape");
  await expect(composer(a)).toBeFocused();
  await a.reload();
  await expect(message(a, "budget")).toContainText("Saved for later");

  await server.api(bob, "chat.update", { channel, ts, text: "The budget is due on Tuesday" });
  await expect(cards(b)).toContainText("Tuesday");
  await review(b, "later");
  await button(cards(b).locator("header"), "Remove from Later").click();
  await expect(message(a, "budget")).not.toContainText("Saved for later");
  await button(b, "Reminders").click();
  await expect(cards(b)).toHaveText([/9:00\sAM.*Tuesday/]);
  await review(b, "reminders");
  await button(b, "Change the time").click();
  await b.getByLabel("Another time").check();
  const year = new Date().getFullYear() + 1;
  await b.getByLabel("Date and time").fill(`${year}-06-01T14:30`);
  await press(b, "Enter");
  await expect(cards(b)).toHaveText([/Jun 1.*2:30\sPM/]);
  await button(b, "Mark as complete").click();
  await button(b, "Completed").click();
  await button(b, "Delete reminder").click();
  await expect(b.getByText("No reminders")).toBeVisible();
});
