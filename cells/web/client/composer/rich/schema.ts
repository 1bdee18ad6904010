// The editor's document, and its conversion to and from lines. Pasted HTML keeps only what this schema names.

import { type Mark, type MarkSpec, type Node, Schema, type TagParseRule } from "prosemirror-model";
import { addressIn, BARE_URL } from "../../text/addresses";
import { runs } from "../../text/lists";
import { plainText, safeUrl } from "../../text/markup";
import { INDENT_MAX, type Line, parseSpans, type Span, STYLES, spanMarkup, textSpans, type Written } from "../lines";

/** Pasted `style` attributes arrive as `data-style`. See `paste.ts`. */
const hasStyle = (element: HTMLElement, pattern: RegExp): boolean => pattern.test(element.dataset.style ?? "");

function style(tag: string, others: string, css: RegExp): MarkSpec {
  const parseDOM: TagParseRule[] = [
    // Google Docs wraps everything in a `b` of normal weight.
    {
      tag: `${tag}, ${others}`,
      getAttrs: (element) => !(element.tagName === "B" && hasStyle(element, /font-weight:\s*normal/)) && null,
    },
    { tag: "span", consuming: false, getAttrs: (element) => hasStyle(element, css) && null },
  ];
  return { parseDOM, toDOM: () => [tag, 0] };
}

function pastedAtom(element: HTMLElement): { span: Span } | false {
  const [span] = parseSpans(element.dataset.markup ?? "");
  return span && span.type !== "text" && span.type !== "link" ? { span } : false;
}

function pastedLink(element: HTMLElement): { href: string } | false {
  const href = safeUrl(element.getAttribute("href"));
  // A link whose text is its address keeps that spelling, and so needs no label.
  return href ? { href: safeUrl(element.textContent) === href ? element.textContent : href } : false;
}

export const schema = new Schema({
  nodes: {
    doc: { content: "(block | quote)+" },
    paragraph: {
      group: "block",
      content: "inline*",
      parseDOM: [{ tag: "p, h1, h2, h3, h4, h5, h6, tr" }],
      toDOM: () => ["p", 0],
    },
    quote: {
      content: "block+",
      defining: true,
      parseDOM: [{ tag: "blockquote" }],
      toDOM: () => ["blockquote", { dir: "auto" }, 0],
    },
    codeBlock: {
      group: "block",
      content: "text*",
      marks: "",
      code: true,
      defining: true,
      attrs: { language: { default: "", validate: "string" }, isOnFenceLine: { default: false } },
      parseDOM: [
        { tag: "pre", preserveWhitespace: "full", getAttrs: ({ dataset }) => ({ language: dataset.language ?? "" }) },
      ],
      toDOM: ({ attrs }) => ["pre", { dir: "ltr", spellcheck: "false", "data-language": attrs.language }, 0],
    },
    bullet: { group: "block", content: "item+", parseDOM: [{ tag: "ul" }], toDOM: () => ["ul", { dir: "auto" }, 0] },
    ordered: {
      group: "block",
      content: "item+",
      attrs: { start: { default: 1, validate: "number" } },
      parseDOM: [{ tag: "ol", getAttrs: (list) => ({ start: Math.max(1, (list as HTMLOListElement).start) }) }],
      toDOM: ({ attrs }) => ["ol", { dir: "auto", start: attrs.start }, 0],
    },
    item: {
      content: "paragraph (bullet | ordered)*",
      defining: true,
      parseDOM: [{ tag: "li" }],
      toDOM: () => ["li", 0],
    },
    text: { group: "inline" },
    lineBreak: {
      group: "inline",
      inline: true,
      selectable: false,
      linebreakReplacement: true,
      leafText: () => "\n",
      parseDOM: [{ tag: "br" }],
      toDOM: () => ["br"],
    },
    /** A mention, an emoji, or another element that is edited as one character. */
    atom: {
      group: "inline",
      inline: true,
      selectable: false,
      attrs: { span: {} },
      leafText: ({ attrs }) => plainText(spanMarkup(attrs.span)),
      parseDOM: [{ tag: "span[data-markup]", getAttrs: pastedAtom }],
      toDOM: (node) => ["span", { "data-markup": spanMarkup(node.attrs.span) }, node.textContent],
    },
  },
  marks: {
    link: {
      attrs: { href: {} },
      inclusive: false,
      parseDOM: [{ tag: "a", getAttrs: pastedLink }],
      toDOM: ({ attrs }) => ["a", { href: safeUrl(attrs.href), title: attrs.href }, 0],
    },
    bold: style("strong", "b", /font-weight:\s*(bold|[6-9]00)/),
    italic: style("em", "i", /font-style:\s*italic/),
    strike: style("s", "del, strike", /line-through/),
    code: { code: true, parseDOM: [{ tag: "code, kbd, tt" }], toDOM: () => ["code", { spellcheck: "false" }, 0] },
  },
});

export const { nodes, marks } = schema;
export const isList = ({ type }: Node): boolean => type === nodes.bullet || type === nodes.ordered;

function textNodes(text: string, set: Mark[]): Node[] {
  return text
    .split(/(\n)/)
    .filter(Boolean)
    .map((part) => (part === "\n" ? nodes.lineBreak.create() : schema.text(part, set)));
}

export function inlineNodes(spans: Span[]): Node[] {
  return spans.flatMap(({ style, ...span }, index) => {
    const set = STYLES.filter((name) => style?.[name]).map((name) => marks[name].create());
    const { type, text = "", url = "" } = span;
    if (type === "text") return textNodes(text, set);
    if (type !== "link") return nodes.atom.create({ span }, null, set);
    // An address that sending would link again stays text, so that editing it changes the link too.
    const following = spans
      .slice(index + 1, index + 2)
      .map(spanMarkup)
      .join("");
    const isBare = !text && addressIn((url + following).match(BARE_URL)?.[0] ?? "") === url;
    return textNodes(text || url, isBare ? set : [marks.link.create({ href: url }), ...set]);
  });
}

const paragraph = ({ spans }: Line): Node => nodes.paragraph.create(null, inlineNodes(spans));

function lists(lines: Line[]): Node[] {
  const items: { line: Line; below: Line[] }[] = [];
  for (const line of lines) {
    const last = items.at(-1);
    if (last && (line.indent ?? 0) > (last.line.indent ?? 0)) last.below.push(line);
    else items.push({ line, below: [] });
  }
  const continues = (a: Line, b: Line): boolean =>
    a.list === b.list && (a.number === undefined || b.number === a.number + 1);
  return runs(items, (a, b) => continues(a.line, b.line)).map((run) => {
    const content = run.map(({ line, below }) => nodes.item.create(null, [paragraph(line), ...lists(below)]));
    return nodes[run[0].line.list ?? "bullet"].create({ start: run[0].line.number }, content);
  });
}

function blocks(lines: Line[]): Node[] {
  return runs(lines, (a, b) => Boolean(a.list && b.list)).flatMap((run) => {
    const [{ list, language, spans }] = run;
    if (list) return lists(run);
    if (language === undefined) return paragraph(run[0]);
    return nodes.codeBlock.create({ language }, spans[0]?.text ? schema.text(spans[0].text) : null);
  });
}

export function toDocument(lines: Line[]): Node {
  const parts = runs(lines, (a, b) => a.isQuoted === b.isQuoted).flatMap((run) =>
    run[0].isQuoted ? nodes.quote.create(null, blocks(run)) : blocks(run),
  );
  return nodes.doc.create(null, parts.length > 0 ? parts : nodes.paragraph.create());
}

function toSpan(node: Node): Span {
  const names = STYLES.filter((name) => marks[name].isInSet(node.marks));
  const style = names.length > 0 ? Object.fromEntries(names.map((name) => [name, true])) : undefined;
  if (node.type === nodes.atom) return { ...node.attrs.span, style };
  const [url, text] = [node.isText && marks.link.isInSet(node.marks)?.attrs.href, node.textContent];
  return url ? { type: "link", url, text: text === url ? undefined : text, style } : { type: "text", text, style };
}

function toLines(node: Node, place: Omit<Line, "spans">): Line[] {
  if (node.type === nodes.paragraph) return [{ spans: node.children.map(toSpan), ...place }];
  if (node.type === nodes.codeBlock)
    return [{ spans: textSpans(node.textContent), ...place, language: node.attrs.language }];
  return node.children.flatMap((child, index) => {
    if (!isList(node)) return toLines(child, node.type === nodes.quote ? { isQuoted: true } : place);
    const indent = Math.min((place.indent ?? -1) + 1, INDENT_MAX);
    const list = node.type === nodes.ordered ? "ordered" : "bullet";
    return toLines(child, {
      ...place,
      list,
      indent,
      number: list === "ordered" ? node.attrs.start + index : undefined,
    });
  });
}

export function fromDocument(doc: Node): Written {
  const isEmpty = doc.childCount === 1 && doc.child(0).type === nodes.paragraph && doc.child(0).childCount === 0;
  return isEmpty ? "" : toLines(doc, {});
}
