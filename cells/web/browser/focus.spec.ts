import type { Page } from "@playwright/test";
import { startApp } from "../testing/app";
import { act, button, composer, expect, message, team, test } from "./fixtures";

const plain = (text: string) => ({ type: "plain_text", text });

async function dismiss(page: Page, how: () => Promise<void>): Promise<void> {
  await expect(page.getByRole("dialog")).toBeVisible();
  // The page must be drawn once while the dialog is open.
  await page.evaluate(() => new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn))));
  await how();
  await expect(page.getByRole("dialog")).toHaveCount(0);
}

test("the message box takes keys after each kind of dialog", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const app = await startApp(server, "focus");
  try {
    await server.post(bob, channel, "Hello");
    const page = await visit(path, { as: ada });
    const { keyboard } = page;
    const press = (key: string) => () => keyboard.press(key);
    const clickOutside = () => page.mouse.click(2, 400);
    let text = "";
    const takesKeys = async () => {
      await keyboard.type("ab");
      await keyboard.press("Backspace");
      text += "a";
      await expect(composer(page)).toHaveText(text);
    };
    await expect(composer(page)).toBeFocused();
    for (const key of ["Control+k", "Control+k", "Control+/", "Control+Shift+U"]) {
      await keyboard.press(key);
      await dismiss(page, press("Escape"));
      await takesKeys();
    }
    await keyboard.press("Control+k");
    await keyboard.type("room");
    await dismiss(page, clickOutside);
    await takesKeys();
    await button(page, "Schedule for later").click();
    await dismiss(page, press("Escape"));
    await takesKeys();

    for (const open of [
      () => button(page, "Insert emoji").click(),
      () => act(page, "Hello", "More actions"),
      () => button(message(page, "Hello"), "Bob").first().click(),
    ]) {
      await open();
      await dismiss(page, press("Escape"));
      await composer(page).click();
      await takesKeys();
    }

    await keyboard.press("Control+a");
    await keyboard.type("/focus now");
    await keyboard.press("Enter");
    const { trigger_id } = await app.next();
    const blocks = [{ type: "input", label: plain("Why"), element: { type: "plain_text_input", focus_on_load: true } }];
    const view = { type: "modal", title: plain("Deploy"), submit: plain("Go"), blocks };
    await server.api(app, "views.open", { trigger_id, view });
    await dismiss(page, press("Escape"));
    text = "";
    await takesKeys();
  } finally {
    app.close();
  }
});

test("each kind of text field gets its caret back", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  const interrupt = async () => {
    await page.keyboard.type("ac");
    await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("Control+k");
    await dismiss(page, () => page.keyboard.press("Escape"));
    await page.keyboard.type("b");
  };
  await expect(composer(page)).toBeFocused();
  await interrupt();
  await page.keyboard.press("Enter");
  await expect(message(page, "abc")).toHaveClass(/plain/);
  await page.keyboard.press("ArrowUp");
  const edit = page.getByRole("textbox", { name: "Edit message" });
  await expect(edit).toBeFocused();
  await interrupt();
  await expect(edit).toHaveText("abcabc");
  await page.keyboard.press("Escape");
  await button(page, "Write in markup").click();
  await page.locator(".composer textarea").click();
  await interrupt();
  await expect(page.locator(".composer textarea")).toHaveValue("abc");
  await page.goto("/client/search");
  const search = page.locator("main input").first();
  await search.click();
  await interrupt();
  await expect(search).toHaveValue("abc");
});

test("text after a click goes to the message box, and is never a shortcut", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const texts = ["quince harvest"];
  await server.post(ada, channel, "quince harvest");
  const page = await visit(path, { as: ada });
  const { keyboard } = page;
  const reply = page.getByRole("textbox", { name: "Reply" });
  const sends = async (typed: string, text = typed) => {
    await keyboard.type(`${typed}\n`);
    texts.push(text);
    await expect.poll(() => server.texts(bob, channel)).toEqual(texts);
  };
  for (const close of [() => button(page, "Close thread").click(), () => reply.press("Escape")]) {
    await act(page, "quince", "Reply in thread");
    await close();
    await expect(composer(page)).toBeFocused();
    await sends("everyone is here");
  }
  await act(page, "quince", "Add reaction");
  await button(page, "tada").click();
  await sends("thanks");
  await keyboard.type("half");
  await act(page, "quince", "React with +1");
  await keyboard.type(" done");
  await message(page, "quince").locator(".message-text").click();
  await sends(", at last", "half done, at last");
  await act(page, "quince", "More actions");
  for (const key of ["ArrowDown", "Escape", "Backspace"]) await keyboard.press(key);
  await sends("ready");
  await act(page, "quince", "Reply in thread");
  await page.getByLabel("Also send to channel").check();
  await keyboard.type("to all");
  await expect(reply).toHaveText("to all");
});

test("Escape during a composition closes nothing", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  await server.post(ada, channel, "Hello");
  const page = await visit(path, { as: ada });
  const cdp = await page.context().newCDPSession(page);
  await expect(composer(page)).toBeFocused();
  for (const [label, open] of [
    ["Reply", () => act(page, "Hello", "Reply in thread")],
    ["Edit message", () => act(page, "Hello", "More actions", "Edit message")],
    ["Search emoji", () => act(page, "Hello", "Add reaction")],
  ] as const) {
    const field = page.getByLabel(label, { exact: true });
    await open();
    await expect(field).toBeFocused();
    await cdp.send("Input.imeSetComposition", { text: "か", selectionStart: 1, selectionEnd: 1 });
    await page.keyboard.press("Escape");
    await cdp.send("Input.imeSetComposition", { text: "", selectionStart: 0, selectionEnd: 0 });
    // Safari reports the key after the composition has ended.
    await cdp.send("Input.dispatchKeyEvent", { type: "rawKeyDown", key: "Escape", windowsVirtualKeyCode: 229 });
    await expect(field).toBeFocused();
    await page.keyboard.press("Escape");
    await expect(field).toHaveCount(0);
  }
});

test("in a narrow window, keys reach a message's actions while the pointer rests on another", async ({
  server,
  visit,
}) => {
  const { ada, bob, channel, path } = await team(server);
  await server.post(bob, channel, "Earlier");
  await server.post(ada, channel, "Later");
  const page = await visit(path, { as: ada, viewport: { width: 390, height: 700 } });
  await composer(page).focus();
  await page.locator("article.system").first().hover();
  await page.keyboard.press("Shift+F6");
  await page.keyboard.press("End");
  await expect(message(page, "Later")).toBeFocused();
  await page.keyboard.press("ArrowLeft");
  await expect(button(message(page, "Later"), "More actions")).toBeFocused();
});
