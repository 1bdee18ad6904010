// What a person has selected, typed, attached, cancelled or filled in is not dropped unnoticed.

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { startApp } from "../testing/app";
import { inspectWithPhone } from "./accessibility";
import { dialog, openPage, setRole } from "./administration";
import { button, composer, expect, message, say, team, test } from "./fixtures";

const untilOffline = (page: Page) => expect(page.getByText("Reconnecting…")).toBeVisible();

test("a selection over several screens is copied whole, with its authors apart", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  for (let line = 1; line <= 120; line++) await server.post(line % 4 ? ada : bob, channel, `line ${line}`);
  const page = await visit(path, { as: ada, permissions: ["clipboard-read", "clipboard-write"] });
  await expect(composer(page)).toBeFocused();

  const last = await message(page, "line 120").locator(".message-text").boundingBox();
  await page.mouse.move((last?.x ?? 0) + 200, (last?.y ?? 0) + 10);
  await page.mouse.down();
  await page.mouse.move((last?.x ?? 0) + 20, (last?.y ?? 0) + 10, { steps: 3 });
  // This passes the end of the first page of history.
  await expect(async () => {
    await page.mouse.wheel(0, -300);
    await expect(message(page, "line 50")).toBeInViewport({ timeout: 500 });
  }).toPass({ intervals: [50] });
  await page.mouse.move((last?.x ?? 0) + 2, 300, { steps: 3 });
  await page.mouse.up();
  await page.keyboard.press("Control+c");

  const lines = (await page.evaluate(() => navigator.clipboard.readText())).split("\n");
  const numbers = lines.flatMap((line) => line.match(/^line (\d+)$/)?.[1] ?? []).map(Number);
  expect(numbers.length).toBeGreaterThan(50);
  expect(numbers).toEqual(numbers.map((_, index) => 121 - numbers.length + index));
  expect(lines.slice(1).filter((line) => !/^(line \d+|(Ada|Bob) \(\d+:\d\d.[AP]M\))$/.test(line))).toEqual([]);

  await composer(page).press("Control+v");
  await expect(composer(page).locator("p")).toHaveText(lines);
});

test("copied messages keep the markers of their lists and quotes", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  const texts = ["first", "3. three\n4. four", "• outer\n    • inner", "> quoted\n> twice\nplain", "last"];
  for (const text of texts) await server.post(ada, channel, text);
  const page = await visit(path, { as: ada, permissions: ["clipboard-read", "clipboard-write"] });
  await expect(composer(page)).toBeFocused();
  await message(page, "first")
    .locator(".prose")
    .click({ position: { x: 0, y: 8 } });
  await message(page, "last")
    .locator(".prose")
    .click({ modifiers: ["Shift"], position: { x: 200, y: 8 } });
  await page.keyboard.press("Control+c");
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(texts.join("\n"));
});

test("a reply with a file also goes to the channel, even after an edit", async ({ server, visit, link }) => {
  const { ada, bob, channel, path } = await team(server);
  const ts = await server.post(bob, channel, "which one?");
  const page = await visit(`${path}/thread/${ts.replace(".", "")}`, { as: ada, through: link.url });
  await page.getByLabel("Also send to channel").check();
  await page.reload();
  await expect(page.getByLabel("Also send to channel")).toBeChecked();
  link.cut();
  const file = { name: "this.txt", mimeType: "text/plain", buffer: Buffer.from("green") };
  await page.locator(".thread input[type=file]").setInputFiles(file);
  await page.getByRole("textbox", { name: "Reply" }).press("Enter");
  await button(page, "Edit before sending").click();
  await page.keyboard.press("Enter");
  link.restore();
  await expect(message(page, "this.txt")).toHaveClass(/plain/);
});

test("keys that are typed during a slow command are kept, and a failed command is too", async ({
  server,
  visit,
  link,
}) => {
  const { ada, bob, channel, path } = await team(server);
  const app = await startApp(server, "printer");
  try {
    await server.api(ada, "conversations.invite", { channel, users: app.id });
    const page = await visit(path, { as: ada, through: link.url });
    await say(page, "/printer status");
    await page.keyboard.type("do not use the printer\nuntil ");
    await app.next({ text: "Jammed" });
    await page.keyboard.type("Monday\n");
    await expect.poll(() => server.texts(bob, channel)).toEqual(["do not use the printer", "until Monday"]);

    link.holdResponses();
    await say(page, "/unknown secret");
    await page.keyboard.type("in ");
    link.releaseResponses();
    await expect(page.getByRole("alert")).toContainText("/unknown secretNo app has this command");
    await inspectWithPhone(page, "returned-command");
    await page.keyboard.type("public\n");
    await expect.poll(async () => (await server.texts(bob, channel)).slice(2)).toEqual(["in public"]);

    await page.reload();
    await composer(page).fill("newer");
    await button(page.getByRole("alert"), "Edit").click();
    await expect(composer(page)).toHaveText("/unknown secret");
    await expect(page.getByRole("alert")).toContainText("newer");
  } finally {
    app.close();
  }
});

test("keys that are typed while a first direct conversation opens reach its box", async ({ server, visit }) => {
  const { ada, bob, path } = await team(server);
  const page = await visit(path, { as: ada });
  await expect(composer(page)).toBeFocused();
  let release = () => {};
  const isTyped = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route("**/api/conversations.info", (route) => isTyped.then(() => route.continue()));

  await page.keyboard.press("Control+k");
  await page.keyboard.type(`@${bob.name}`);
  await expect(page.getByRole("option").first()).toContainText(bob.name);
  const requested = page.waitForRequest("**/api/conversations.info");
  await page.keyboard.press("Enter");
  await requested;
  await page.keyboard.type("hello");
  release();
  await expect(page.getByRole("textbox", { name: "Message Bob" })).toHaveText("hello");
});

test("an empty file is refused at once, also offline", async ({ server, visit, link }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada, through: link.url });
  await expect(composer(page)).toBeFocused();
  link.cut();
  await untilOffline(page);

  const file = { name: "empty.txt", mimeType: "text/plain", buffer: Buffer.from("") };
  await page.locator(".composer input[type=file]").setInputFiles(file);
  await expect(page.getByText("The file is empty.")).toBeVisible();
});

test("a cancelled post whose answer was lost is deleted by the next page", async ({ server, visit, link }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, through: link.url });
  await say(page, "same");
  await expect(message(page, "same")).toHaveClass(/plain/);
  link.loseResponses();
  await say(page, "same");
  await expect.poll(() => server.texts(bob, channel)).toEqual(["same", "same"]);
  link.cut();
  await button(page, "Cancel sending").click();
  await page.goto("about:blank");

  // The search must go back through more than one page of the log.
  const parent = await server.post(bob, channel, "later");
  for (let reply = 0; reply < 210; reply++)
    await server.post(reply % 2 ? ada : bob, channel, "more", { thread_ts: parent });
  link.restore();
  await page.goto("/client/search");
  await expect.poll(() => server.texts(bob, channel)).toEqual(["same", "later"]);
});

test("an attached file outlasts its original, and a folder is refused", async ({ server, visit, link }, info) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada, through: link.url });
  await expect(composer(page)).toBeFocused();
  const folder = info.outputPath("folder");
  mkdirSync(folder, { recursive: true });
  const originals = ["saved.txt", "deleted.txt"].map((name) => `${folder}/${name}`);
  for (const original of originals) writeFileSync(original, "as attached");

  link.cut();
  await untilOffline(page);
  await page.locator(".composer input[type=file]").setInputFiles(originals);
  await say(page, "two files");
  await expect(message(page, "two files")).toContainText("Waiting for a connection");
  writeFileSync(`${folder}/saved.txt`, "changed afterwards");
  rmSync(`${folder}/deleted.txt`);
  link.restore();
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await expect(message(page, "two files").locator("pre")).toHaveText(["as attached", "as attached"]);

  const devtools = await page.context().newCDPSession(page);
  const data = { items: [], files: [folder, `${folder}/saved.txt`], dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const)
    await devtools.send("Input.dispatchDragEvent", { type, x: 700, y: 300, data });
  await expect(page.getByText("A folder cannot be attached")).toBeVisible();
  await expect(page.getByRole("list", { name: "Attached files" }).locator("li")).toHaveText([/saved.txt/]);
});

test("the administration asks before it discards a change, and shows a form's error", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  await setRole(server, ada, "owner");
  const page = await visit(path, { as: ada });
  await openPage(page, "Administration");
  await openPage(page, "Permissions");
  const permission = page.getByLabel("Edit custom emoji");
  const before = await permission.inputValue();
  await permission.focus();
  await permission.selectOption({ index: before === "everyone" ? 1 : 0 });

  for (const leave of [() => openPage(page, "People"), () => page.evaluate(() => history.back())]) {
    await leave();
    await expect(dialog(page)).toContainText("Discard your changes?");
    await button(dialog(page), "Keep editing").click();
    await expect(page).toHaveURL(/permissions$/);
    await expect(permission).not.toHaveValue(before);
  }
  expect(await page.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true })))).toBe(false);
  await openPage(page, "Directory");
  await inspectWithPhone(page, "discard-changes");
  await button(dialog(page), "Discard").click();

  await page.setViewportSize({ width: 1280, height: 500 });
  await page.getByLabel("Base DN").fill("dc=example");
  await page.getByLabel(/^Server/).fill("not a URL");
  await page.getByLabel("Base DN").press("Enter");
  await expect(page.getByRole("alert")).toBeInViewport({ ratio: 1 });
});

test("a filled dialog outlasts a press beside it, and Back asks", async ({ server, visit }) => {
  const { ada } = await team(server);
  await setRole(server, ada, "admin");
  const page = await visit("/client/admin/groups", { as: ada });
  await button(page, "Create group").click();
  const name = page.getByLabel("Name", { exact: true });
  await name.fill("Support");
  await page.mouse.click(5, 5);
  await page.evaluate(() => history.back());
  await button(page, "Keep editing").click();
  await expect(name).toHaveValue("Support");
});
