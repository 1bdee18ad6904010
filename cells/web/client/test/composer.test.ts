// Formatted text survives each conversion, and drafts survive lost answers and concurrent edits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { pauseMinutes } from "../composer/phrases";
import { BOB, GENERAL, MY_LOG, Page } from "./page";

test("markup is unchanged by the editor's document and by rich text", async (t) => {
  const { app } = await Page.open(t);
  for (const text of [
    "*bold _both_* ~gone~ `a &lt; *b*` snake_case_name 2*3*4 at 10:30:45",
    `*<@${BOB}>* <#${GENERAL}|general> <!here> <!subteam^S1> :wave::skin-tone-3: <!date^1^{date}|then>`,
    "<https://a.example/?a=1&amp;b=_2_>, <https://a.example|a &amp; b> <https://a.example>です",
    "one\n\n• a\n    1. b\n    2. c\n• d\n\n7. e\n9. f\nend",
    "&gt; said\n&gt; • item\nafter\n```\n  @bob *x*\n\n:wave:\n```\nשלום",
    Array.from({ length: 250 }, (_, index) => `• *${index}*`).join("\n"),
  ]) {
    const doc = app.toDocument(app.parseMarkup(text));
    doc.check();
    Object.assign(app.client().welcome?.limits ?? {}, { textCharsMax: 9999 });
    const content = app.toContent(app.fromDocument(doc));
    assert.equal(content.text, text);
    assert.deepEqual(app.toContent(app.fromMessage({ text, blocks: JSON.parse(content.blocks ?? "[]") })), content);
  }
});

test("a merge keeps what either side wrote, and nothing that was sent", async (t) => {
  const { app } = await Page.open(t);
  for (const [base, ours, theirs, expected] of [
    ["a", "a", "", ""],
    ["a", "a\nb", "", "b"],
    ["a", "", "a\nc", "c"],
    ["a", "a\nb", "a\nc", "a\nc\nb"],
    ["a", "a b", "a c", "a c\na b"],
    ["x", "x\nx", "x\ny", "x\ny\nx"],
    ["", "same", "same", "same"],
  ] as const) {
    assert.equal(app.asTyped(app.merged(base, ours, app.asLines(theirs))), expected);
  }
});

const KEY = `draft:${GENERAL}/0`;

/** The server's side of one draft. */
function serve(page: Page) {
  const draft = { id: `${GENERAL}/0`, version: 0, content: "", saves: [] };
  const server = { draft, losesAnswers: false, requests: 0 };
  page.methods["drafts/list"] = () => ({ drafts: [draft] });
  page.methods["drafts/save"] = (args) => {
    server.requests++;
    if (Number(args.version) === draft.version) Object.assign(draft, args, { version: draft.version + 1 });
    if (server.losesAnswers) throw new Error("lost");
    return { drafts: [draft] };
  };
  return server;
}

test("a draft of an earlier release is uploaded, and a minute of typing makes one save", async (t) => {
  const page = await Page.open(t);
  const server = serve(page);
  localStorage.setItem(`waggle:TDEMO:UADA:${KEY}`, '"old"');
  await page.load();
  assert.deepEqual([page.app.loadDraft(KEY), server.draft.content], ["old", '"old"']);
  for (let length = 1; length <= 300; length++) {
    page.app.saveDraft(KEY, "x".repeat(length));
    await page.advance(200);
  }
  assert.deepEqual([server.requests, server.draft.content.length], [1 + 1, 302]);
});

for (const where of ["here", "elsewhere"]) {
  test(`a draft whose save got no answer does not return after it is sent ${where}`, async (t) => {
    const page = await Page.open(t);
    const server = serve(page);
    server.losesAnswers = true;
    page.app.saveDraft(KEY, "hello");
    await page.advance(10_000);
    assert.equal(server.draft.content, '"hello"');
    page.app.client().close();
    if (where === "here") page.app.clearDraft(KEY, "hello");
    else Object.assign(server.draft, { version: 2, content: "" });
    server.losesAnswers = false;
    await page.load();
    assert.deepEqual([page.app.loadDraft(KEY), server.draft.content], ["", ""]);
  });
}

test("a change from elsewhere waits for the end of a composition", async (t) => {
  const page = await Page.open(t);
  Object.assign(serve(page).draft, { version: 1, content: '"phone"' });
  page.app.isComposing.value = true;
  page.app.saveDraft(KEY, "に");
  await page.deliver(MY_LOG, { itemKept: { id: `draft:${GENERAL}:0` } });
  assert.equal(page.app.loadDraft(KEY), "に");
  page.app.isComposing.value = false;
  await page.advance(10_000);
  assert.equal(page.app.asTyped(page.app.loadDraft(KEY)), "phone\nに");
});

test("commands find the time in their text", () => {
  const pauses = {
    30: 30,
    "for 2 hours": 120,
    "until 5pm": 60,
    "until noon": 1200,
    "until tomorrow": 1020,
    "until 25": 0,
    soon: 0,
  };
  for (const [phrase, minutes] of Object.entries(pauses))
    assert.equal(pauseMinutes(phrase, new Date(2025, 5, 2, 16)), minutes, phrase);
});
