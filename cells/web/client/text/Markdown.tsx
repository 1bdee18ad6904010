// Standard Markdown, as in `markdown` blocks and streamed messages. Only the lexer is used, and HTML stays text.

import { Lexer, type MarkedToken, type Token, type Tokens } from "marked";
import { type ComponentChild, h } from "preact";
import { useMemo } from "preact/hooks";
import { CodeBlock } from "./CodeBlock";
import { Link, Reference } from "./inline";
import { WithEmoji } from "./Mrkdwn";
import { unescaped } from "./markup";
import { WideTable } from "./WideTable";

/** Longer texts, and those with more markers, stay plain, because the lexer's time can grow quadratically. */
const CHARS_MAX = 40_000;
const MARKERS_MAX = 3000;

const all = (tokens: Token[] = []): ComponentChild[] => tokens.map((token) => one(token as MarkedToken));

function table({ header, rows }: Tokens.Table): ComponentChild {
  const row = (tag: string, cells: Tokens.TableCell[]) => (
    <tr>{cells.map((cell) => h(tag, null, all(cell.tokens)))}</tr>
  );
  return (
    <WideTable>
      <thead>{row("th", header)}</thead>
      <tbody>{rows.map((cells) => row("td", cells))}</tbody>
    </WideTable>
  );
}

function text(source: string): ComponentChild[] {
  const parts = source.split(/<([@#!][^<>\s]+)>/);
  return parts.map((part, index) =>
    index % 2 ? h(Reference, { inside: part }) : h(WithEmoji, { text: unescaped(part) }),
  );
}

function one(token: MarkedToken): ComponentChild {
  switch (token.type) {
    case "space":
    case "def":
      return null;
    case "paragraph":
      return <p dir="auto">{all(token.tokens)}</p>;
    case "heading":
      return <h3 dir="auto">{all(token.tokens)}</h3>;
    case "blockquote":
    case "strong":
    case "em":
    case "del":
      return h(token.type, null, all(token.tokens));
    case "hr":
    case "br":
      return h(token.type, null);
    case "code":
      return <CodeBlock text={token.text} language={token.lang} />;
    case "codespan":
      return <code>{token.text}</code>;
    case "list":
      return h(token.ordered ? "ol" : "ul", { start: token.start || undefined, dir: "auto" }, all(token.items));
    case "list_item":
      return <li>{all(token.tokens)}</li>;
    case "checkbox":
      return token.checked ? "☑ " : "☐ ";
    case "link":
    case "image":
      return <Link url={token.href}>{token.text ? all(token.tokens) : token.href}</Link>;
    case "table":
      return table(token);
    case "text":
      return token.tokens ? all(token.tokens) : text(token.text);
    case "escape":
      return token.text;
    default:
      return text(token.raw);
  }
}

export function Markdown({ text }: { text: string }) {
  const tokens = useMemo(() => {
    const isTame = text.length <= CHARS_MAX && (text.match(/[*_~[>`]/g)?.length ?? 0) <= MARKERS_MAX;
    return isTame ? Lexer.lex(text, { gfm: true, breaks: true }) : undefined;
  }, [text]);
  return <div class="prose markdown">{tokens ? all(tokens) : <p dir="auto">{text}</p>}</div>;
}
