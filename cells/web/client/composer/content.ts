// Converts between what a user has written and a message's `text` and `rich_text` block.

import { type Json, object, objects, string } from "../blocks/json";
import { client } from "../state/connection";
import { RequestError } from "../state/http";
import { runs } from "../text/lists";
import { lookUpNames, plainText, toMarkup } from "../text/markup";
import {
  asLines,
  INDENT_MAX,
  isBlank,
  type Line,
  linesMarkup,
  parseMarkup,
  type Span,
  spanMarkup,
  textSpans,
  unresolvedText,
  type Written,
  withReferences,
} from "./lines";

/** A larger message is sent as markup alone, which keeps it within the server's limits for blocks and frames. */
const CONTENT_BYTES_MAX = 120 * 1024;
const PARTS_MAX = 1000;
/** The server's default, which applies until it has named its own limit. */
const TEXT_CHARS_MAX = 40_000;

export interface Content {
  text: string;
  /** JSON text. */
  blocks?: string;
}

const inside = ({ elements }: Json): Json[] => (Array.isArray(elements) ? elements.map(object) : []);
const isParagraph = ({ list, language }: Line): boolean => !list && language === undefined;

function isSamePart(a: Line, b: Line): boolean {
  if (a.isQuoted !== b.isQuoted || a.list !== b.list) return false;
  if (!a.list) return isParagraph(a) && isParagraph(b);
  return a.indent === b.indent && (a.list === "bullet" || b.number === (a.number ?? 0) + 1);
}

function joined(spans: Span[]): Span[] {
  const isAlike = (a: Span, b: Span): boolean =>
    a.type === "text" && b.type === "text" && JSON.stringify(a.style) === JSON.stringify(b.style);
  return runs(spans, isAlike).map((run) =>
    run[1] ? { ...run[0], text: run.map(({ text }) => text).join("") } : run[0],
  );
}

function toPart(lines: [Line, ...Line[]], isLast: boolean): object {
  const [{ isQuoted, list, indent, number = 1, language, spans }] = lines;
  const border = isQuoted ? 1 : undefined;
  if (language !== undefined) {
    return { type: "rich_text_preformatted", elements: spans, language: language || undefined, border };
  }
  if (list) {
    const elements = lines.map((line) => ({ type: "rich_text_section", elements: joined(line.spans) }));
    return {
      type: "rich_text_list",
      style: list,
      indent,
      offset: list === "ordered" ? number - 1 : undefined,
      border,
      elements,
    };
  }
  // As in Slack, a section ends with a line break if another part follows.
  const all = lines.flatMap((line) => [...line.spans, ...textSpans("\n")]);
  const elements = joined(isLast || isQuoted ? all.slice(0, -1) : all);
  return { type: isQuoted ? "rich_text_quote" : "rich_text_section", elements };
}

const withoutStart = (text: string, hasLines: boolean): string =>
  hasLines ? text.replace(/^\s*\n/, "") : text.trimStart();

/** Removes the empty lines and the spaces at both ends. The first of several lines keeps its indent. */
function trimmed(all: Line[]): Line[] {
  const hasText = (line: Line): boolean => !isBlank([line]);
  const lines = structuredClone(all.slice(all.findIndex(hasText), all.findLastIndex(hasText) + 1));
  const prose = (line?: Line): Span[] => (line && line.language === undefined ? line.spans : []);
  const [first, last] = [prose(lines[0])[0], prose(lines.at(-1)).at(-1)];
  const hasLines = lines.length > 1 || Boolean(lines[0]?.spans.some(({ text }) => text?.includes("\n")));
  if (first?.type === "text" && !first.style?.code) first.text = withoutStart(first.text ?? "", hasLines);
  if (last?.type === "text" && !last.style?.code) last.text = last.text?.trimEnd();
  return lines;
}

const toParts = (lines: Line[]): object[] =>
  runs(lines, isSamePart).map((run, index, all) => toPart(run, index === all.length - 1));

/** Returns the value of an app's rich text input. */
export const toRichText = (written: Written): Json | null =>
  isBlank(written) ? null : { type: "rich_text", elements: toParts(trimmed(asLines(written)).map(withReferences)) };

function convert(written: Written): Content {
  if (isBlank(written)) return { text: "" };
  if (typeof written === "string") {
    return { text: toMarkup(withoutStart(written, written.trim().includes("\n")).trimEnd()) };
  }
  const lines = trimmed(written).map(withReferences);
  const elements = toParts(lines);
  const content = { text: linesMarkup(lines), blocks: JSON.stringify([{ type: "rich_text", elements }]) };
  const fits = elements.length <= PARTS_MAX && new Blob([JSON.stringify(content)]).size <= CONTENT_BYTES_MAX;
  return fits ? content : { text: linesMarkup(lines, true) };
}

export const isTooLong = (text: string): boolean =>
  [...text].length > (client().welcome?.limits.textCharsMax ?? TEXT_CHARS_MAX);

/** Returns the content of a message. Throws if it is too long. */
export function toContent(written: Written): Content {
  const content = convert(written);
  if (isTooLong(content.text)) throw new RequestError("msg_too_long");
  return content;
}

/** Like `toContent`, after the server has been asked for unknown names. */
export async function resolveContent(written: Written): Promise<Content> {
  await lookUpNames(unresolvedText(written));
  return toContent(written);
}

const spansOf = (part: Json): Span[] =>
  inside(part).map((one) => ({
    ...one,
    type: string(one.type),
    text: string(one.text) || undefined,
    url: string(one.url) || undefined,
    style: one.style ? object(one.style) : undefined,
  }));

function fromPart(part: Json): Line[] {
  const isQuoted = part.type === "rich_text_quote" || Boolean(part.border) || undefined;
  if (part.type === "rich_text_preformatted") {
    const text = plainText(spansOf(part).map(spanMarkup).join(""));
    return [{ spans: textSpans(text), isQuoted, language: string(part.language) }];
  }
  if (part.type === "rich_text_list") {
    const list = part.style === "ordered" ? "ordered" : "bullet";
    const indent = Math.max(0, Math.min(Math.trunc(Number(part.indent)) || 0, INDENT_MAX));
    const number = (at: number): number | undefined =>
      list === "ordered" ? (Number(part.offset) || 0) + at + 1 : undefined;
    return inside(part).map((item, at) => ({
      spans: spansOf(item),
      isQuoted,
      list,
      indent,
      number: number(at),
    }));
  }
  const lines: Span[][] = [[]];
  for (const span of spansOf(part)) {
    const pieces =
      span.type === "text" ? (span.text ?? "").split("\n").map((text) => textSpans(text, span.style)) : [[span]];
    lines.at(-1)?.push(...(pieces.shift() ?? []));
    lines.push(...pieces);
  }
  if (lines.at(-1)?.length === 0) lines.pop();
  return lines.map((spans) => ({ spans, isQuoted }));
}

/** Returns a message for editing. Its text stands in for blocks that are not rich text. */
export function fromMessage({ text, blocks }: { text: string; blocks?: unknown }): Line[] {
  const all = objects(blocks);
  const isRich = all.length > 0 && all.every(({ type }) => type === "rich_text");
  return isRich ? all.flatMap(inside).flatMap(fromPart) : parseMarkup(text);
}
