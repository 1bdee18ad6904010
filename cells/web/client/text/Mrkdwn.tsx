// Slack's mrkdwn as elements. Text only ever becomes text nodes.

import { type ComponentChild, h } from "preact";
import { WEB_ADDRESS } from "./addresses";
import { autolinked, type Budget, newBudget } from "./autolink";
import { CodeBlock, fencedCode } from "./CodeBlock";
import { EmojiGlyph, Reference } from "./inline";
import { nestedLists, runs } from "./lists";
import { plainText, unescaped } from "./markup";

const NESTING_MAX = 3;
const QUOTE = /^(?:&gt;|>) ?/;
const LIST_ITEM = /^([ \t]{0,40})(?:[-*•◦▪]\ufe0e?|(\d{1,3})[.)]) +(?=\S)/;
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
  ["`[^`\\n]+`", "<[^<>\\n]+>", WEB_ADDRESS, `(?<!\\d)${EMOJI}`, ...Object.keys(STYLES).map(styled)].join("|"),
  "g",
);
const EMOJI_NAMES = new RegExp(`(${EMOJI})`);
const ONLY_EMOJI = new RegExp(
  String.raw`^(?:\s*(?:${EMOJI}|\p{Extended_Pictographic}[\u200d\ufe0f\p{EMod}]*)){1,12}\s*$`,
  "u",
);

export const isOnlyEmoji = (text: string): boolean => text.length < 400 && /^\W/.test(text) && ONLY_EMOJI.test(text);

function span(source: string, depth: number, budget: Budget): ComponentChild {
  const [mark, inside] = [source.charAt(0), source.slice(1, -1)];
  const tag = STYLES[mark];
  if (tag) return h(tag, null, inline(inside, depth + 1, budget));
  if (mark === "`") return <code>{plainText(inside)}</code>;
  if (mark === "<") return <Reference inside={inside} />;
  if (mark === ":") return <EmojiGlyph name={inside} />;
  return autolinked(unescaped(source), budget);
}

function inline(text: string, depth: number, budget: Budget): ComponentChild[] {
  const parts: ComponentChild[] = [];
  let end = 0;
  for (const match of depth > NESTING_MAX ? [] : text.matchAll(SPAN)) {
    if (budget.spans-- <= 0) break;
    parts.push(autolinked(unescaped(text.slice(end, match.index)), budget), span(match[0], depth, budget));
    end = match.index + match[0].length;
  }
  return [...parts, autolinked(unescaped(text.slice(end)), budget)];
}

/** Renders paragraphs and lists. A quote takes its direction from paragraphs that have no `dir`. */
function paragraphs(lines: string[], budget: Budget, dir?: "auto"): ComponentChild[] {
  const marked = lines.map((line) => ({
    line,
    marker: LIST_ITEM.test(line) && budget.spans-- > 0 && line.match(LIST_ITEM),
  }));
  return runs(marked, (last, next) => !last.marker === !next.marker).map((run) => {
    if (!run[0].marker) {
      const text = run
        .map(({ line }) => line)
        .join("\n")
        .replace(/^\n|\n$/g, "");
      return text && h("p", { dir }, inline(text, 0, budget));
    }
    const items = run.map(({ line, marker }) => {
      const [start = "", indent = "", number] = marker || [];
      const content = inline(line.slice(start.length), 0, budget);
      return { indent: indent.length, number: number ? Number(number) : undefined, content };
    });
    return nestedLists(items);
  });
}

/** Renders the text between code blocks. */
function prose(text: string, budget: Budget): ComponentChild[] {
  return runs(text.split("\n"), (last, line) => QUOTE.test(last) === QUOTE.test(line)).map((lines) => {
    if (!QUOTE.test(lines[0])) return paragraphs(lines, budget, "auto");
    const quoted = lines.map((line) => line.replace(QUOTE, ""));
    return h("blockquote", { dir: "auto" }, paragraphs(quoted, budget));
  });
}

export function Mrkdwn({ text }: { text: string }) {
  const budget = newBudget();
  const parts = text.split(/```([\s\S]+?)```/);
  return (
    <div class={`prose ${isOnlyEmoji(text) ? "only-emoji" : ""}`}>
      {parts.map((part, index) => (index % 2 ? h(CodeBlock, fencedCode(plainText(part))) : prose(part, budget)))}
    </div>
  );
}

/** Renders text in which only links and mentions have a meaning. */
export function LiteralText({ text }: { text: string }) {
  const budget = newBudget();
  const part = (source: string, index: number) =>
    index % 2 && budget.spans-- > 0 ? span(source, 0, budget) : unescaped(source);
  return (
    <div class="prose">
      <p dir="auto">{text.split(/(<[^<>\n]+>)/).map(part)}</p>
    </div>
  );
}

/** Renders mrkdwn within a line. */
export function InlineMrkdwn({ text }: { text: string }) {
  return <>{inline(text, 0, newBudget())}</>;
}

/** Renders text in which only emoji names have a meaning. */
export function WithEmoji({ text }: { text: string }) {
  const parts = text.split(EMOJI_NAMES);
  return <>{parts.map((part, index) => (index % 2 ? h(EmojiGlyph, { name: part.slice(1, -1) }) : part))}</>;
}
