// Hostile messages and names must stay text.

import type { Page } from "@playwright/test";
import { Client } from "@waggle/client";
import { WebSocket } from "ws";
import { button, expect, list, message, team, test } from "./fixtures";

/** Each of these must be shown exactly as written. */
const LITERAL = [
  "<script>alert(1)</script>",
  "<img src=x onerror=alert(1)>",
  "<svg onload=alert(1)>",
  "<iframe srcdoc='<script>alert(1)</script>'>",
  "<a href=javascript:alert(1)>click</a>",
  "<style>body{display:none}</style>",
  "<link rel=stylesheet href=/x>",
  "<meta http-equiv=refresh content=0>",
  "<base href=/x>",
  "<form action=/x><input autofocus onfocus=alert(1)>",
  "<object data=x></object>",
  "<details open ontoggle=alert(1)>",
  "<math><mi xlink:href=x>",
  "</p></article></main>",
  "<!-- unfinished",
  '"><b>bold</b>',
  "' onmouseover='alert(1)",
  "&lt;b&gt; &amp;amp; &#60;",
  "javascript:alert(1)",
  "{{constructor.constructor('alert(1)')()}}",
  ":constructor: :toString: :hasOwnProperty:",
  "safe\u202etxt.exe",
  "\u2067\u2066\u202b unclosed isolates",
  `Z${"\u0301\u0489".repeat(300)}`,
  "a".repeat(40_000),
  "ש".repeat(40_000),
  "*a ".repeat(13_000),
  "_".repeat(40_000),
  "~a _b ".repeat(6000),
  ":".repeat(40_000),
  "[".repeat(40_000),
];
/** Markup, and what it must show. */
const MARKUP = [
  ["<javascript:alert(1)|one>", "one"],
  ["<JaVaScRiPt:alert(1)|two>", "two"],
  ["<data:text/html,x|three>", "three"],
  ["<vbscript:x|four>", "four"],
  ["<file:///x|five>", "five"],
  ["<java\tscript:alert(1)|six>", "six"],
  ['<http://127.0.0.1/"onclick="alert(1)|seven>', "seven"],
  ["<#../../web/signout|eight>", "eight"],
  ["<!date^99999999999999999^x|nine>", "nine"],
  ["```&lt;script&gt;ten```", "<script>ten"],
];
const URL = "javascript:alert(1)";
/** The native protocol stores these unchecked. */
const STRUCTURED = [
  { blocks: [{ type: "markdown", text: `<img src=x onerror=alert(1)> [link](${URL}) ![picture](${URL})` }] },
  { blocks: [{ type: "markdown", text: `${">".repeat(2900)} deep` }] },
  { blocks: [{ type: "image", image_url: URL, alt_text: "<b>alt</b>" }] },
  { blocks: [{ type: "rich_text", elements: [{ elements: [{ type: "link", url: URL, text: { type: "script" } }] }] }] },
  { blocks: [{ type: "section", text: { text: { type: "script", props: {} } }, fields: 7, accessory: [] }, null, 3] },
  { blocks: [{ type: "actions", elements: [{ type: "button", url: URL, text: "press" }, { type: "constructor" }] }] },
  {
    attachments: [
      {
        title: "title",
        title_link: URL,
        color: "red;background:url(/x)",
        image_url: URL,
        author_name: "a",
        author_link: URL,
      },
    ],
  },
];
const NAMES = ["<img src=x onerror=alert(1)>", "<script>alert(1)</script>", "\u202eadA", "W".repeat(80)];

async function expectHarmless(page: Page): Promise<void> {
  const found = await page.evaluate(() => {
    const app = document.getElementById("app") as HTMLElement;
    const all = [...app.querySelectorAll("*")];
    const isWide = (element: Element) => element.getBoundingClientRect().right > innerWidth + 1;
    return [
      ...app.querySelectorAll("script, iframe, style, link, meta, base, object, math, details, b, article form"),
      ...all.filter((element) => element.getAttributeNames().some((name) => name.startsWith("on"))),
      ...app.querySelectorAll(
        "[href]:not([href^='/client/'], [href^='/archives/'], [href^='/web/files/'], [href^='http://127.0.0.1'])",
      ),
      ...app.querySelectorAll("[src]:not([src='/icon.svg'])"),
      ...all.filter((element) => element.matches("article, .prose, .sidebar, dialog") && isWide(element)),
    ].map((element) => element.outerHTML.slice(0, 200));
  });
  expect(found).toEqual([]);
}

test("hostile messages stay text, live and from history", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, viewport: { width: 1280, height: 6000 } });
  await expect(list(page)).toBeVisible();
  const client = new Client({ url: `${server.url.replace("http", "ws")}/connect`, token: bob.token, WebSocket });
  const escaped = (text: string) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  const contents = [
    ...LITERAL.map((text) => ({ text: escaped(text) })),
    ...MARKUP.map(([text]) => ({ text })),
    ...STRUCTURED.map(({ blocks, attachments }) => ({
      text: "parts",
      blocks: JSON.stringify(blocks),
      attachments: JSON.stringify(attachments),
    })),
  ];
  expect(contents.length).toBeGreaterThanOrEqual(40);
  await Promise.all(contents.map((content) => client.send("post", { channel, content }))).finally(() => client.close());
  for (const source of ["live", "history"]) {
    if (source === "history") await page.reload();
    const bodies = list(page).locator("article.plain .message-main");
    await expect(bodies).toHaveCount(contents.length);
    const shown = await bodies.evaluateAll((all) => all.map((body) => body.querySelector(".prose")?.textContent));
    for (const [index, text] of LITERAL.entries()) expect(shown[index] === text, text.slice(0, 40)).toBe(true);
    for (const [index, [, text]] of MARKUP.entries()) expect(shown[LITERAL.length + index]).toContain(text);
    await expectHarmless(page);
  }
  await button(page, "press").click();
  expect(page.context().pages()).toHaveLength(1);
});

test("hostile names, topics and file names stay text", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await server.post(bob, channel, `Hello from <@${bob.id}>`);
  await server.post(bob, (await server.api(bob, "conversations.open", { users: ada.id })).channel.id, "Hello");
  const page = await visit(path, { as: ada });
  for (const name of NAMES) {
    await server.api(bob, "users.profile.set", { profile: { real_name: name, title: name, status_text: name } });
    await server.api(bob, "conversations.setTopic", { channel, topic: name });
    const shown = name.replace("\u202e", "");
    await expect(message(page, "Hello from").locator(".author")).toHaveText(shown);
    await expect(page.getByRole("navigation")).toContainText(shown);
    await message(page, "Hello from").locator(".author").click();
    await expect(page.getByRole("dialog").getByRole("heading")).toHaveText(shown);
    await expectHarmless(page);
    await page.keyboard.press("Escape");
  }
  const buffer = Buffer.from("<script>alert(1)</script>");
  await page
    .locator("input[type=file]")
    .setInputFiles({ name: "<img src=x>\u202egnp.html", mimeType: "text/html", buffer });
  await button(page, "Send").click();
  await expect(message(page, "gnp.html").locator("pre")).toHaveText(String(buffer));
  expect(await message(page, "gnp.html").textContent()).not.toContain("\u202e");
  await expectHarmless(page);
});
