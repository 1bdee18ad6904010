// How mrkdwn and Markdown become elements, and how typed text becomes markup.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ComponentChildren, VNode } from "preact";
import { BOB, GENERAL, ME, Page, settle } from "./page";

/** Describes elements as `tag[url](children)`. Plain containers are left out, and text stays as it is. */
function outline(node: ComponentChildren): string {
  if (Array.isArray(node)) return node.map(outline).join("");
  if (typeof node !== "object" || !node) return typeof node === "string" ? node : "";
  const { type, props } = node as VNode<Record<string, string | undefined>>;
  if (typeof type === "function") return outline((type as (props: object) => ComponentChildren)(props));
  assert.equal(props.dangerouslySetInnerHTML, undefined);
  if (props.class?.includes("icon-button")) return "";
  const [url, inside] = [props.href ?? props.src ?? props.value, outline(props.children)];
  if (type === "a" && props.target) assert.equal(props.rel, "noopener noreferrer");
  if (["div", "p", "bdi", "span"].includes(type) && !/mention|only-emoji/.test(props.class ?? "")) return inside;
  const classes = props.class?.match(/\b(mention|me|only-emoji)\b/g) ?? [];
  return `${[type, ...classes].join(".")}${url ? `[${url}]` : ""}(${inside})`;
}

function rendered({ app }: Page, text: string, format: "Mrkdwn" | "Markdown" | "RichText" = "Mrkdwn"): string {
  let result = "";
  // Hooks work only during a rendering. This one creates no element, so it needs no document.
  const Describe = (): null => {
    result = outline(format === "RichText" ? app.h(app.RichText, JSON.parse(text)) : app.h(app[format], { text }));
    return null;
  };
  app.render(app.h(Describe, null), {} as Element);
  return result;
}

/** Each case is a text and what it becomes. A text alone stays as it is. */
type Case = [text: string, expected?: string];

function testCases(name: string, convert: (page: Page, text: string) => string, cases: Case[]): void {
  test(name, async (t) => {
    const emoji = { logo: "https://a.test/files-pub/1", brand: "alias:logo", yes: "alias:+1", bad: "javascript:x" };
    const page = await Page.open(t, { emoji });
    page.app.allEmoji();
    await settle();
    assert.deepEqual(
      cases.map(([text]) => [text, convert(page, text)]),
      cases.map(([text, expected = text]) => [text, expected]),
    );
  });
}

testCases("mrkdwn styles", rendered, [
  ["*bold* _italic_ ~gone~", "strong(bold) em(italic) s(gone)"],
  ["*a _b ~c~_*", "strong(a em(b s(c)))"],
  ["_snake_case_", "em(snake_case)"],
  ["snake_case_name, 2*3*4 and größe_ä_ö"],
  ["a * b * c"],
  ["*unclosed"],
  ["*two\nlines*"],
]);

testCases("mrkdwn code and quotes", rendered, [
  ["`*a* :+1: &lt;b&gt;`", "code(*a* :+1: <b>)"],
  ["before\n```\n*a*\n  <https://a.test>\n```\nafter", "beforepre(*a*\n  https://a.test)after"],
  ["&gt; one\n&gt; *two*\nthree", "blockquote(one\nstrong(two))three"],
  ["1 &gt; 0", "1 > 0"],
]);

testCases("mrkdwn lists", rendered, [
  ["to do\n- *a*\n* b\n• c\ndone", "to doul(li(strong(a))li(b)li(c))done"],
  ["3. a\n  - b\n    1) c\n7. d\n- e", "ol(li[3](aul(li(bol(li[1](c)))))li[7](d))ul(li(e))"],
  ["&gt; a\n&gt; - b", "blockquote(aul(li(b)))"],
  ["-1 degrees\n--force\n1.5 litres\n2024. A year\n- "],
  ["```ls\n- a```", "pre(ls\n- a)"],
]);

testCases("addresses and emoticons", rendered, [
  ["(www.a.test/_b_/c?d&amp;e).", "(a[https://www.a.test/_b_/c?d&e](www.a.test/_b_/c?d&e))."],
  ["*Www.a.test*", "strong(a[https://www.a.test/](Www.a.test))"],
  ["to o'b_c+d@www.a.test.", "to a[mailto:o'b_c+d@www.a.test](o'b_c+d@www.a.test)."],
  ["awww.nice www... /var/www.old git@a.b.test:c/d icon@2x.png preact@10.2.1 @ada@a.test"],
  [":) fine ;-) (yes :D) :'(", "🙂 fine 😉 (yes 😄) 😢"],
  ["f(a:) C:/ :Done :/path a[1:)"],
  ["`:) www.a.test a@a.test`", "code(:) www.a.test a@a.test)"],
]);

const part = (type: string, text: string, more = {}) => ({
  type: `rich_text_${type}`,
  elements: [{ type: "text", text }],
  ...more,
});
const item = (style: string, text: string, more = {}) => ({
  type: "rich_text_list",
  style,
  elements: [part("section", text)],
  ...more,
});
const rich = (elements: object[], markup = "") => JSON.stringify({ block: { elements }, markup });

testCases("rich text", (page, text) => rendered(page, text, "RichText"), [
  [
    rich([item("ordered", "a"), item("bullet", "b", { indent: 1 }), item("ordered", "c")]),
    "ol(li[1](aul(li(b)))li[2](c))",
  ],
  [
    rich([part("quote", "a"), item("ordered", "b", { border: 1, offset: 4 }), part("section", "c")]),
    "blockquote(aol(li[5](b)))c",
  ],
  [rich([part("section", "*a* <!here> &amp; :)"), part("preformatted", ":)")]), "*a* <!here> &amp; 🙂pre(:))"],
  [rich([{ elements: [{ type: "usergroup", usergroup_id: "S1" }] }], "<!subteam^S1|@ops>"), "bdi.mention(@ops)"],
  [rich([{ elements: [{ type: "emoji", name: "tada" }] }], ":tada:"), "div.only-emoji(🎉)"],
  [rich(Array(300).fill(item("bullet", "a"))), `ul(${"li(a)".repeat(300)})`],
  [rich(Array(3000).fill(item("bullet", "a"))), "a\n".repeat(3000).trim()],
]);

testCases("mentions", rendered, [
  [`<@${BOB}>`, "button.mention(@Bob)"],
  [`<@${ME}>`, "button.mention.me(@Ada)"],
  [`<@${BOB}|admin>`, "button.mention(@Bob)"],
  [`<#${GENERAL}|old-name>`, `a.mention[/client/${GENERAL}](#general)`],
  ["<#COTHER|other>", "a.mention[/client/COTHER](#other)"],
  ["<!here> <!channel|anything>", "bdi.mention.me(@here) bdi.mention.me(@channel)"],
]);

testCases("links", rendered, [
  ["<https://a.test/?a=1&amp;b=2|*the* page>", "a[https://a.test/?a=1&b=2](*the* page)"],
  ["*<https://a.test/a*b|x>*", "strong(a[https://a.test/a*b](x))"],
  ["<mailto:ada@a.test|mail>", "a[mailto:ada@a.test](mail)"],
  ["see https://a.test/a_b_c.", "see a[https://a.test/a_b_c](https://a.test/a_b_c)."],
  ["(https://a.test/x)", "(a[https://a.test/x](https://a.test/x))"],
  ["https://a.test/Bee_(insect)", "a[https://a.test/Bee_(insect)](https://a.test/Bee_(insect))"],
]);

testCases("hostile mrkdwn stays text", rendered, [
  ["&lt;img src=x onerror=alert(1)&gt;", "<img src=x onerror=alert(1)>"],
  ["<script>alert(1)</script>", "scriptalert(1)/script"],
  [`&lt;@${BOB}&gt; &amp;lt;`, `<@${BOB}> &lt;`],
  ["<javascript:alert(1)|click>", "click"],
  ["< JaVa\tScript:alert(1)|click>", "click"],
  ["<data:text/html,x|click>", "click"],
  ["<//a.test|click>", "click"],
  ["<#../../web/x|y>", "a.mention[/client/..%2F..%2Fweb%2Fx](#y)"],
  ["<https://a.test/|\u202egpj.exe>", "a[https://a.test/](gpj.exe)"],
]);

testCases("emoji", rendered, [
  ["a :tada: :thinking_face: :yes:", "a 🎉 🤔 👍"],
  ["a :star-struck: :star_struck: :first_place_medal: :flag-de: :large_green_square:", "a 🤩 🤩 🥇 🇩🇪 🟩"],
  ["a :wave::skin-tone-3: :tada::skin-tone-3:", "a 👋🏼 🎉"],
  ["a :logo: :brand:", "a img[/files-pub/1]() img[/files-pub/1]()"],
  ["a :bad: :no_such_emoji: :constructor: :__proto__: 12:100:30"],
  [":tada: 👍", "div.only-emoji(🎉 👍)"],
]);

testCases("Markdown", (page, text) => rendered(page, text, "Markdown"), [
  ["**a** *b* ~~c~~ `<d>`", "strong(a) em(b) del(c) code(<d>)"],
  ["# Title\n1. one\n2. two", "h3(Title)ol(li(one)li(two))"],
  [`hi <@${BOB}> :tada:`, "hi button.mention(@Bob) 🎉"],
  ["[a](https://a.test/) [b](javascript:alert(1))", "a[https://a.test/](a) b"],
  ["![picture](https://a.test/p.png)", "a[https://a.test/p.png](picture)"],
  ["<img src=x onerror=alert(1)>"],
  ["*a* ".repeat(2000)],
]);

testCases("typed text becomes markup", ({ app }, text) => app.toMarkup(text), [
  ["@Bob, see #general. @here", `<@${BOB}>, see <#${GENERAL}|general>. <!here>`],
  ["@nobody #nowhere x@bob"],
  ["`@bob <b>` ```#general```", "`@bob &lt;b&gt;` ```#general```"],
  [`<!channel> & <@${BOB}|x`, `&lt;!channel&gt; &amp; &lt;@${BOB}|x`],
  ["(https://a.test/@bob?a&b#general).", "(<https://a.test/@bob?a&amp;b#general>)."],
  ["(see https://a.test/Bee_(insect)).", "(see <https://a.test/Bee_(insect)>)."],
  ["https://a.test/(a)/b, c", "<https://a.test/(a)/b>, c"],
  ["[a > b](https://a.test/)", "<https://a.test/|a &gt; b>"],
]);

testCases("editing a message keeps its markup", ({ app }, text) => app.toMarkup(app.toTyped(text)), [
  [`*hi* <@${BOB}> <#${GENERAL}|general> <!here>`],
  ["<https://a.test/?a&amp;b> <https://a.test/|page> <mailto:ada@a.test|mail>"],
  ["1 &lt; 2 &amp;amp; `&lt;b&gt;`"],
]);

test("a date is shown in the reader's time zone", async (t) => {
  process.env.TZ = "Asia/Tokyo";
  const text = `<!date^${Date.UTC(2025, 0, 1, 20) / 1000}^{date} {time}|fallback>`;
  assert.match(rendered(await Page.open(t), text), /^Jan(uary)? 2(nd)?, 2025,? 5:00\sAM$/);
});

test("a message creates a bounded number of elements, and keeps the rest as text", async (t) => {
  const result = rendered(await Page.open(t), "*a* ".repeat(2000));
  assert.equal(result, "strong(a) ".repeat(1500) + "*a* ".repeat(500));
});

test("unknown mentioned users are fetched with one query, and their names cannot reorder text", async (t) => {
  const page = await Page.open(t);
  const text = "<@UEVE> <@UDAN> <@UEVE>";
  assert.equal(page.app.plainText(text), "@Unknown user @Unknown user @Unknown user");
  await page.advance(1);
  const queries = page.sent("query");
  assert.deepEqual(
    queries.map(({ ids }) => ids),
    [["UEVE", "UDAN"]],
  );
  const users = [
    { id: "UEVE", name: "eve", displayName: "\u202eEve" },
    { id: "UDAN", name: "dan" },
  ];
  await page.say({ re: queries[0]?.id, results: { users } });
  assert.equal(page.app.plainText(text), "@Eve @dan @Eve");
});
