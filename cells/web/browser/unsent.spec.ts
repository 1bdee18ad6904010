import type { Page } from "@playwright/test";
import type { Link } from "../testing/link";
import { inspectWithPhone } from "./accessibility";
import { act, button, composer, expect, message, say, sidebarLink, team, test } from "./fixtures";

const unsent = (page: Page) => page.getByRole("list", { name: "Unsent" }).getByRole("listitem");

async function reconnect(page: Page, link: Link): Promise<void> {
  link.restore();
  await page.evaluate(() => dispatchEvent(new Event("online")));
}

test("a message stays visible after its author was removed from the channel", async ({ server, visit, link }) => {
  const { ada, bob, name } = await team(server);
  const channel = (await server.api(bob, "conversations.create", { name: "board", is_private: true })).channel.id;
  const invite = () => server.api(bob, "conversations.invite", { channel, users: ada.id });
  await invite();
  const page = await visit(`/client/${channel}`, { as: ada, through: link.url });
  await expect(composer(page)).toBeVisible();
  link.cut();
  await say(page, "The minutes of the meeting");
  await server.api(bob, "conversations.kick", { channel, user: ada.id });
  await reconnect(page, link);
  await expect(unsent(page)).toContainText(/The minutes of the meeting.*Not sent/);
  await inspectWithPhone(page, "unsent-removed");

  await sidebarLink(page, name).click();
  await page.reload();
  await expect(sidebarLink(page, "Unsent 1")).toBeVisible();
  await page.getByRole("link", { name: "Show unsent" }).click();
  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Sign out" }).click();
  await button(page.getByRole("dialog", { name: "discard unsent work" }), "Cancel").click();
  await invite();
  await button(unsent(page), "Try again").click();
  await expect(page.getByText("Nothing is waiting")).toBeVisible();
  expect(await server.texts(bob, channel)).toEqual(["The minutes of the meeting"]);
});

test("a tab shows and sends a closed tab's message, in a channel that neither has loaded", async ({
  server,
  visit,
  link,
}) => {
  const { ada, path } = await team(server);
  const name = "never-opened";
  const channel = await server.channel(name, ada);
  const page = await visit(path, { as: ada, through: link.url });
  const other = await page.context().newPage();
  await other.goto(path);
  for (const tab of [page, other]) await expect(composer(tab)).toBeVisible();
  link.cut();
  for (const tab of [page, other]) await sidebarLink(tab, name).click();
  await say(other, "From the train");
  for (const tab of [page, other]) await expect(tab.locator(".pending-rows")).toContainText("From the train");
  await other.close();
  await inspectWithPhone(page, "unsent-unloaded");
  await reconnect(page, link);
  await expect(message(page, "From the train")).toHaveClass(/plain/);
  expect(await server.texts(ada, channel)).toEqual(["From the train"]);
});

test("offline reactions, deletions and edits show at once, and outlast the page", async ({ server, visit, link }) => {
  const { ada, channel, path } = await team(server);
  for (const text of ["agreed", "mistake", "typo"]) await server.post(ada, channel, text);
  const ts = await server.post(ada, channel, "outdated");
  const page = await visit(path, { as: ada, through: link.url });
  await expect(message(page, "outdated")).toBeVisible();
  await expect(composer(page)).toBeVisible();
  link.cut();
  for (const name of ["eyes", "+1", "+1"]) await act(page, "agreed", `React with ${name}`);
  const reactions = message(page, "agreed").getByRole("button", { pressed: true });
  await expect(reactions).toHaveAttribute("aria-busy", "true");
  await act(page, "mistake", "More actions", "Delete message");
  await button(page, "Delete").click();
  await expect(message(page, "mistake")).toContainText("Deleting…");
  for (const text of ["typo", "outdated"]) {
    await act(page, text, "More actions", "Edit message");
    await page.getByRole("textbox", { name: "Edit message" }).fill(`${text}, corrected`);
    await button(page, "Save").click();
    await expect(message(page, `${text}, corrected`)).toContainText("Saving…");
  }
  await inspectWithPhone(page, "unsent-changes");

  await page.goto("about:blank");
  await server.api(ada, "chat.delete", { channel, ts });
  link.restore();
  await page.goto(path);
  await expect.poll(() => server.texts(ada, channel)).toEqual(["agreed", "typo, corrected"]);
  await expect(page.locator("[data-awaits], .reactions [aria-busy=true]")).toHaveCount(0);
  await expect(reactions).toHaveAccessibleName("eyes, 1 reaction");
  await inspectWithPhone(page, "unsent-notice");
  await page.getByRole("link", { name: "Show unsent" }).click();
  await expect(unsent(page)).toContainText(/outdated, corrected.*That message no longer exists/);
  await inspectWithPhone(page, "unsent");
});

test("the up arrow skips a message that is being deleted, but not an unsent one", async ({ server, visit, link }) => {
  const { ada, channel, path } = await team(server);
  for (const text of ["agreed", "mistake"]) await server.post(ada, channel, text);
  const page = await visit(path, { as: ada, through: link.url });
  const editor = page.getByRole("textbox", { name: "Edit message" });
  await expect(composer(page)).toBeVisible();
  await act(page, "mistake", "More actions", "Delete message");
  link.cut();
  await button(page, "Delete").click();
  await expect(message(page, "mistake")).toContainText("Deleting…");
  await composer(page).press("ArrowUp");
  await expect(editor).toHaveText("agreed");
  await editor.press("Escape");

  await say(page, "typo");
  await expect(message(page, "typo")).toHaveClass(/pending/);
  await composer(page).press("ArrowUp");
  await expect(page.getByText("you cannot change it yet")).toBeVisible();
  await expect(editor).toHaveCount(0);
  await say(page, "+:tada: ");
  await expect(page.locator(".composer").getByRole("alert")).toContainText("you cannot change it yet");
});

test("an open edit moves to Unsent if its message is deleted elsewhere", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await server.post(bob, channel, "question");
  const ts = await server.post(ada, channel, "answer");
  const page = await visit(path, { as: ada, viewport: { width: 375, height: 700 } });
  await expect(composer(page)).toBeVisible();
  await act(page, "answer", "More actions", "Edit message");
  await page.getByRole("textbox", { name: "Edit message" }).fill("a better answer");
  await server.api(ada, "chat.delete", { channel, ts });
  const notice = page.getByRole("link", { name: "Show unsent" });
  await expect(notice).toBeVisible();
  // The notice must not cover this button.
  await act(page, "question", "More actions", "Mark unread");
  await button(page, "Mark as read").click();
  await notice.click();
  await expect(unsent(page)).toContainText(/a better answer.*That message no longer exists/);
});

test("an open edit keeps its text while another message is edited", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  for (const text of ["first", "second"]) await server.post(ada, channel, text);
  const page = await visit(path, { as: ada });
  const editor = page.getByRole("textbox", { name: "Edit message" });
  const edit = (text: string) => act(page, text, "More actions", "Edit message");
  await expect(composer(page)).toBeVisible();
  await edit("first");
  await editor.fill("first, improved");
  await edit("second");
  await edit("first");
  await expect(editor).toHaveText("first, improved");
  await editor.press("Escape");
  await edit("first");
  await expect(editor).toHaveText("first");
});
