import type { Page } from "@playwright/test";
import type { Person, Server } from "../testing/server";
import { inspect } from "./accessibility";
import { act, anyComposer, button, composer, expect, message, say, team, test } from "./fixtures";

const PHONE = { viewport: { width: 390, height: 760 }, hasTouch: true, isMobile: true };

/** Types text, and presses the keys in braces. */
async function type(page: Page, keys: string): Promise<void> {
  for (const [index, part] of keys.split(/\{(.+?)\}/).entries())
    await page.keyboard[index % 2 ? "press" : "type"](part);
}

const newest = async (server: Server, reader: Person, channel: string) =>
  (await server.api(reader, "conversations.history", { channel, limit: 1 })).messages[0];
const text = (text: string, style?: object) => ({ type: "text", text, style });
const section = (...elements: object[]) => ({ type: "rich_text_section", elements });
const paste = (page: Page, data: Record<string, string>) =>
  composer(page).evaluate((box, data) => {
    const clipboardData = new DataTransfer();
    for (const [type, value] of Object.entries(data)) clipboardData.setData(type, value);
    box.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
  }, data);

test("typing, the toolbar and pasting produce rich text", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada });
  const sent = () => newest(server, bob, channel);
  await expect(composer(page)).toBeFocused();
  await type(page, `*_Hi_* @${bob.name}{Tab}:) \`_a_\`{Shift+Enter}- b{Shift+Enter}{Tab}{Control+Shift+7}{Control+i}c`);
  await type(
    page,
    "{Shift+Enter}{Shift+Enter}{Shift+Enter}> שלום{Shift+Enter}{Shift+Enter}```rust{Enter}a<b{Enter}*c*",
  );
  await inspect(page, "composer");
  await type(page, "```{Enter}");
  await expect(message(page, "Hi")).toHaveClass(/plain/);
  const first = await sent();
  expect(first.text).toBe(
    `*_Hi_* <@${bob.id}> :slightly_smiling_face: \`_a_\`\n• b\n    1. _c_\n&gt; שלום\n\`\`\`\na&lt;b\n*c*\n\`\`\``,
  );
  const smile = expect.objectContaining({ type: "emoji", name: "slightly_smiling_face" });
  const mention = { type: "user", user_id: bob.id };
  const parts = [
    section(
      text("Hi", { bold: true, italic: true }),
      text(" "),
      mention,
      text(" "),
      smile,
      text(" "),
      text("_a_", { code: true }),
      text("\n"),
    ),
    { type: "rich_text_list", style: "bullet", indent: 0, elements: [section(text("b"))] },
    {
      type: "rich_text_list",
      style: "ordered",
      indent: 1,
      offset: 0,
      elements: [section(text("c", { italic: true }))],
    },
    { type: "rich_text_quote", elements: [text("שלום")] },
    { type: "rich_text_preformatted", language: "rust", elements: [text("a<b\n*c*")] },
  ];
  expect(first.blocks[0].elements).toEqual(parts);

  await type(page, "{Control+z}{ArrowUp}{ArrowDown}docs{Shift+Home}{Control+Shift+U}");
  await page.getByLabel("Address").fill("javascript:alert(1)");
  await type(page, "{Enter}");
  await expect(page.getByRole("alert")).toContainText("web or email address");
  await page.getByLabel("Address").fill("a.example");
  await type(page, "{Enter}{Enter}");
  await expect(message(page, "Hi")).toContainText("(edited)");
  expect((await sent()).blocks[0].elements).toEqual([
    ...parts,
    section({ type: "link", url: "https://a.example/", text: "docs" }),
  ]);

  await paste(page, {
    "text/html": `<style>p{color:red}</style><b style="font-weight:normal"><p><span style="font-weight:700">Plan</span>
      <a href="javascript:alert(1)">now</a><img src="/none" onerror="alert(1)"><script>alert(1)</script></p><ul><li>x</li></ul></b>`,
  });
  await page
    .locator("input[type=file]")
    .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("a") });
  await type(page, "{Enter}");
  await expect
    .poll(sent)
    .toMatchObject({ text: "*Plan* now\n• x", blocks: [{ type: "rich_text" }], files: [{ name: "a.txt" }] });
  await expect(composer(page)).toHaveText("");
  await paste(page, { "text/plain": "rm *a*\n\n  b" });
  await type(page, "{Control+a}");
  for (const name of ["Quote", "Quote", "Bulleted list", "Bulleted list", "Code block"])
    await button(page, name).click();
  await page.getByLabel("Language of the code").selectOption("bash");
  await button(page, "Send").click();
  await expect
    .poll(async () => (await sent()).blocks[0].elements)
    .toEqual([{ type: "rich_text_preformatted", language: "bash", elements: [text("rm *a*\n\n  b")] }]);
});

test("an input method works before, while and after the editor loads, and if it never does", async ({
  server,
  visit,
}) => {
  const { ada, channel, path } = await team(server);
  const page = await visit("/client/drafts", { as: ada });
  const held = new Promise<() => Promise<void>>((resolve) =>
    page.route("**/RichInput-*", (route) => resolve(() => route.continue()), { times: 1 }),
  );
  await page.goto(path);
  const release = await held;
  await expect(anyComposer(page)).toBeFocused();
  const cdp = await page.context().newCDPSession(page);
  const compose = (text: string) =>
    cdp.send("Input.imeSetComposition", { text, selectionStart: text.length, selectionEnd: text.length });
  const commit = async (text: string) => {
    await cdp.send("Input.dispatchKeyEvent", { type: "rawKeyDown", key: "Enter", windowsVirtualKeyCode: 229 });
    await cdp.send("Input.insertText", { text });
  };
  await type(page, "a ");
  await compose("に");
  const [script] = await Promise.all([page.waitForResponse("**/RichInput-*"), release()]);
  await page.evaluate(`import("${script.url()}").then(() => {})`);
  await compose("にほん");
  await commit("日本");
  await type(page, "{Enter}");
  await expect(composer(page)).toBeFocused();
  for (const step of ["ㅎ", "하", "한"]) await compose(step);
  await commit("한");
  await type(page, " {Control+b}");
  for (const step of ["ご", "語"]) await compose(step);
  await commit("語");
  await type(page, "{Enter}");
  await page.route("**/RichInput-*", (route) => route.abort());
  await page.reload();
  await anyComposer(page).fill("_plain_");
  await type(page, "{Enter}");
  await expect.poll(() => server.texts(ada, channel)).toEqual(["a 日本", "한 *語*", "_plain_"]);
});

test("drafts, the markup switch and scheduled messages follow the user", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  const [laptop, phone] = await Promise.all([visit(path, { as: ada }), visit(path, { as: ada, ...PHONE })]);
  await expect(composer(phone)).toBeVisible();
  const leaveLaptop = () => laptop.evaluate(() => dispatchEvent(new Event("blur")));
  await composer(laptop).fill("*Agenda*");
  await leaveLaptop();
  await expect(composer(phone).locator("strong")).toHaveText("Agenda");
  await laptop.context().setOffline(true);
  await type(laptop, "{Shift+Enter}Budget");
  await leaveLaptop();
  await button(phone, "Send").tap();
  await expect(message(phone, "Agenda")).toHaveClass(/plain/);
  await laptop.context().setOffline(false);
  for (const page of [laptop, phone]) await expect(composer(page)).toHaveText("Budget");
  await button(phone, "Show formatting").tap();
  await inspect(phone, "composer-phone");
  await button(phone, "Write in markup").tap();
  await expect(laptop.locator(".composer textarea")).toHaveValue("*Budget*");
  await button(laptop, "Write in markup").click();
  await expect(composer(laptop)).toBeFocused();

  await button(laptop, "Schedule for later").click();
  await laptop.getByRole("menuitem", { name: "Tomorrow" }).click();
  await expect(composer(phone)).toHaveText("");
  await phone.getByRole("link", { name: "1 scheduled message" }).tap();
  await button(phone, "Reschedule").tap();
  await phone.getByLabel("Date and time").fill("2001-01-01T09:00");
  await button(phone, "Schedule").tap();
  await expect(phone.getByRole("alert")).toContainText("in the future");
  const day = new Date(Date.now() + 5 * 86_400_000).toISOString().slice(0, 10);
  await phone.getByLabel("Date and time").fill(`${day}T10:47`);
  await button(phone, "Schedule").tap();
  await expect(phone.locator(".unsent li")).toContainText("10:47");
  await inspect(phone, "scheduled-phone");
  await button(phone, "Cancel and keep as a draft").tap();
  await expect(composer(laptop)).toHaveText("Budget");

  await act(laptop, "Agenda", "Reply in thread");
  const thread = laptop.getByRole("complementary", { name: "Thread" });
  await thread.getByRole("textbox").fill("_Later_");
  await button(thread, "Schedule for later").click();
  await laptop.getByRole("menuitem", { name: "Tomorrow" }).click();
  await button(phone, "Edit").tap();
  await type(phone, " on");
  await button(phone, "Save").tap();
  await button(phone, "Send now").tap();
  await expect(thread.locator("article em")).toHaveText("Later on");
  await expect(phone.getByText("No scheduled messages")).toBeVisible();
  await laptop.getByRole("link", { name: "Drafts and scheduled" }).click();
  await inspect(laptop, "drafts");
  await button(laptop, "Delete draft").click();
  await button(laptop, "Delete").click();
  await expect(button(phone, "Drafts (0)")).toBeVisible();
  expect(await server.texts(ada, channel)).toEqual(["*Agenda*"]);
});

test("built-in commands, groups and people who are not members", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const [cy, di] = await Promise.all([server.person(`cy-${name}`, "Cy"), server.person(`di-${name}`, "Di")]);
  const { id } = (await server.api(ada, "usergroups.create", { name: "Writers", handle: "writers" })).usergroup;
  await server.api(ada, "usergroups.users.update", { usergroup: id, users: `${bob.id},${cy.id}` });
  const page = await visit(path, { as: ada });
  await composer(page).fill("@writ");
  await page.getByRole("option", { name: "Writers" }).click();
  await type(page, "{Enter}");
  await expect(page.getByText("Cy is not in this conversation")).toBeVisible();
  await expect.poll(() => server.texts(bob, channel)).toEqual([`<!subteam^${id}|@writers>`]);
  await act(page, "writers", "Reply in thread");
  await inspect(page, "composer-hint");
  await button(page, "Add them").click();
  await expect(message(page, "Cy has joined")).toBeVisible();

  for (const typed of ["/remind me some day", "/dnd soon", "/invite @nobody", "/topic", "/leave now"]) {
    await say(page, typed);
    await expect(page.getByRole("alert")).toBeVisible();
    await expect(composer(page)).toHaveText(typed);
  }
  await say(page, "/remind me to stretch every weekday except Friday");
  await expect(page.getByText("repeats every Monday, Tuesday, Wednesday, and Thursday, starting")).toBeVisible();
  await expect(composer(page)).toHaveText("");
  for (const typed of [
    "/status :pizza: Lunch",
    "/dnd 1 hour",
    `/invite @${di.name} `,
    "/topic Q&A",
    "/mute",
    "/me waves",
  ]) {
    await say(page, typed);
    await expect(composer(page)).toHaveText("");
  }
  await expect.poll(() => newest(server, bob, channel)).toMatchObject({ subtype: "me_message", text: "waves" });
  await say(page, "/leave");
  await expect(page).toHaveURL(/browse/);
  const outcomes = {
    "reminders.list": { reminders: [{ text: "stretch" }] },
    "users.profile.get": { profile: { status_emoji: ":pizza:", status_text: "Lunch" } },
    "dnd.info": { snooze_enabled: true },
    "users.prefs.get": { prefs: { muted_channels: channel } },
    "conversations.info": { channel: { topic: { value: "Q&amp;A" } } },
    "conversations.members": { members: [bob.id, cy.id, di.id].sort() },
  };
  for (const [method, outcome] of Object.entries(outcomes))
    expect(await server.api(ada, method, { channel })).toMatchObject(outcome);
});
