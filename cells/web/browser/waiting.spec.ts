// Messages and files that wait for the server, and responses that arrive late.

import type { Page } from "@playwright/test";
import type { Person, Server, Untyped } from "../testing/server";
import { inspectWithPhone } from "./accessibility";
import { button, composer, expect, message, say, team, test } from "./fixtures";

const attach = (page: Page, name: string) =>
  page.locator(".composer input[type=file]").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(name) });
const untilOffline = (page: Page) => expect(page.getByText("Reconnecting…")).toBeVisible();
const wake = (page: Page) => page.evaluate(() => dispatchEvent(new Event("online")));

/** Returns each message as its text and the names of its files. */
async function posted(server: Server, reader: Person, channel: string): Promise<string[]> {
  const { messages } = await server.api(reader, "conversations.history", { channel });
  const describe = ({ text, files = [] }: Untyped) => [text, ...files.map(({ name }: Untyped) => name)].join(" + ");
  return messages.flatMap((one: Untyped) => (one.subtype ? [] : describe(one))).reverse();
}

const storedFileCount = (page: Page) =>
  page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>) =>
      new Promise<T>((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await result(indexedDB.open("waggle-files"));
    return result(database.transaction("files").objectStore("files").count());
  });

test("files wait through an upload, an offline period and a reload, and are posted once", async ({
  server,
  visit,
  link,
}) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, through: link.url });
  await expect(composer(page)).toBeFocused();
  link.holdResponses();
  await attach(page, "slow.txt");
  await page.keyboard.type("with a file\nnext");
  await expect(message(page, "with a file").getByRole("progressbar", { name: "Uploading slow.txt" })).toBeVisible();
  await expect(composer(page)).toHaveText("next");
  await inspectWithPhone(page, "waiting-upload");
  link.releaseResponses();
  await expect(message(page, "with a file")).toHaveClass(/plain/);

  link.cut();
  await untilOffline(page);
  for (const name of ["first", "edited", "cancelled"]) {
    await attach(page, `${name}.txt`);
    await say(page, name);
  }
  await expect(message(page, "first")).toContainText("Waiting for a connection");
  await button(message(page, "cancelled"), "Cancel sending").click();
  await button(message(page, "edited"), "Edit before sending").click();
  await page.keyboard.type(" twice\n");
  await say(page, "tpyo");
  await page.keyboard.press("ArrowUp");
  await expect(composer(page)).toHaveText("tpyo");
  await attach(page, "draft.txt");
  await expect.poll(() => storedFileCount(page)).toBe(3);
  await page.goto("about:blank");
  link.restore();
  const second = await page.context().newPage();
  await Promise.all([page.goto(path), second.goto(path)]);
  const all = ["with a file + slow.txt", "first + first.txt", "edited twice + edited.txt"];
  await expect.poll(() => posted(server, bob, channel)).toEqual(all);
  await expect(second.getByRole("list", { name: "Attached files" })).toContainText("draft.txt");
  await say(second, "typo");
  await expect.poll(() => posted(server, bob, channel)).toEqual([...all, "typo + draft.txt"]);
  await expect(page.locator(".uploads")).toHaveCount(0);
  await expect.poll(() => storedFileCount(page)).toBe(0);
  await expect(message(page, "first").locator("pre")).toHaveText("first.txt");
});

test("a message whose response was lost is posted once, or deleted if it was cancelled", async ({
  server,
  visit,
  link,
}) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, through: link.url });
  await expect(composer(page)).toBeFocused();
  await attach(page, "kept.txt");
  await expect(page.getByRole("button", { name: "Remove kept.txt" })).toBeVisible();
  link.loseResponses();
  await say(page, "kept");
  await expect.poll(() => posted(server, bob, channel)).toEqual(["kept + kept.txt"]);
  await say(page, "regretted");
  await expect.poll(() => posted(server, bob, channel)).toHaveLength(2);
  link.cut();
  await button(message(page, "regretted"), "Cancel sending").click();
  link.restore();
  await wake(page);
  await expect(message(page, "kept")).toHaveClass(/plain/);
  await expect.poll(() => posted(server, bob, channel)).toEqual(["kept + kept.txt"]);
});

test("the switcher finds the person, and no late response moves the screen", async ({ server, visit, link }) => {
  const { ada, bob, channel, path } = await team(server);
  const maya = await server.person("mchen", "Maya Chen");
  await server.person("zed", "Zed Quill");
  const group = (await server.api(ada, "conversations.open", { users: `${maya.id},${bob.id}` })).channel.id;
  await server.post(maya, group, "recent");
  const page = await visit(`/client/${group}`, { as: ada, through: link.url });
  await expect(composer(page)).toBeFocused();
  for (const typed of ["maya", "mayq chen"]) {
    await page.goto(path);
    await expect(composer(page)).toBeFocused();
    await page.keyboard.press("Control+k");
    await page.keyboard.type(typed);
    await expect(page.getByRole("option").first()).toContainText("@mchen");
    await page.keyboard.press("Enter");
    await expect(composer(page)).toHaveAccessibleName("Message Maya Chen");
  }

  await page.goto(path);
  await expect(composer(page)).toBeFocused();
  await page.keyboard.press("Control+k");
  await page.keyboard.type("zed");
  await expect(page.getByRole("option").first()).toContainText("Zed Quill");
  link.holdResponses();
  await page.keyboard.press("Enter");
  await page.keyboard.press("Escape");
  await page.keyboard.type("the first half ");
  link.releaseResponses();
  await expect(page.getByRole("navigation").getByRole("link", { name: "Zed Quill" })).toBeVisible();
  await page.keyboard.type("and the second\n");
  await expect.poll(() => server.texts(bob, channel)).toEqual(["the first half and the second"]);

  await server.person("xia", "Xia");
  await page.keyboard.press("Control+k");
  await page.keyboard.type("xia");
  await expect(page.getByRole("option").first()).toContainText("@xia");
  link.holdResponses();
  await page.keyboard.type("\ntyped ");
  link.releaseResponses();
  await expect(composer(page)).toHaveAccessibleName("Message Xia");
  await page.keyboard.type("ahead");
  await expect(composer(page)).toHaveText("typed ahead");

  // Neither a file nor a style turns a command into a message.
  const other = await server.person("yan", "Yan");
  await page.goto(path);
  await attach(page, "private.txt");
  await composer(page).press("Control+b");
  await page.keyboard.type("/msg @yan ");
  await page.keyboard.type("hello\n");
  await expect(page.getByRole("alert")).toContainText("A command cannot have files");
  await button(page, /^(Remove|Cancel) private.txt/).click();
  link.cut();
  await untilOffline(page);
  await composer(page).press("Enter");
  await expect(page.getByRole("alert")).toContainText("You are offline");
  link.restore();
  await wake(page);
  await expect(page.getByText("Reconnecting…")).toBeHidden();
  await page.keyboard.press("Enter");
  await expect(composer(page)).toHaveAccessibleName("Message Yan");
  const direct = (await server.api(other, "conversations.open", { users: ada.id })).channel.id;
  await expect.poll(() => server.texts(other, direct)).toEqual(["hello"]);
});
