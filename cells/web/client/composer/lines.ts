// Formatted text as a list of lines, and its conversion to and from Slack's markup.

import { conversation } from "../state/conversations";
import { findEmoji, mayBeEmoji } from "../state/emoji";
import { usergroup } from "../state/usergroups";
import { isLanguage } from "../text/languages";
import { runs } from "../text/lists";
import {
  escaped,
  linkTarget,
  plainText,
  referenceText,
  splitReference,
  toMarkup,
  toTyped,
  unescaped,
} from "../text/markup";

/** From the outermost to the innermost. */
export const MARKERS = { bold: "*", italic: "_", strike: "~", code: "`" };
export type StyleName = keyof typeof MARKERS;
export type Style = Partial<Record<StyleName, boolean>>;
export const STYLES = Object.keys(MARKERS) as StyleName[];
export const INDENT_MAX = 6;

/** An inline element of Slack's `rich_text`. */
export interface Span {
  type: string;
  text?: string;
  url?: string;
  style?: Style;
  [field: string]: unknown;
}

/** A paragraph, a list item or a whole code block. */
export interface Line {
  spans: Span[];
  isQuoted?: boolean;
  list?: "bullet" | "ordered";
  indent?: number;
  /** The number of an ordered item. */
  number?: number;
  /** Present for a code block. It may be empty. */
  language?: string;
}

/** What a user has written: text with markup as it was typed, or formatted lines. */
export type Written = string | Line[];

const WORD = String.raw`[a-zA-Z\d\u00c0-\u1fff\u3040-\ud7ff]`;
const ATOM = String.raw`<[^<>\n]+>|(?<![a-zA-Z\d]):(?:${WORD}|[_+'-]){1,100}(?:::skin-tone-[2-6])?:`;
const styled = (mark: string): string =>
  String.raw`(?<!${WORD})[${mark}](?!\s)(?:<[^<>\n]*>|[^<\n${mark}]|(?<=${WORD})[${mark}](?=${WORD}))+` +
  String.raw`(?<!\s)[${mark}](?!${WORD})`;
const ATOMS = new RegExp(`(${ATOM})`);
const SPANS = new RegExp(`(${["`[^`\\n]+`", ATOM, ...["*", "_", "~"].map(styled)].join("|")})`);
const ITEM = /^( *)(?:[-*•]|(\d{1,6})\.) (.*)$/;

export const textSpans = (text: string, style?: Style): Span[] => (text ? [{ type: "text", text, style }] : []);

function referenceSpan(inside: string): Span {
  const [target = "", label] = splitReference(inside).map(unescaped);
  const [id = "", argument, format] = target.slice(1).split("^");
  if (target.startsWith("@")) return { type: "user", user_id: id };
  if (target.startsWith("#")) return { type: "channel", channel_id: id };
  if (!target.startsWith("!")) return { type: "link", url: target, text: label || undefined };
  if (id === "subteam") return { type: "usergroup", usergroup_id: argument };
  if (id === "date") return { type: "date", timestamp: Number(argument), format, fallback: label };
  if (/^(here|channel|everyone)$/.test(id)) return { type: "broadcast", range: id };
  return { type: "text", text: unescaped(referenceText(inside)) };
}

function emojiSpan(fullName: string): Span {
  const [name, tone] = fullName.split("::skin-tone-");
  const found = findEmoji(fullName);
  if (!mayBeEmoji(fullName)) return { type: "text", text: `:${fullName}:` };
  const unicode = found?.char && [...found.char].map((char) => char.codePointAt(0)?.toString(16)).join("-");
  return { type: "emoji", name, unicode, skin_tone: Number(tone) || undefined };
}

export function parseSpans(markup: string, style?: Style, pattern = SPANS): Span[] {
  return markup.split(pattern).flatMap((part, index) => {
    const inside = part.slice(1, -1);
    const name = STYLES.find((one) => part.startsWith(MARKERS[one]));
    if (index % 2 === 0) return textSpans(unescaped(part), style);
    if (name === "code") return textSpans(plainText(inside), { ...style, code: true });
    if (name) return parseSpans(inside, { ...style, [name]: true });
    return { ...(part.startsWith("<") ? referenceSpan(inside) : emojiSpan(inside)), style };
  });
}

function parseLine(markup: string): Line {
  const rest = markup.replace(/^(&gt;|>) ?/, "");
  const isQuoted = rest !== markup || undefined;
  const [, spaces = "", digits, item] = rest.match(ITEM) ?? [];
  if (item === undefined) return { spans: parseSpans(rest), isQuoted };
  const indent = Math.min(Math.ceil(spaces.length / 4), INDENT_MAX);
  const number = digits ? Number(digits) : undefined;
  return { spans: parseSpans(item), isQuoted, list: digits ? "ordered" : "bullet", indent, number };
}

export function parseMarkup(markup: string): Line[] {
  return markup.split(/\n?```([\s\S]+?)```\n?/).flatMap((part, index) => {
    if (index % 2 === 0) return part ? part.split("\n").map(parseLine) : [];
    const first = part.match(/^(\S+)\n./s)?.[1] ?? "";
    const language = isLanguage(first) ? first : "";
    return { spans: textSpans(plainText(part.slice(language.length).replace(/^\n|\n$/g, ""))), language };
  });
}

/** Turns the names, addresses and emoji names that are still plain text into elements. Code mentions nobody. */
export function withReferences(line: Line): Line {
  const resolved = (span: Span): Span[] => {
    const { type, text = "", style } = span;
    if (!style?.code) return type === "text" ? parseSpans(toMarkup(text), style, ATOMS) : [span];
    return /^(user|usergroup|broadcast)$/.test(type) ? textSpans(plainText(spanMarkup(span)), style) : [span];
  };
  return line.language === undefined ? { ...line, spans: line.spans.flatMap(resolved) } : line;
}

const reference = (target: string, label?: unknown): string =>
  `<${linkTarget(target)}${label ? `|${escaped(String(label))}` : ""}>`;

/** Returns the markup of a span without its style. */
export function spanMarkup(span: Span): string {
  switch (span.type) {
    case "link":
      return reference(span.url ?? "", span.text);
    case "emoji":
      return `:${span.name}${span.skin_tone ? `::skin-tone-${span.skin_tone}` : ""}:`;
    case "user":
      return reference(`@${span.user_id}`);
    case "channel":
      return reference(`#${span.channel_id}`, conversation(String(span.channel_id))?.info?.name);
    case "usergroup": {
      const handle = usergroup(String(span.usergroup_id))?.handle;
      return reference(`!subteam^${span.usergroup_id}`, handle && `@${handle}`);
    }
    case "broadcast":
      return reference(`!${span.range}`);
    case "date":
      return reference(`!date^${span.timestamp}^${span.format}`, span.fallback);
    default:
      return escaped(String(span.text ?? span.value ?? ""));
  }
}

/** Markers enclose each line of a styled run, without the spaces at its ends. */
function spansMarkup(spans: Span[], [name, ...inner] = STYLES): string {
  if (!name) return spans.map(spanMarkup).join("");
  const marked = (run: [Span, ...Span[]]): string => {
    const markup = spansMarkup(run, inner);
    return run[0].style?.[name] ? markup.replace(/\S(.*\S)?/g, (text) => MARKERS[name] + text + MARKERS[name]) : markup;
  };
  return runs(spans, (a, b) => !a.style?.[name] === !b.style?.[name])
    .map(marked)
    .join("");
}

/** Other clients would show a language as the first line of code, so only text for editing names it. */
function lineMarkup({ spans, isQuoted, list, indent = 0, number, language }: Line, namesLanguage: boolean): string {
  if (language !== undefined) return `\`\`\`${namesLanguage ? language : ""}\n${spansMarkup(spans, [])}\n\`\`\``;
  const bullet = list ? `${"    ".repeat(indent)}${list === "bullet" ? "•" : `${number}.`} ` : "";
  const markup = bullet + spansMarkup(spans);
  return isQuoted ? markup.replace(/^/gm, "&gt; ") : markup;
}

export const linesMarkup = (lines: Line[], namesLanguage = false): string =>
  lines.map((line) => lineMarkup(line, namesLanguage)).join("\n");

export const asLines = (written: Written): Line[] =>
  typeof written === "string" ? parseMarkup(toMarkup(written)) : written;

export const asTyped = (written: Written): string =>
  typeof written === "string" ? written : toTyped(linesMarkup(written, true));

/** Returns the text in which names have not become elements yet. */
export function unresolvedText(written: Written): string {
  if (typeof written === "string") return written;
  const spans = written.flatMap((line) => (line.language === undefined ? line.spans : []));
  return spans.map(({ type, text, style }) => (type === "text" && !style?.code ? text : "")).join("\n");
}

export const isBlank = (written: Written): boolean =>
  typeof written === "string"
    ? !written.trim()
    : written.every(({ spans }) => spans.every(({ type, text }) => type === "text" && !text?.trim()));

export const isSame = (a: Written, b: Written): boolean => a === b || JSON.stringify(a) === JSON.stringify(b);

/** Removes one equal line for each of `removed`. */
function without(lines: Line[], removed: Line[]): Line[] {
  const counts = new Map<string, number>();
  const count = (line: Line, step: number): number => {
    const key = lineMarkup(withReferences(line), true);
    const total = (counts.get(key) ?? 0) + step;
    counts.set(key, total);
    return total;
  };
  for (const line of removed) count(line, 1);
  return lines.filter((line) => count(line, -1) < 0);
}

/** Combines two edits of `base`. The result has every line that either added or changed, and none that either removed. */
export function merged(base: Written, ours: Written, theirs: Written): Written {
  if (isSame(theirs, base) || isSame(theirs, ours)) return ours;
  if (isSame(ours, base)) return theirs;
  const [before, own, other] = [asLines(base), asLines(ours), asLines(theirs)];
  const removed = without(without(before, own), without(before, other));
  const lines = [...without(other, removed), ...without(without(own, before), without(other, before))];
  return isBlank(lines) ? "" : lines;
}
