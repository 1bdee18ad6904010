// The reader's place is kept, and nothing unread is hidden.

import type { Page } from "@playwright/test";
import { inspect, inspectWithPhone } from "./accessibility";
import { act, button, composer, expect, list, message, sidebarLink, team, test } from "./fixtures";

const PHONE = { viewport: { width: 390, height: 780 }, hasTouch: true, isMobile: true };

/** Returns the text of the first message in the viewport, with its distance from the list's edge. */
const topMessage = (page: Page) =>
  list(page).evaluate((scroller) => {
    const edge = scroller.getBoundingClientRect().top;
    const first = [...scroller.querySelectorAll("article")].find((one) => one.getBoundingClientRect().top >= edge);
    return [
      first?.querySelector(".message-text")?.textContent,
      Math.round((first?.getBoundingClientRect().top ?? 0) - edge),
    ];
  });

test("a return and Back restore the position in a conversation and in search results", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const other = await server.channel(`other-${name}`, ada);
  const times = [];
  for (let number = 0; number < 50; number++)
    times.push(await server.post(number % 2 ? ada : bob, channel, `pollen ${number}`));
  const page = await visit(path, { as: ada });
  await expect(message(page, "pollen 49")).toBeInViewport();
  await list(page).hover();
  await page.mouse.wheel(0, -700);
  await expect(button(page, "Jump to latest")).toBeVisible();
  await expect(page.locator(".sticky-day")).toHaveAttribute("data-day", "Today");
  const place = await topMessage(page);
  await sidebarLink(page, `other-${name}`).click();
  await expect(page).toHaveURL(new RegExp(other));
  await page.goBack();
  await expect.poll(() => topMessage(page)).toEqual(place);

  await sidebarLink(page, `other-${name}`).click();
  await server.post(bob, channel, "news");
  await expect(page.locator("link[rel=icon]")).toHaveAttribute("href", "/icon-unread.svg");
  await page.locator(`#sidebar-${channel}`).click();
  await expect.poll(() => topMessage(page)).toEqual(place);
  const bar = button(page, /1 unread message since/);
  await expect(bar).toBeVisible();
  await inspectWithPhone(page, "new-messages");
  await bar.click();
  await expect(message(page, "news")).toBeInViewport();
  await expect(page.locator("link[rel=icon]")).toHaveAttribute("href", "/icon.svg");

  // A link within the conversation is a step of its own.
  await server.post(bob, channel, `<${server.url}/archives/${channel}/p${times[2]?.replace(".", "")}|earlier>`);
  await message(page, "earlier")
    .locator("a.text-button, .linked-message a, a[href^='/archives']:not(.time)")
    .first()
    .click();
  await expect(message(page, /pollen 2$/).first()).toBeInViewport();
  await page.goBack();
  await expect(message(page, "earlier")).toBeInViewport();

  await page.keyboard.press("Control+f");
  await expect(page.getByRole("main").getByRole("textbox")).toHaveValue(`in:${name} `);
  await page.keyboard.type("pollen\n");
  await expect(async () => {
    await button(page, "Newest").click();
    await button(page, "Most relevant").click();
    await expect(page.getByText("50 messages")).toBeVisible({ timeout: 1000 });
  }).toPass();
  await button(page, "Next").click();
  await expect(button(page, "Previous")).toBeAttached();
  const result = page.locator("article.card").nth(15);
  await result.scrollIntoViewIfNeeded();
  const text = await result.locator(".message-text").textContent();
  const box = await result.boundingBox();
  await result.locator(".message-text").click();
  await expect(list(page).locator("article.target")).toContainText(text ?? "");
  await page.goBack();
  await expect(button(page, "Most relevant")).toHaveAttribute("aria-pressed", "true");
  await expect(result.locator(".message-text")).toHaveText(text ?? "");
  await expect.poll(() => result.boundingBox()).toEqual(box);
});

test("a reply in a direct conversation's thread is unread, and typing shows in that thread", async ({
  server,
  visit,
}) => {
  const { ada, bob, path } = await team(server);
  const direct = (await server.api(bob, "conversations.open", { users: ada.id })).channel.id;
  const thread_ts = await server.post(bob, direct, "an idea");
  const [a, b] = await Promise.all([visit(`/client/${direct}`, { as: ada }), visit(`/client/${direct}`, { as: bob })]);
  await expect(message(a, "an idea")).toBeVisible();
  await a.goto(path);
  await server.post(bob, direct, "and its details", { thread_ts });
  await expect(sidebarLink(a, "Threads").getByRole("img", { name: "1 unread" })).toBeVisible();
  await a.goto(`/client/${direct}`);
  for (const page of [a, b]) await act(page, "an idea", "Reply in thread");
  await expect(a.getByRole("complementary")).toContainText("and its details");
  await b.getByRole("complementary").getByRole("textbox").pressSequentially("one more");
  await expect(a.getByRole("complementary").getByText("Bob is typing…")).toBeVisible();
  await expect(a.getByText("Bob is typing…")).toHaveCount(1);
  await button(a, "Search").click();
  await expect(a.getByRole("main").getByRole("textbox")).toHaveValue(`in:@${bob.name} `);
});

test("a phone has tabs, and Back returns to the list", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  await server.api(ada, "conversations.rename", { channel, name: `quarterly-planning-${name}` });
  await server.post(bob, channel, "agenda");
  const page = await visit(path, { as: ada, ...PHONE });
  const tabs = page.getByRole("navigation", { name: "Tabs" });
  const title = page.locator("h1 bdi");
  await expect(composer(page)).toBeVisible();
  expect(await title.evaluate((one) => one.scrollWidth - one.clientWidth)).toBe(0);
  await expect(tabs).toBeHidden();
  await page.goBack();
  await expect(tabs.getByRole("link", { name: "Home" })).toHaveAttribute("aria-current", "page");

  // The list does not read the conversation that was open last.
  await server.post(bob, channel, `<@${ada.id}> are you there?`);
  await expect(tabs.getByRole("link", { name: "Activity" }).getByRole("img", { name: "1 unread" })).toBeVisible();
  await inspect(page, "phone-list");
  await sidebarLink(page, name).tap();
  await message(page, "agenda").locator(".message-text").tap();
  await button(page, "Reply in thread").tap();
  await button(page, "Close thread").tap();
  await page.goBack();
  await expect(sidebarLink(page, name)).toBeVisible();
  await tabs.getByRole("link", { name: "Search" }).tap();
  await page.getByRole("main").getByRole("textbox").fill(`agenda in:quarterly-planning-${name} `);
  await page.keyboard.press("Enter");
  await inspect(page, "phone-search");
  await page.locator("article.card .message-text").tap();
  await button(page, "Back").tap();
  await expect(page.locator("article.card")).toBeVisible();
  await tabs.getByRole("link", { name: "Home" }).tap();
  await sidebarLink(page, name).tap();
  await button(page, "Conversation options").tap();
  await page.goBack();
  await expect(page.getByRole("menu")).toBeHidden();
  await button(page, "Show conversations").tap();
  await expect(sidebarLink(page, name)).toBeVisible();
});
