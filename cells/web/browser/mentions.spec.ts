import type { Page } from "@playwright/test";
import type { Server } from "../testing/server";
import { inspect, inspectWithPhone } from "./accessibility";
import { act, anyComposer, button, composer, expect, message, team, test } from "./fixtures";

const CLIPBOARD = { permissions: ["clipboard-read", "clipboard-write"] };
const question = (page: Page) => page.getByRole("dialog", { name: "Notify everyone?" });

async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate((text) => navigator.clipboard.writeText(text), text);
  await page.keyboard.press("Control+v");
}

/** Creates a channel in which Ada has six others, which is one more than a broadcast reaches without a question. */
async function crowd(server: Server) {
  const made = await team(server);
  const more = await Promise.all([1, 2, 3, 4, 5].map((n) => server.admin("user", "create", `${made.name}-${n}`)));
  await server.api(made.ada, "conversations.invite", { channel: made.channel, users: more.join() });
  return { ...made, more };
}

test("the box shows each mention that it will send, however the text got there", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const page = await visit(path, { as: ada, ...CLIPBOARD });
  const [shown, note] = [page.locator(".message-input .mention"), page.locator(".mention-note")];
  await expect(composer(page)).toBeFocused();
  await paste(page, `<!channel> <@${bob.id}> a@here.example \`@everyone\` https://a.example/@here @nobody`);
  await expect(composer(page)).toContainText("@nobody");
  await expect(shown.or(note)).toHaveCount(0);
  await page.keyboard.press("Enter");
  await paste(page, `log: @Channel, @${bob.name}. #${name}`);
  const names = ["@Channel", `@${bob.name}`, `#${name}`];
  await expect(shown).toHaveText(names);
  await expect(note).toHaveText(`@channel notifies up to 1 person in #${name}.`);
  await inspect(page, "mentions");
  await page.reload();
  await expect(shown).toHaveText(names);
  await button(page, "Write in markup").click();
  await expect(note.locator(".mention")).toHaveText(["@channel", "@Bob"]);
  await inspect(page, "mentions-plain");
  await anyComposer(page).press("Enter");
  await expect
    .poll(() => server.texts(bob, channel))
    .toEqual([
      `&lt;!channel&gt; &lt;@${bob.id}&gt; a@here.example \`@everyone\` <https://a.example/@here> @nobody`,
      `log: <!channel>, <@${bob.id}>. <#${channel}|${name}>`,
    ]);

  await button(page, "Write in markup").click();
  const { x, y } = (await composer(page).boundingBox()) ?? { x: 0, y: 0 };
  const cdp = await page.context().newCDPSession(page);
  const data = { items: [{ mimeType: "text/plain", data: "dropped @here" }], dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const)
    await cdp.send("Input.dispatchDragEvent", { type, x: x + 30, y: y + 20, data });
  await expect(shown).toHaveText(["@here"]);
  // The page has to ask the server about a channel that Ada is not in.
  await server.channel(`${name}-other`, bob);
  await composer(page).fill(`#${name}-other!`);
  await expect(shown).toHaveText([`#${name}-other`]);
  await composer(page).fill("");
  await page.keyboard.type("@channel ");
  await expect(note).toBeVisible();
  for (const key of ["Control+a", "Control+Shift+C"]) await page.keyboard.press(key);
  await expect(note).toHaveCount(0);
  await page.keyboard.press("Enter");
  await expect.poll(async () => (await server.texts(bob, channel)).at(-1)?.trim()).toBe("`@channel`");
  await server.post(ada, channel, "literal @everyone");
  await act(page, "literal", "More actions", "Edit message");
  await expect(shown).toHaveText(["@everyone"]);
  await expect(note).toHaveText("@everyone notifies nobody in an edit.");
});

test("each way to notify more than five people asks first", async ({ server, visit }) => {
  const { ada, bob, name, channel, path, more } = await crowd(server);
  await server.post(bob, channel, "Hello");
  const page = await visit(path, { as: ada, ...CLIPBOARD });
  const { keyboard } = page;
  const agree = () => button(question(page), "Notify them").click();
  /** Declines the question that `send` raises, and then agrees. A message that went out twice fails the test's end. */
  const asks = async (send: () => Promise<void>) => {
    await send();
    await expect(question(page)).toContainText(`notifies up to 6 people in #${name}.`);
    await keyboard.press("Enter");
    await expect(question(page)).toHaveCount(0);
    await send();
    await agree();
  };
  const enter = () => keyboard.press("Enter");
  await expect(composer(page)).toBeFocused();
  await paste(page, "pasted @channel,");
  await enter();
  await expect(question(page)).toBeVisible();
  await inspect(page, "broadcast");
  await keyboard.press("Escape");
  await keyboard.type(" too");
  await asks(enter);
  await expect(composer(page)).toHaveText("");
  await paste(page, "/me calls @everyone!");
  await asks(enter);
  await expect(composer(page)).toHaveText("");
  await paste(page, `/remind #${name} to tell @here in 2h`);
  await asks(enter);
  await expect(composer(page)).toHaveText("");
  await page
    .locator("input[type=file]")
    .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("a") });
  await paste(page, "file @here!");
  await asks(enter);
  await expect(composer(page)).toHaveText("");

  // The file and the forward's quote load late, and would move the message from under the pointer.
  const hello = message(page, "Hello").first();
  const actByKeyboard = async (action: string) => {
    await hello.focus();
    await button(hello, action).press("Enter");
  };
  await actByKeyboard("Forward message");
  await keyboard.type(name);
  await enter();
  await keyboard.type("see @here");
  await inspect(page, "forward-mentions");
  await asks(() => button(page, "Forward").click());
  await expect(page.getByRole("dialog")).toHaveCount(0);

  await composer(page).fill("later @here!");
  await asks(async () => {
    await button(page, "Schedule for later").click();
    await page.getByRole("menuitem", { name: "Tomorrow" }).click();
  });
  await page.getByRole("link", { name: "1 scheduled message" }).click();
  await button(page, "Edit").click();
  await paste(page, " @channel!");
  await asks(enter);
  await button(page, "Send now").click();
  await expect(page.getByText("No scheduled messages")).toBeVisible();

  await page.goBack();
  await expect(message(page, "later")).toBeVisible();
  await actByKeyboard("Reply in thread");
  const thread = page.getByRole("complementary", { name: "Thread" });
  await thread.getByRole("textbox").fill("quiet @channel!");
  await expect(thread.locator(".mention-note")).toContainText("notifies nobody");
  await enter();
  await thread.getByLabel("Also send to channel").check();
  await thread.getByRole("textbox").fill("loud @channel!");
  await asks(enter);
  await expect(message(page, "loud")).toHaveClass(/plain/);

  await server.api(ada, "conversations.kick", { channel, user: more[0] });
  await composer(page).fill("few @channel!");
  await expect(page.locator(".mention-note")).toContainText("up to 5 people");
  await enter();
  const broadcasts = async () =>
    (await server.api(bob, "conversations.history", { channel })).messages
      .flatMap(({ text }: { text: string }) => text.match(/^.*<!.*/) ?? [])
      .reverse();
  await expect
    .poll(broadcasts)
    .toEqual([
      "pasted <!channel>, too",
      "calls <!everyone>!",
      expect.stringContaining("reminder"),
      "file <!here>!",
      "see <!here>",
      "later <!here>! <!channel>!",
      "loud <!channel>!",
      "few <!channel>!",
    ]);
});

test("a full name mentions its person, and members are suggested first", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const [abel, young] = await Promise.all([server.person("sam", "Sam Abel"), server.person("syoung", "Sam Young")]);
  await server.api(ada, "conversations.invite", { channel, users: young.id });
  const page = await visit(path, { as: ada });
  const sends = async (typed: string, text: string) => {
    await page.keyboard.type(`${typed}\n`);
    await expect.poll(async () => (await server.texts(bob, channel)).at(-1)).toBe(text);
  };
  await expect(composer(page)).toBeFocused();
  for (const isRich of [true, false]) {
    await page.keyboard.type("@Sam ");
    await expect(page.getByRole("option")).toContainText(["@syoung", "@sam"]);
    if (isRich) await inspectWithPhone(page, "full-names");
    await sends("Young please approve", `<@${young.id}> please approve`);
    await sends("@sam you too", `<@${abel.id}> you too`);
    await page.keyboard.type("確認は＠Sam A");
    await expect(page.getByRole("option")).toHaveText([/Sam Abel/]);
    await sends("\n", `確認は<@${abel.id}>`);
    await button(page, "Write in markup").click();
    await anyComposer(page).click();
  }
});
