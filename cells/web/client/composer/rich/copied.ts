// Prepares pasted HTML for the editor's schema, so that it keeps the lines, indents, emoji and mentions of the page.
//
// `style` attributes arrive as `data-style`. See `paste.ts`.

import { conversation } from "../../state/conversations";
import { usergroup } from "../../state/usergroups";
import { user } from "../../state/users";

const BLOCKS = "p, div, li, ul, ol, blockquote, pre, table, tbody, tr, td, th, h1, h2, h3, h4, h5, h6";
const WHITE_SPACE = /(?<![\w-])white-space(?:-collapse)?:\s*([a-z-]+)/gi;
const EMOJI_NAME = /^:[^\s:]+:(:skin-tone-[2-6]:)?$/;
const EMOJI_CHARS = /^(?=.*(?:\p{Extended_Pictographic}|\p{RI}|\u20e3))[\p{Emoji}\p{Emoji_Component}]+$/u;

const isBlock = (node: Node | null): boolean => node instanceof Element && node.matches(BLOCKS);

function element(near: Node, tag: string, ...content: (Node | string)[]): HTMLElement {
  const created = (near.ownerDocument ?? document).createElement(tag);
  created.append(...content);
  return created;
}

function replaceByAtom(old: Element, markup: string, text: string): void {
  const atom = element(old, "span", text);
  atom.dataset.markup = markup;
  old.replaceWith(atom);
}

/** Most pages show an emoji as a picture that names it. Waggle's own have their name or emoticon as a title. */
function restoreEmoji(root: Element): void {
  for (const old of root.querySelectorAll("img[alt], span.emoji[title^=':'], span.emoji[title^=';']")) {
    const text = (old.getAttribute("alt") ?? old.getAttribute("title") ?? "").trim();
    if (EMOJI_NAME.test(text)) replaceByAtom(old, text, text);
    else if (old.matches("span") || EMOJI_CHARS.test(text)) old.replaceWith(text);
  }
}

/** A mention from another workspace stays text. */
function restoreMentions(root: Element): void {
  for (const old of root.querySelectorAll<HTMLElement>("[data-reference]")) {
    const target = old.dataset.reference ?? "";
    const id = target.replace(/^([@#]|!subteam\^)/, "");
    const isKnown = id === target || user(id) || conversation(id)?.info || usergroup(id);
    if (isKnown) replaceByAtom(old, `<${target}>`, old.textContent);
  }
}

function keepsSpaces(text: Text, root: Element, plain: string): boolean {
  // Firefox copies no styles. The plain text then shows whether the page had these line breaks.
  const block = (text.parentElement?.closest(BLOCKS) ?? root).textContent.trim();
  if (block.includes("\n") && plain.includes(block)) return true;
  for (let parent = text.parentElement; parent; parent = parent.parentElement) {
    const value = [...(parent.dataset.style ?? "").matchAll(WHITE_SPACE)].at(-1)?.[1];
    if (value && value !== "inherit") return /^(pre|break-spaces)/i.test(value);
  }
  return false;
}

/** Returns whether there is only a block's edge on one side of a node. */
function isAtEdge(node: Node, side: "previousSibling" | "nextSibling"): boolean {
  if (node[side]) return isBlock(node[side]);
  return !node.parentElement || isBlock(node.parentElement) || isAtEdge(node.parentElement, side);
}

function collapseSpaces(text: Text): void {
  let data = text.data.replace(/[ \t\r\n]+/g, " ");
  if (isAtEdge(text, "previousSibling")) data = data.replace(/^ /, "");
  if (isAtEdge(text, "nextSibling")) data = data.replace(/ $/, "");
  text.data = data;
}

function preserveSpaces(root: Element, plain: string): void {
  const walker = root.ownerDocument.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  const texts: Text[] = [];
  while (walker.nextNode())
    if (!walker.currentNode.parentElement?.closest("pre")) texts.push(walker.currentNode as Text);
  const isBetweenBlocks = ({ data, previousSibling, nextSibling }: Text): boolean =>
    !data.trim() && (isBlock(previousSibling) || isBlock(nextSibling));
  // All are judged before any is changed, because a judgement reads the text of a whole block.
  const kept = new Set(texts.filter((text) => !isBetweenBlocks(text) && keepsSpaces(text, root, plain)));
  // Once ProseMirror has met preserved text, it preserves the rest too.
  if (kept.size > 0) texts.filter((text) => !kept.has(text)).forEach(collapseSpaces);
  for (const text of kept) {
    // A line break at the end of a block starts no further line.
    const wrapper = element(text, "span", isAtEdge(text, "nextSibling") ? text.data.replace(/\n$/, "") : text.data);
    wrapper.style.whiteSpace = "pre-wrap";
    text.replaceWith(wrapper);
  }
  for (const code of root.querySelectorAll("code:not(pre *)")) {
    const hasLines = code.textContent.trim().includes("\n") && code.querySelector("[style]");
    if (hasLines) code.replaceWith(element(code, "pre", code.textContent));
  }
}

/** Editors and terminals write an empty line as a break between blocks, or as a block with only a break. */
function restoreEmptyLines(root: Element): void {
  for (const line of root.querySelectorAll("br:not(pre *)")) {
    const { parentElement: parent, previousSibling, nextSibling } = line;
    if (parent?.matches("div") && parent !== root && parent.childNodes.length === 1)
      parent.replaceWith(element(line, "p"));
    else if (isBlock(previousSibling) && isBlock(nextSibling)) line.replaceWith(element(line, "p"));
  }
}

/** `plain` is the clipboard's text. */
export function prepareCopied(root: Element, plain: string): void {
  for (const first of root.querySelectorAll<HTMLLIElement>("ol > li:first-child[value]"))
    first.parentElement?.setAttribute("start", String(first.value));
  restoreEmptyLines(root);
  preserveSpaces(root, plain.replaceAll("\r", ""));
  // The cells of a table that stays text share their row's line.
  for (const cell of root.querySelectorAll(":is(td, th) + :is(td, th)"))
    if (cell.previousElementSibling?.textContent.trim()) cell.prepend(" ");
  restoreEmoji(root);
  restoreMentions(root);
}
