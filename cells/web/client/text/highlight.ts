// The syntax highlighter, which is loaded on demand. It creates elements, never HTML text.

import "../main";
import { common, createLowlight } from "lowlight";
import { type ComponentChild, h } from "preact";

const lowlight = createLowlight(common);
type TreeNode = ReturnType<typeof lowlight.highlight>["children"][number];

function element(node: TreeNode): ComponentChild {
  if (node.type !== "element") return node.type === "text" ? node.value : null;
  const classes = [node.properties.className].flat().filter((name) => String(name).startsWith("hljs-"));
  return h("span", { class: classes.join(" ") }, node.children.map(element));
}

/** Returns nothing for an unknown language. */
export const highlight = (text: string, language: string): ComponentChild[] | undefined =>
  lowlight.registered(language) ? lowlight.highlight(language, text).children.map(element) : undefined;
