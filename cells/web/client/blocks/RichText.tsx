// The `rich_text` block.

import { type ComponentChild, h } from "preact";
import { EmojiGlyph, Link, Reference } from "../text/inline";
import { type Json, object, objects, string } from "./json";

const STYLES = { code: "code", bold: "strong", italic: "em", strike: "s" };
const INDENT_MAX = 6;

function content(element: Json): ComponentChild {
  switch (element.type) {
    case "link":
      return <Link url={element.url}>{string(element.text) || string(element.url)}</Link>;
    case "emoji":
      return (
        <EmojiGlyph
          name={string(element.name) + (element.skin_tone ? `::skin-tone-${string(element.skin_tone)}` : "")}
        />
      );
    case "user":
      return <Reference inside={`@${string(element.user_id)}`} />;
    case "channel":
      return <Reference inside={`#${string(element.channel_id)}`} />;
    case "usergroup":
      return <Reference inside="!subteam|@group" />;
    case "broadcast":
      return <Reference inside={`!${string(element.range)}`} />;
    case "date":
      return <Reference inside={`!date^${string(element.timestamp)}^|${string(element.fallback)}`} />;
    default:
      return string(element.text) || string(element.value);
  }
}

function spans(section: Json): ComponentChild[] {
  return objects(section.elements).map((element) =>
    Object.entries(STYLES)
      .filter(([style]) => object(element.style)[style])
      .reduce<ComponentChild>((inner, [, tag]) => h(tag, null, inner), content(element)),
  );
}

function section(part: Json): ComponentChild {
  if (part.type === "rich_text_preformatted") return <pre dir="ltr">{spans(part)}</pre>;
  if (part.type === "rich_text_quote") return <blockquote dir="auto">{spans(part)}</blockquote>;
  if (part.type !== "rich_text_list") return <p dir="auto">{spans(part)}</p>;
  const style = { marginInlineStart: `${Math.max(0, Math.min(Number(part.indent) || 0, INDENT_MAX)) * 1.4}em` };
  const items = objects(part.elements).map((item) => h("li", null, spans(item)));
  return h(
    part.style === "ordered" ? "ol" : "ul",
    { dir: "auto", style, start: (Number(part.offset) || 0) + 1 },
    items,
  );
}

export function RichText({ block }: { block: Json }) {
  return <div class="prose">{objects(block.elements).map(section)}</div>;
}
