// Conversions between Slack's markup and what people type and read.

import { conversation } from "../state/conversations";
import { usergroup } from "../state/usergroups";
import { displayName, user } from "../state/users";
import { t } from "../ui/i18n";
import { ATTACHED_LETTER, addressIn, BARE_URL } from "./addresses";
import { EVERYONE, knownName, lookUp, queriesFor, SPACED } from "./names";
import { asPasted } from "./pasted";

export const REFERENCE = /<([^<>\n]+)>/g;
/** The parentheses of an address in `[label](address)` may be nested this deeply. */
const PARENTHESES_DEPTH_MAX = 12;
/** An invisible character that keeps the words after a handle or an address from being read as a part of it. */
export const NAME_STOP = "\u2060";
const NAME_CHARS_MAX = 100;

export const escaped = (text: string) => text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
export const unescaped = (text: string) =>
  text.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&amp;", "&");

/** Returns a URL that is safe as a link, or nothing if its scheme could run code or it is not absolute. */
export function safeUrl(url: unknown, schemes = ["http:", "https:", "mailto:", "tel:"]): string | undefined {
  const parsed = typeof url === "string" && URL.canParse(url) ? new URL(url) : undefined;
  return parsed && schemes.includes(parsed.protocol) ? parsed.href : undefined;
}

export const safeImageUrl = (url: unknown) => safeUrl(url, ["http:", "https:"]);

/** Splits the inside of `<target|label>`. */
export function splitReference(inside: string): [target: string, label: string] {
  const bar = inside.indexOf("|");
  return bar < 0 ? [inside, ""] : [inside.slice(0, bar), inside.slice(bar + 1)];
}

/** Returns the words that stand for a reference. */
export function referenceText(inside: string): string {
  const [target, label] = splitReference(inside);
  const id = target.slice(1);
  if (target.startsWith("@")) return `@${displayName(id)}`;
  if (target.startsWith("#")) return `#${conversation(id)?.info?.name ?? (label || t("channel"))}`;
  if (target.startsWith("!") && EVERYONE.includes(id)) return `@${id}`;
  if (target.startsWith("!subteam^")) {
    const group = usergroup(target.slice("!subteam^".length));
    return `@${group?.handle || group?.name || label.replace(/^@/, "") || t("group")}`;
  }
  return label || target;
}

export const plainText = (text: string) => unescaped(text.replace(REFERENCE, (_, inside) => referenceText(inside)));

/** Like `plainText`, with the address of each link whose label does not show it. */
export function copiedText(text: string): string {
  const words = (_: string, inside: string): string => {
    const [target, label] = splitReference(inside);
    if (!label || /^[@#!]/.test(target)) return referenceText(inside);
    return target.replace(/^\w+:(\/\/)?|\/$/g, "") === label || target === label ? label : `${label} (${target})`;
  };
  return unescaped(text.replace(REFERENCE, words));
}

/** In markup, a bar would end the address. */
export const linkTarget = (url: string): string => escaped(url).replaceAll("|", "%7C");

const balanced = (depth: number): string =>
  depth ? String.raw`(?:[^\s()]|\(${balanced(depth - 1)}\))*` : String.raw`[^\s()]*`;

const TYPED = new RegExp(
  [
    /(?<code>```[\s\S]+?```|`[^`\n]+`)/,
    new RegExp(
      String.raw`\[(?<label>[^[\]\n]+)\]\((?<href>(?:https?://|mailto:)(?!\))${balanced(PARENTHESES_DEPTH_MAX)})\)`,
    ),
    new RegExp(`(?<url>${BARE_URL})`),
    new RegExp(
      String.raw`(?<!${SPACED})(?=(?<name>[@＠#＃](?!\s)[^\n@＠\x60${NAME_STOP}]{1,${NAME_CHARS_MAX}})).`,
      "u",
    ),
  ]
    .map((part) => part.source)
    .join("|"),
  "gu",
);

/** Yields the matches of `TYPED`. The words after an address are searched too, although its match includes them. */
function* typedParts(typed: string): Generator<{ match: RegExpExecArray; address?: string }> {
  const pattern = new RegExp(TYPED);
  for (let match = pattern.exec(typed); match; match = pattern.exec(typed)) {
    const address = match.groups?.url && asPasted(addressIn(match.groups.url, typed, match.index));
    if (address) pattern.lastIndex = match.index + address.length;
    yield { match, address };
  }
}

/** Returns each `@` and `#` in typed text that is not part of code or of a link, with the words after it. */
export const typedNames = (typed: string): { index: number; text: string }[] =>
  [...typedParts(typed)].flatMap(({ match: { index, groups } }) => (groups?.name ? { index, text: groups.name } : []));

export const nameQueries = (typed: string) => queriesFor(typedNames(typed).map(({ text }) => text));

/** Fetches the people and channels in typed text that `toMarkup` does not know. Returns nothing if there are none. */
export const lookUpNames = (typed: string): Promise<unknown> | undefined => lookUp(nameQueries(typed));

/** Converts typed text to markup: `@ada`, `@Ada King`, `#general`, URLs and `[label](url)` become references. */
export function toMarkup(typed: string): string {
  let [markup, end] = ["", 0];
  for (const { match, address } of typedParts(typed)) {
    const { index, 0: whole, groups: { label, href, name } = {} } = match;
    if (index < end) continue;
    const found = name ? knownName(name) : undefined;
    markup += escaped(typed.slice(end, index));
    if (label && href) markup += `<${linkTarget(href)}|${escaped(label)}>`;
    else markup += address ? `<${linkTarget(address)}>` : (found?.markup ?? escaped(whole));
    end = index + (found ?? (address || whole)).length;
    if ((found || address) && typed[end] === NAME_STOP) end++;
  }
  return markup + escaped(typed.slice(end));
}

/** Returns a handle that still names its user when `after` follows it. */
function delimited(handle: string, after: string): string {
  const read = knownName(handle + after.slice(0, NAME_CHARS_MAX).split("\n")[0]);
  return read?.length === knownName(handle)?.length ? handle : handle + NAME_STOP;
}

/** Converts markup to the text that `toMarkup` turns back into it. */
export function toTyped(markup: string): string {
  const typed = (whole: string, inside: string, at: number) => {
    const [target, label] = splitReference(inside);
    if (target.startsWith("@")) {
      const handle = user(target.slice(1))?.name ?? (label || target.slice(1));
      return delimited(`@${handle}`, markup.slice(at + whole.length));
    }
    if (label && !/^[#!]/.test(target)) return `[${label}](${target})`;
    const isJoined = /^https?:/.test(target) && ATTACHED_LETTER.test(markup.charAt(at + whole.length));
    return referenceText(inside) + (isJoined ? NAME_STOP : "");
  };
  return unescaped(markup.replace(REFERENCE, typed));
}
