// Pasting keeps what was copied, and Enter sends what was typed.

import { createHash } from "node:crypto";
import type { Page } from "@playwright/test";
import type { Person, Server } from "../testing/server";
import { act, composer, expect, list, message, team, test } from "./fixtures";

/** `WAGGLE_PASTED_MESSAGES=300` tries more. */
const GENERATED_MESSAGES = Number(process.env.WAGGLE_PASTED_MESSAGES ?? 12);
const KIBANA = "https://logs.example/app#/?_g=(filters:!(),time:(from:now-15m,to:now))";
const GRAFANA = "https://graphs.example/explore?host=a|b&range=[1,2]";

const newest = async (server: Server, reader: Person, channel: string) =>
  (await server.api(reader, "conversations.history", { channel, limit: 1 })).messages[0];

async function paste(page: Page, data: Record<string, string>, hasPicture = false): Promise<void> {
  await composer(page).evaluate(
    (box, { data, hasPicture }) => {
      const clipboardData = new DataTransfer();
      for (const [type, value] of Object.entries(data)) clipboardData.setData(`text/${type}`, value);
      if (hasPicture) clipboardData.items.add(new File(["picture"], "image.png", { type: "image/png" }));
      box.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
    },
    { data, hasPicture },
  );
}

test("lines, indents, emoji and addresses arrive as they were copied", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await server.channel("release-12", ada);
  const page = await visit(path, { as: ada, permissions: ["clipboard-read", "clipboard-write"] });
  const expectSent = async (text: string): Promise<void> => {
    await composer(page).press("Enter");
    await expect.poll(async () => (await newest(server, bob, channel)).text).toBe(text);
  };
  const trace = '  File "a.py"\n\n    raise Error';
  for (const html of [
    `<span style="white-space: pre-wrap">${trace}</span>`,
    `<div style="white-space-collapse: preserve"><span>${trace}\n</span></div>`,
    // Firefox copies no styles, and terminals write a block or a break for each line.
    `<p>${trace}</p>`,
    `<div style="white-space: pre"><div>  File "a.py"</div><br><div>    raise Error</div></div>`,
    `<div style="white-space:pre">${trace.replaceAll("\n", "<br>")}</div>`,
    `<table>${trace.replace(/^.*$/gm, (line) => `<tr><td></td><td style="white-space: pre">${line}</td></tr>`)}</table>`,
  ]) {
    await server.post(bob, channel, "next");
    await paste(page, { plain: trace, html });
    await expectSent(trace);
  }
  await paste(page, { plain: "one line", html: "<p>one\n    line</p>" });
  await expectSent("one line");
  await paste(page, {
    html: '<p>done <img alt="🎉" src="/a"> <img alt=":tada:" src="/b"><img alt="Logo" src="/c"></p>',
  });
  await expectSent("done 🎉 :tada:");
  await paste(page, { plain: "my notes", html: "<style>p {}</style><p>my notes</p>" }, true);
  await expectSent("my notes");
  await paste(page, { plain: "https://a.example/b.png", html: '<meta charset="utf-8"><img src="/b.png">' }, true);
  await page.getByRole("button", { name: /^(Remove|Cancel) image.png/ }).click();

  await paste(page, { plain: `${KIBANA} (${GRAFANA}), https://video.example/a_.` });
  const grafana = GRAFANA.replace("|", "%7C").replace("&", "&amp;");
  await expectSent(`<${KIBANA}> (<${grafana}>), <https://video.example/a_>.`);
  for (const typed of ["fine :-P", "see PR #12"]) {
    await page.keyboard.type(typed);
    await expectSent(typed);
  }
  await server.post(bob, channel, "read <https://a.example/plan|the plan>");
  await act(page, "the plan", "More actions", "Copy text");
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe("read the plan (https://a.example/plan)");
});

/** Returns the parts of a message's `rich_text` block. */
function generated(seed: number, user: string, channel: string): object[] {
  let count = 0;
  const below = (limit: number): number =>
    createHash("sha256").update(`${seed}/${count++}`).digest().readUInt32BE() % limit;
  const pick = <T>(...options: T[]): T => options[below(options.length)] as T;
  const some = <T>(make: (index: number) => T): T[] => Array.from({ length: 1 + below(3) }, (_, index) => make(index));
  const text = (words: string, style?: object) => ({ type: "text", text: words, style });
  const span = () =>
    pick<object>(
      text(pick("honey", "a  b", "1 < 2 & 3", "שלום", "日本語", "so :-) yes", "2*3")),
      text("wax", pick({ bold: true }, { italic: true }, { strike: true }, { bold: true, italic: true })),
      text("a_b(c)", { code: true }),
      { type: "link", url: pick(KIBANA, "https://a.example/"), text: pick(undefined, "a link") },
      { type: "user", user_id: user },
      { type: "channel", channel_id: channel },
      { type: "emoji", name: "tada", unicode: "1f389" },
    );
  const line = (): object[] => some(span).flatMap((one, index) => (index ? [text(" "), one] : one));
  const lines = (): object[] =>
    some(line).flatMap((one, index) => (index ? [text(pick("\n", "\n\n", "\n  ")), ...one] : one));
  const items = () => some(() => ({ type: "rich_text_section", elements: line() }));
  const makers = [
    (isLast: boolean) => [{ type: "rich_text_section", elements: isLast ? lines() : [...lines(), text("\n")] }],
    () => [{ type: "rich_text_quote", elements: lines() }],
    () => [{ type: "rich_text_preformatted", language: pick(undefined, "rust"), elements: [text("if a {\n\n  b\n}")] }],
    () => [
      pick<object>(
        { type: "rich_text_list", style: "bullet", indent: 0, elements: items() },
        { type: "rich_text_list", style: "ordered", indent: 0, offset: below(3), elements: items() },
      ),
      ...pick([], [{ type: "rich_text_list", style: "bullet", indent: 1, elements: items() }]),
    ],
  ];
  // Two parts of one kind in a row look like one.
  let kind = below(makers.length);
  return some(() => 0).flatMap((_, index, all) => {
    kind = (kind + 1 + below(makers.length - 1)) % makers.length;
    return makers[kind]?.(index === all.length - 1) ?? [];
  });
}

/** Neighbouring texts of one style are the same as one text. */
function normalised(parts: object[]): unknown {
  return JSON.parse(JSON.stringify(parts), (name, value) => {
    if (name !== "elements") return value;
    const joined = [];
    for (const one of value) {
      const last = joined.at(-1);
      const isAlike = last?.type === "text" && one.type === "text" && !last.style && !one.style;
      if (isAlike) last.text += one.text;
      else joined.push(one);
    }
    return joined;
  });
}

test("copying and pasting a generated message gives the same message", async ({ server, visit }) => {
  test.setTimeout(60_000 + GENERATED_MESSAGES * 3000);
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, permissions: ["clipboard-read", "clipboard-write"] });
  await expect(composer(page)).toBeFocused();
  for (let seed = 0; seed < GENERATED_MESSAGES; seed++) {
    const elements = generated(seed, bob.id, channel);
    const ts = await server.post(bob, channel, "text", { blocks: [{ type: "rich_text", elements }] });
    const row = list(page).locator(`article[data-us="${ts.replace(".", "")}"]`);
    await expect(row.locator(".prose")).not.toContainText(":tada:");
    if (seed % 3) {
      await row.focus();
      await row.locator(".prose").evaluate((prose) => getSelection()?.selectAllChildren(prose));
      await page.keyboard.press("Control+c");
    } else {
      await row.hover();
      await row.getByRole("button", { name: "More actions" }).click();
      await page.getByRole("menuitem", { name: "Copy text" }).click();
    }
    await composer(page).press("Control+v");
    await composer(page).press("Control+Enter");
    await expect.poll(async () => (await newest(server, bob, channel)).user).toBe(ada.id);
    const pasted = (await newest(server, bob, channel)).blocks[0].elements;
    expect.soft(normalised(pasted), `message ${seed}`).toEqual(normalised(elements));
  }
  await expect(message(page, /./).last()).toHaveClass(/plain/);
});
