// The text and mentions of a message, read from its text, blocks and attachments by the server's rules.
// tests/golden/message-text.json has the cases that both must pass.

import { array, type Json, object, objects, string } from "../blocks/json";
import { unescaped } from "./markup";

type Content = { text: string; blocks?: unknown; attachments?: unknown };

const DEPTH_MAX = 56;
/** Maximum number of parts in a preview. */
const PREVIEW_PARTS_MAX = 50;
const SHOWN = `title subtitle caption label text body fields alt_text details output elements element accessory actions
  child_blocks tasks rows items block author_name description hint subtext`.split(/\s+/);
const REFERENCE = /<([^<>|]*)(?:\|([^<>]*))?>/g;
const REFERENCE_OR_BRACKET = /<(?:[@#!]|\w+:\/\/|mailto:|tel:)[^<>]*>|[<>]/g;
const MARKDOWN_LITERAL = /```[\s\S]*?```|`[^`]*`|\\</g;
const SPANS = new Map<unknown, [start: string, field: string]>([
  ["user", ["@", "user_id"]],
  ["channel", ["#", "channel_id"]],
  ["usergroup", ["!subteam^", "usergroup_id"]],
  ["broadcast", ["!", "range"]],
]);

const literal = (text: unknown): string =>
  string(text).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
const markup = (text: unknown): string =>
  string(text).replace(REFERENCE_OR_BRACKET, (found) => (found.length > 1 ? found : literal(found)));

function blockParts(value: unknown, depth = 0): string[] {
  if (typeof value === "string") return [literal(value)];
  if (!value || depth > DEPTH_MAX) return [];
  const inner = (child: unknown): string[] => blockParts(child, depth + 1);
  if (Array.isArray(value)) return array(value).flatMap(inner);
  const block = object(value);
  const span = SPANS.get(block.type);
  if (span) return [`<${span[0]}${literal(block[span[1]])}>`];
  switch (block.type) {
    case "mrkdwn":
      return [markup(block.text)];
    case "markdown":
      return [markup(string(block.text).replace(MARKDOWN_LITERAL, literal))];
    case "rich_text_section":
    case "rich_text_quote":
    case "rich_text_preformatted":
      return [inner(block.elements).join("")];
    case "link":
      return [
        /^\w+:/.test(string(block.url))
          ? `<${literal(block.url)}|${literal(block.text || block.url)}>`
          : literal(block.text),
      ];
    case "emoji":
      return [`:${literal(block.name)}:`];
    case "date":
      return [literal(block.fallback)];
    case "checkboxes":
    case "radio_buttons":
      return inner(block.options);
    default:
      return SHOWN.flatMap((name) => inner(block[name]));
  }
}

function attachmentParts(of: Json): string[] {
  if (of.from_url || of.is_msg_unfurl || of.is_share) return [];
  const fields = objects(of.fields).flatMap(({ title, value }) => [title, value]);
  const head = [of.pretext, of.author_name, of.title, of.text, ...fields].map(markup);
  const all = [...head, ...blockParts([of.blocks, of.actions]), markup(of.footer)];
  return all.some(Boolean) ? all : [markup(of.fallback)];
}

/** Returns the markup that a message shows besides its text. */
const otherParts = ({ blocks, attachments }: Content): string[] =>
  [...blockParts(blocks), ...objects(attachments).flatMap(attachmentParts)].filter(Boolean);
/** No reference or phrase spans the NUL between two parts. */
const allMarkup = (message: Content): string => [message.text, ...otherParts(message)].join("\0");

/** Returns the ids of the users and groups that a message mentions, and `all` for a mention of everyone. */
export function mentionsOf(message: Content): string[] {
  const found = allMarkup(message).matchAll(/<(?:(?:@|!subteam\^)(\w+)|!(?:channel|everyone|here))(?:\|[^<>]*)?>/g);
  return [...new Set(Array.from(found, ([, id]) => id ?? "all"))];
}

/** Returns markup as plain text, without looking up any name. */
export function withoutReferences(text: string): string {
  const shown = (_: string, target: string, label = ""): string => {
    if (/^(@|!subteam\^)/.test(target)) return `@${label.replace(/^@+/, "")}`;
    return target.startsWith("#") ? `#${label}` : label || target.replace(/^!([^^]*).*/, "@$1");
  };
  return unescaped(text.replace(REFERENCE, shown));
}

/** Returns the plain text in which keywords are looked for. */
export const keywordText = (message: Content): string => withoutReferences(allMarkup(message));

const unformatted = (text: string): string =>
  ` ${text.replace(REFERENCE, "$1").replace(/[*_~`]/g, "")} `.replace(/(\s|&gt;)+/g, " ");

/** Returns the markup that a notification quotes, without the parts that repeat the text. */
export function previewOf(message: Content): string {
  const text = unformatted(message.text);
  const others = otherParts(message)
    .slice(0, PREVIEW_PARTS_MAX)
    .filter((part) => !text.includes(unformatted(part)));
  return [message.text, ...others].filter(Boolean).join("\n");
}
