// The sidebar, people, bookmarks, files, App Home and the keyboard.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "@playwright/test";
import { startApp } from "../testing/app";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { button, composer, expect, list, message, picture, sidebarLink, team, test } from "./fixtures";

const PHONE = { viewport: { width: 390, height: 800 }, hasTouch: true, isMobile: true };

const section = (page: Page, name: string) => page.locator(`.sidebar ul[aria-label="${name}"]`);
const titles = (page: Page) => page.locator(".section-title");

async function choose(control: Locator, name: string) {
  await control.click();
  await control.page().getByRole("menuitem", { name, exact: true }).click();
}

async function submit(page: Page, label: string, text: string) {
  await page.getByRole("dialog").getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

/** Returns a PDF with a black bar and a line of text on each page, and a script that would open a dialog. */
function pdf(pages: number) {
  const numbers = Array.from({ length: pages }, (_, index) => index + 1);
  const font = "<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>";
  const objects = [
    "<</Type/Catalog/Pages 2 0 R/OpenAction<</S/JavaScript/JS(app.alert(1))>>>>",
    `<</Type/Pages/Count ${pages}/Kids[${numbers.map((n) => `${2 * n + 1} 0 R`).join(" ")}]>>`,
    ...numbers.flatMap((n) => {
      const content = `0 822 595 20 re f BT /F 24 Tf 72 740 Td (Chapter ${n}) Tj ET`;
      return [
        `<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Resources${font}/Contents ${2 * n + 2} 0 R>>`,
        `<</Length ${content.length}>>\nstream\n${content}\nendstream`,
      ];
    }),
  ];
  let [body, table] = ["%PDF-1.4\n", `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`];
  for (const [index, object] of objects.entries()) {
    table += `${String(body.length).padStart(10, "0")} 00000 n \n`;
    body += `${index + 1} 0 obj\n${object}\nendobj\n`;
  }
  return Buffer.from(
    `${body}${table}trailer\n<</Size ${objects.length + 1}/Root 1 0 R>>\nstartxref\n${body.length}\n%%EOF`,
  );
}

test("stars, sections, muting and closing agree on two devices", async ({ visit, server }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const direct = (await server.api(bob, "conversations.open", { users: ada.id })).channel.id;
  const noisy = await server.channel("noisy", bob, ada);
  await server.api(ada, "users.prefs.set", { prefs: { sidebar_sections: [null, 7, { channels: "damaged" }] } });
  const [laptop, phone] = await Promise.all([visit(path, { as: ada }), visit(path, { as: ada, ...PHONE })]);
  await button(laptop, "Star").click();
  await expect(section(phone, "Starred")).toHaveText(name);
  await choose(button(phone, "Conversation options"), "Move to a new section");
  await submit(phone, "Name", "<b>Work");
  await expect(section(laptop, "<b>Work")).toHaveText(name);
  await sidebarLink(laptop, "Bob").dragTo(section(laptop, "<b>Work"));
  await expect(section(phone, "<b>Work").locator("a")).toHaveText([name, "Bob"]);
  await choose(button(laptop, "Options for the section <b>Work"), "Rename section");
  await submit(laptop, "Name", "Launch");
  await choose(button(laptop, "Options for the section Launch"), "Move down");
  await expect(titles(phone)).toHaveText(["Channels", "Launch", "Direct messages"]);
  await titles(laptop).last().dragTo(titles(laptop).first());
  await expect(titles(phone)).toHaveText(["Direct messages", "Channels", "Launch"]);

  await server.post(bob, noisy, "<!channel> chatter");
  await sidebarLink(laptop, "noisy 1 unread 1 mention").hover();
  await choose(button(laptop, "Options for noisy"), "Mute");
  await expect(sidebarLink(laptop, "noisy")).toHaveAccessibleName("noisy muted");
  await expect(phone).toHaveTitle(/^#/);
  await server.post(bob, noisy, `<@${ada.id}> but this matters`);
  await expect(sidebarLink(laptop, "noisy")).toHaveAccessibleName("noisy muted 1 mention");

  await sidebarLink(laptop, "Bob").click();
  await choose(button(laptop, "Conversation options"), "Close conversation");
  for (const page of [laptop, phone]) await expect(section(page, "Launch")).toHaveText(name);
  await server.api(ada, "stars.add", { channel });
  await laptop.reload();
  await expect(titles(laptop)).toHaveText(["Starred", "Direct messages", "Channels", "Launch"]);
  await expect(sidebarLink(laptop, "Bob")).toHaveCount(0);
  await server.post(bob, direct, "back again");
  for (const page of [laptop, phone]) await expect(section(page, "Launch")).toContainText("Bob");
  await sidebarLink(laptop, "noisy muted 1 mention").click({ button: "right" });
  await laptop.getByRole("menuitem", { name: "Mark as read" }).click();
  await expect(section(phone, "Channels")).toHaveText("noisy");
  await button(phone, "Show conversations").click();
  await inspect(phone, "sections-narrow");
  await choose(button(phone, "Options for the section Launch"), "Delete section");
  await button(phone, "Delete").click();
  await expect(section(laptop, "Direct messages")).toContainText("Bob");
});

test("status, Do Not Disturb and bookmarks reach a colleague", async ({ visit, server }) => {
  const { ada, bob } = await team(server);
  const path = `/client/${(await server.api(bob, "conversations.open", { users: ada.id })).channel.id}`;
  const [a, b] = await Promise.all([visit(path, { as: ada, timezoneId: "Asia/Tokyo" }), visit(path, { as: bob })]);
  await choose(button(a, /^Account/), "Set a status");
  await button(a, /At lunch/).click();
  await inspect(a, "status");
  await button(a, "Choose an emoji").click();
  await submit(a, "Search emoji", "sushi");
  await button(a, "Save").click();
  await choose(button(a, /^Account/), "Pause notifications for an hour");
  await expect(sidebarLink(b, "notifications paused Ada At lunch")).toContainText("🍣");
  await expect(b.locator(".page-header")).toContainText(/🍣 At lunch.*paused until/);

  await choose(button(a, "Conversation options"), "Add a bookmark");
  await submit(a, "Link", "javascript:alert(1)");
  await expect(a.getByRole("alert")).toContainText("Enter a web address");
  await submit(a, "Link", "example.org/plan");
  await choose(button(b, "Options for example.org"), "Edit bookmark");
  await submit(b, "Name", "The plan");
  await expect(a.getByRole("link", { name: "The plan" })).toHaveAttribute("href", "https://example.org/plan");
  await b.setViewportSize(PHONE.viewport);
  await inspect(b, "bookmarks-narrow");
  await b.setViewportSize({ width: 1280, height: 800 });
  await choose(button(a, "Options for The plan"), "Remove bookmark");
  await button(a, "Remove").click();
  await expect(b.getByRole("list", { name: "Bookmarks" })).toHaveCount(0);

  await b.clock.install();
  await b.goto("/client/people");
  await button(b.getByRole("main").getByRole("listitem").filter({ hasText: "🍣 At lunch" }), "Ada").click();
  await expect(b.getByRole("dialog")).toContainText(/At lunchUntil.*paused until/);
  await expect(async () => {
    const time = new Date().toLocaleTimeString("en-US", { timeStyle: "short", timeZone: "Asia/Tokyo" });
    await expect(b.getByRole("dialog")).toContainText(`${time} local time`, { timeout: 1000 });
  }).toPass({ timeout: 15_000 });
  await inspect(b, "people");
  await b.keyboard.press("Escape");
  await choose(button(a, /^Account/), "Resume notifications");
  await expect(sidebarLink(b, "online Ada At lunch")).toBeVisible();
  await b.clock.fastForward("31:00");
  await expect(sidebarLink(b, "Ada")).toHaveText("Ada");
});

test("the file browser filters, pages and previews", async ({ visit, server }) => {
  const { ada, bob, channel, path } = await team(server);
  const upload = async (channels: string, name: string, content: Buffer) => {
    const body = new FormData();
    for (const [field, value] of Object.entries({ token: bob.token, channels })) body.set(field, value);
    body.set("file", new Blob([new Uint8Array(content)]), name);
    expect(await (await fetch(`${server.url}/api/files.upload`, { method: "POST", body })).json()).toMatchObject({
      ok: true,
    });
  };
  const page = await visit(path, { as: ada });
  const other = await server.channel("papers", bob, ada);
  const secret = (await server.api(bob, "conversations.create", { name: "secret-papers", is_private: true })).channel
    .id;
  await Promise.all(Array.from({ length: 28 }, (_, n) => upload(other, `note-${n}.txt`, Buffer.from("a note"))));
  await upload(secret, "secret.pdf", pdf(1));
  await upload(channel, "chart.png", (await picture(page, "")).buffer);
  await upload(channel, "greeting.ps1", Buffer.from("\ufeffecho Grüße", "utf16le"));
  await upload(channel, "damaged.pdf", Buffer.from("%PDF-1.4\n"));
  await upload(channel, "handbook.pdf", pdf(200));
  await expect(message(page, "greeting.ps1").locator("pre")).toHaveText("echo Grüße");
  const rows = page.locator(".paged li");
  await choose(button(page, "Conversation options"), "Files");
  await expect(rows).toHaveText([/handbook/, /damaged/, /greeting/, /chart/]);
  await inspect(page, "files");
  await page.getByLabel("Search names").fill("greeting");
  await page.keyboard.press("Enter");
  await expect(rows).toHaveText([/greeting/]);
  await button(page, /^greeting/).click();
  await expect(page.getByRole("dialog")).toContainText("echo Grüße");
  await page.keyboard.press("Escape");
  await page.getByLabel("Search names").clear();
  await page.getByLabel("Conversation", { exact: true }).selectOption("All");
  await expect(rows).toHaveCount(30);
  await button(page, "Next").click();
  await expect(rows).toHaveCount(2);
  await page.getByLabel("Type").selectOption("PDFs");
  await expect(rows).toHaveText([/handbook/, /damaged/]);

  expect(await page.evaluate(() => JSON.stringify(performance.getEntriesByType("resource")))).not.toContain("pdfjs");
  await button(page, /^damaged/).click();
  await expect(page.getByRole("alert")).toContainText("It is damaged");
  await page.keyboard.press("Escape");
  await button(page, /^handbook/).click();
  const canvases = page.getByRole("dialog").locator("canvas");
  const corner = (canvas: HTMLCanvasElement) =>
    canvas
      .getContext("2d")
      ?.getImageData(5, 5, 1, 100)
      .data.filter((_, at) => at % 396 === 0)
      .join();
  await expect.poll(() => canvases.first().evaluate(corner)).toBe("0,255");
  await inspect(page, "pdf");
  await page.setViewportSize(PHONE.viewport);
  await inspect(page, "pdf-narrow");
  await page.keyboard.press("End");
  await expect(page.getByText("Chapter 200")).toBeAttached();
  await expect(page.getByText("Page 200 of 200")).toBeVisible();
  await expect.poll(() => canvases.count()).toBeLessThanOrEqual(4);
  await page.keyboard.press("Escape");
  await expect.poll(() => page.workers().length).toBe(0);
  await inspect(page, "files-narrow");
  await rows.first().getByRole("link", { name: "Show in conversation" }).click();
  await expect(message(page, "handbook.pdf")).toBeVisible();
});

test("an app's Home tab opens, acts and updates", async ({ visit, server }) => {
  const { ada, path } = await team(server);
  const app = await startApp(server, "tasks", ["app_home_opened"]);
  const publish = (text: string) => {
    const accessory = { type: "button", action_id: "finish", text: { type: "plain_text", text: "Finish" } };
    const blocks = [{ type: "section", text: { type: "mrkdwn", text }, accessory }];
    return server.api(app, "views.publish", { user_id: ada.id, view: { type: "home", blocks } });
  };
  try {
    const page = await visit(path, { as: ada });
    await choose(button(page, "More"), "Apps");
    await button(page, "Open tasks").click();
    expect((await app.next()).event).toMatchObject({ type: "app_home_opened", user: ada.id, tab: "home" });
    await publish("*2* tasks are open");
    await button(page, "Finish").click();
    expect(await app.next()).toMatchObject({ view: { type: "home" }, actions: [{ action_id: "finish" }] });
    await publish("*1* task is open");
    await expect(page.getByText("1 task is open")).toBeVisible();
    await inspect(page, "app-home");
    await button(page, "Messages").click();
    expect((await app.next()).event.tab).toBe("messages");
    await button(page, "Home").click();
    await expect(page.getByText("1 task is open")).toBeVisible();
  } finally {
    app.close();
  }
});

test("the keyboard alone works a sidebar of 500 channels and pages through people", async ({ visit }) => {
  const server = await Server.start();
  try {
    const numbers = (length: number) => Array.from({ length }, (_, n) => String(n).padStart(3, "0"));
    const people = numbers(120).map((n) => ({ id: `U0PERSON${n}`, name: `p${n}`, deleted: n === "007" }));
    const channels = numbers(500).map((n) => ({
      id: `C00TOPIC${n}`,
      name: `topic-${n}`,
      created: 1,
      members: ["U0PERSON000"],
    }));
    const archive = join(server.directory, "archive");
    mkdirSync(archive);
    writeFileSync(join(archive, "users.json"), JSON.stringify(people));
    writeFileSync(join(archive, "channels.json"), JSON.stringify(channels));
    await server.admin("import", archive);
    const bob = await server.person("bob");
    await server.api(bob, "conversations.join", { channel: "C00TOPIC300" });
    const page = await visit("/client/C00TOPIC000", { as: { id: "U0PERSON000", name: "p000", token: "" }, on: server });
    const row = (n: string) => page.locator(`#sidebar-C00TOPIC${n}`);
    const focused = page.locator(":focus");
    const press = async (...keys: string[]) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    await expect(composer(page)).toBeFocused();
    await expect(row("499")).toBeAttached();

    // Rendering a row encodes its conversation's id for the link.
    const work = await page.evaluateHandle(() => {
      const [work, encode, sort] = [{ rows: new Set(), sorts: 0 }, encodeURIComponent, Array.prototype.sort];
      window.encodeURIComponent = (text) => {
        if (String(text).startsWith("C00TOPIC")) work.rows.add(String(text).slice(-3));
        return encode(text);
      };
      Array.prototype.sort = function (compare) {
        if (this.length >= 500) work.sorts++;
        return sort.call(this, compare);
      };
      return work;
    });
    await server.post(bob, "C00TOPIC300", "news");
    await expect(row("300")).toHaveClass("unread");
    await press("Alt+Shift+ArrowDown");
    await expect(row("300")).toBeInViewport();
    await expect(row("300")).not.toHaveClass("unread");
    expect(await work.evaluate(({ rows, sorts }) => [[...rows].sort(), sorts])).toEqual([["000", "300"], 0]);

    for (const next of [row("300"), list(page), composer(page), row("300")]) {
      await press("F6");
      await expect(next).toBeFocused();
    }
    await press("PageDown", "ArrowDown", "Tab", "Enter", "ArrowUp", "Home", "Enter");
    await expect(section(page, "Starred").locator(":focus")).toHaveText("topic-311");
    await press("c", "ArrowLeft");
    await expect(section(page, "Channels")).toHaveText("topic-300");
    await press("Home", "Shift+Tab", "Shift+Tab", "Shift+Tab");
    await expect(focused).toHaveText("Skip to the content");
    await press("Enter", "Control+/");
    await inspect(page, "shortcuts");
    await press("Escape");
    await expect(list(page)).toBeFocused();
    await press("Shift+Tab", "Shift+Tab", "Enter");
    await page.keyboard.type("news");
    await expect(focused).toHaveValue("in:topic-300 news");

    await press("Control+k");
    await page.keyboard.type("people");
    await press("Enter");
    const names = page.locator(".person-name");
    await expect(names).toHaveCount(100);
    const first = await names.allTextContents();
    await button(page, "Next").press("Enter");
    await expect(button(page, "Previous")).toBeVisible();
    const all = [...first, ...(await names.allTextContents())].filter((name) => /^p\d/.test(name));
    expect(all).toEqual(people.filter(({ deleted }) => !deleted).map(({ name }) => name));
  } finally {
    await server.stop();
  }
});
