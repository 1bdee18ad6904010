// Slack's mrkdwn as elements. Text only ever becomes text nodes.

import { type ComponentChild, h } from "preact";
import { EmojiGlyph, Link, Reference } from "./inline";
import { BARE_URL, plainText, unescaped } from "./markup";

const NESTING_MAX = 3;
/** The formatted spans of one text. The rest stays plain, which bounds the elements that a message can create. */
const SPANS_MAX = 1500;
const STYLES: Record<string, string> = { "*": "strong", _: "em", "~": "s" };

/** Letters and digits, roughly. Unicode's exact classes would make the patterns slow to compile at start-up. */
const LETTERS = String.raw`a-zA-Z\d\u00c0-\u1fff\u3040-\ud7ff`;
const WORD = `[${LETTERS}]`;
const EMOJI = String.raw`:[${LETTERS}_+'\-]{1,100}(?:::skin-tone-[2-6])?:`;
/** A span ends at the next free marker, so a failed match never scans past the next possible start. */
const styled = (mark: string) =>
  String.raw`(?<!${WORD})[${mark}](?!\s)` +
  String.raw`(?:<[^<>\n]*>|[^<\n${mark}]|(?<=${WORD})[${mark}](?=${WORD}))+(?<!\s)[${mark}](?!${WORD})`;
const SPAN = new RegExp(
  ["`[^`\\n]+`", "<[^<>\\n]+>", BARE_URL.source, `(?<!\\d)${EMOJI}`, ...Object.keys(STYLES).map(styled)].join("|"),
  "g",
);
const EMOJI_NAMES = new RegExp(`(${EMOJI})`);
const ONLY_EMOJI = new RegExp(
  String.raw`^(?:\s*(?:${EMOJI}|\p{Extended_Pictographic}[\u200d\ufe0f\p{EMod}]*)){1,12}\s*$`,
  "u",
);

interface Budget {
  spans: number;
}

function span(source: string, depth: number, budget: Budget): ComponentChild {
  const [mark, inside] = [source.charAt(0), source.slice(1, -1)];
  const tag = STYLES[mark];
  if (tag) return h(tag, null, inline(inside, depth + 1, budget));
  if (mark === "`") return <code>{plainText(inside)}</code>;
  if (mark === "<") return <Reference inside={inside} />;
  if (mark === ":") return <EmojiGlyph name={inside} />;
  return <Link url={unescaped(source)}>{unescaped(source)}</Link>;
}

function inline(text: string, depth: number, budget: Budget): ComponentChild[] {
  const parts: ComponentChild[] = [];
  let end = 0;
  for (const match of depth > NESTING_MAX ? [] : text.matchAll(SPAN)) {
    if (budget.spans-- <= 0) break;
    parts.push(unescaped(text.slice(end, match.index)), span(match[0], depth, budget));
    end = match.index + match[0].length;
  }
  return [...parts, unescaped(text.slice(end))];
}

export function CodeBlock({ text }: { text: string }) {
  return <pre dir="ltr">{text.replace(/^\n|\n$/g, "")}</pre>;
}

/** Renders the paragraphs and quotes between code blocks. */
function prose(text: string, budget: Budget): ComponentChild[] {
  return text.split(/((?:^(?:&gt;|>).*\n?)+)/m).map((part, index) => {
    const trimmed = part.replace(/^\n|\n$/g, "");
    if (index % 2 === 0) return trimmed && <p dir="auto">{inline(trimmed, 0, budget)}</p>;
    return h("blockquote", { dir: "auto" }, inline(trimmed.replace(/^(?:&gt;|>) ?/gm, ""), 0, budget));
  });
}

export function Mrkdwn({ text }: { text: string }) {
  const budget = { spans: SPANS_MAX };
  const parts = text.split(/```([\s\S]+?)```/);
  return (
    <div class={`prose ${text.length < 400 && !/^\w/.test(text) && ONLY_EMOJI.test(text) ? "only-emoji" : ""}`}>
      {parts.map((part, index) => (index % 2 ? h(CodeBlock, { text: plainText(part) }) : prose(part, budget)))}
    </div>
  );
}

/** Renders mrkdwn within a line. */
export function InlineMrkdwn({ text }: { text: string }) {
  return <>{inline(text, 0, { spans: SPANS_MAX })}</>;
}

/** Renders text in which only emoji names have a meaning. */
export function WithEmoji({ text }: { text: string }) {
  const parts = text.split(EMOJI_NAMES);
  return <>{parts.map((part, index) => (index % 2 ? h(EmojiGlyph, { name: part.slice(1, -1) }) : part))}</>;
}
