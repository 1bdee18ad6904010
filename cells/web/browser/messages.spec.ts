// Formatted text, forwarding and link previews. The only site with previews is one that the test starts on loopback.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Locator } from "@playwright/test";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { act, button, expect, list, message, picture, say, team, test } from "./fixtures";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

/** Returns the side of its message that each line of a text touches. */
const sides = (text: Locator) =>
  text.evaluate((element) => {
    const range = new Range();
    range.selectNodeContents(element);
    const box = (element.closest(".message-main") as Element).getBoundingClientRect();
    const lines = [...range.getClientRects()].filter(({ width }) => width > 1);
    return lines.map(({ left, right }) => (left - box.left < 2 ? "left" : box.right - right < 2 && "right"));
  });

test("code, lists, groups and right-to-left text, on a phone", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const page = await visit(path, { as: ada, ...PHONE, permissions: ["clipboard-read", "clipboard-write"] });
  const usergroup = (await server.api(bob, "usergroups.create", { name, handle: `${name}-team` })).usergroup.id;
  await server.api(bob, "users.profile.set", { profile: { status_text: "Lunch", status_emoji: ":pizza:" } });
  await server.post(bob, channel, `<!subteam^${usergroup}> the plan :)\n1. Measure\n    - twice\n2. Cut`);
  await expect(message(page, "the plan").locator(".mention")).toHaveText(`@${name}-team`);
  await expect(message(page, "the plan").getByRole("img", { name: "Lunch" })).toBeVisible();
  await expect(message(page, "the plan")).not.toHaveClass(/mentioning/);
  await server.api(bob, "usergroups.users.update", { usergroup, users: ada.id });
  await expect(message(page, "the plan")).toHaveClass(/mentioning/);

  const code = '// Greets\nfn greet() -> u8 {\n    println!("<b>"); 7\n}';
  await server.post(bob, channel, `\`\`\`rust\n${code}\n\`\`\``);
  await expect(page.locator(".hljs-keyword")).toHaveText("fn");
  expect(await list(page).locator("pre").textContent()).toBe(code);
  const ts = await server.post(bob, channel, "Hello");
  await server.api(bob, "chat.update", { channel, ts, text: "Hello\nשלום לכולם\nمرحبا بالجميع" });
  await expect.poll(() => sides(page.getByText("שלום").first())).toEqual(["left", "right", "right"]);
  await server.post(bob, channel, "> ציטוט\n- אחת\n- שתיים");
  await server.api(bob, "chat.meMessage", { channel, text: "waves" });
  await expect(list(page).getByText("waves")).toHaveCSS("font-style", "italic");

  await message(page, "Hello").tap();
  await expect(button(message(page, "Hello"), "More actions")).toBeVisible();
  const covered = () =>
    page.locator(".message-actions").evaluate((bar) => {
      const { top, bottom } = bar.getBoundingClientRect();
      const boxes = [...document.querySelectorAll(".message-main")].map((one) => one.getBoundingClientRect());
      return boxes.filter((box) => box.top < bottom && box.bottom > top).length;
    });
  await expect.poll(covered).toBe(0);
  await inspect(page, "formatted-phone");
  await button(page, "Copy code").tap();
  await expect(page.getByText("Code copied")).toBeVisible();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(code);
});

test("a forwarded message is shown only to its readers, and follows the original", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const secret = (await server.api(ada, "conversations.create", { name: `plans-${name}`, is_private: true })).channel
    .id;
  const thread_ts = await server.post(ada, secret, "Dates");
  await server.post(ada, secret, "An earlier reply", { thread_ts });
  const ts = await server.post(ada, secret, "We launch on Monday", { thread_ts, reply_broadcast: true });
  const [a, b] = await Promise.all([visit(`/client/${secret}`, { as: ada }), visit(path, { as: bob })]);
  await act(a, "We launch", "Forward message");
  await expect(a.getByLabel("Search for a channel or person")).toBeFocused();
  await a.keyboard.type(name);
  await a.keyboard.press("Enter");
  await a.keyboard.type("Have a look");
  await inspect(a, "forward");
  await button(a, "Forward").click();
  const quote = message(b, "Have a look").locator(".quoted-message");
  await expect(quote).toContainText("cannot read");
  expect(JSON.stringify(await server.api(bob, "conversations.history", { channel }))).not.toMatch(/launch|plans/);
  for (const [method, args, shown] of [
    ["conversations.invite", { users: bob.id }, "We launch on Monday"],
    ["chat.update", { ts, text: "We launch on Friday" }, "We launch on Friday"],
    ["conversations.kick", { user: bob.id }, "cannot read"],
    ["conversations.invite", { users: bob.id }, `View in #plans-${name}`],
    ["chat.delete", { ts }, "was deleted"],
  ] as const) {
    await server.api(ada, method, { channel: secret, ...args });
    await expect(quote).toContainText(shown);
  }
});

test("the server fetches a preview once, and its author can remove it", async ({ visit }) => {
  const requests: string[] = [];
  let image: Buffer;
  const site = createServer(({ url, headers }, response) => {
    requests.push(`${headers["user-agent"]} ${url}`);
    if (url?.endsWith(".png")) return response.setHeader("content-type", "image/png").end(image);
    return response.setHeader("content-type", "text/html").end(`<title>Halving our latency</title>
      <meta name=description content="What we measured, what we changed, and why <!channel> and *stars* stay text.">
      <meta property=og:image content=cover.png>`);
  }).listen(0, "127.0.0.1");
  await once(site, "listening");
  const origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  const on = await Server.start(["serve", "--set", "previews.enabled=true", "--set", "previews.private=true"]);
  try {
    const { ada, bob, channel, path } = await team(on);
    const [a, b] = await Promise.all([visit(path, { as: ada, on }), visit(path, { as: bob, on, ...PHONE })]);
    image = (await picture(a, "chart.png")).buffer;
    const message_ts = await on.post(bob, channel, "Is it faster now?");
    const { permalink } = await on.api(bob, "chat.getPermalink", { channel, message_ts });
    await say(a, `Yes: ${origin}/post ${origin}/chart.png ${permalink}`);
    for (const page of [a, b]) {
      await expect(page.locator(".link-preview p")).toContainText("<!channel> and *stars*");
      await expect(page.locator(".link-preview img").first()).toHaveJSProperty("naturalWidth", 480);
      await expect(page.getByRole("img", { name: /^Image from/ })).toBeInViewport();
      await expect(page.locator(".quoted-message")).toContainText("Is it faster now?");
      await inspect(page, page === a ? "previews" : "previews-phone");
    }
    await expect(button(b, "Remove preview")).toHaveCount(0);
    await button(a, "Remove preview").first().click();
    await button(a, "Remove").click();
    await expect(b.locator(".link-preview")).toHaveClass([/image/]);
    await expect(message(b, "Yes:")).not.toContainText("edited");
    await on.admin("settings", "set", "link_previews", "nobody");
    await expect(b.locator(".link-preview")).toHaveCount(0);
    expect(requests.sort()).toEqual(["Waggle /chart.png", "Waggle /cover.png", "Waggle /post"]);
  } finally {
    await on.stop();
    site.close();
  }
});

test("an image that is shared after its upload, and a literal reply that is broadcast", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada });
  const { buffer } = await picture(page, "chart.png");
  const slot = await server.api(bob, "files.getUploadURLExternal", { filename: "chart.png", length: buffer.length });
  await fetch(slot.upload_url, { method: "POST", body: new Uint8Array(buffer) });
  await server.api(bob, "files.completeUploadExternal", { files: [{ id: slot.file_id }] });
  const blocks = [{ type: "image", alt_text: "Sales", slack_file: { id: slot.file_id } }];
  const { ts: thread_ts } = await server.api(bob, "chat.postMessage", { channel, blocks });
  const image = list(page).getByRole("img", { name: "Sales" });
  await expect(image).not.toHaveJSProperty("naturalWidth", 0);
  await expect(list(page).locator(".files")).toHaveCount(0);

  const text = "rm *tmp* _old_";
  const { ts } = await server.api(bob, "chat.postMessage", { channel, thread_ts, text, mrkdwn: false });
  await server.api(bob, "chat.update", { channel, ts, reply_broadcast: true });
  await expect(message(page, text)).toBeVisible();
  await server.api(bob, "chat.update", { channel, ts, file_ids: [slot.file_id] });
  await expect(message(page, text).getByRole("img", { name: "chart.png" })).toBeVisible();
  await server.api(bob, "files.delete", { file: slot.file_id });
  await expect(image).toHaveCount(0);
});
