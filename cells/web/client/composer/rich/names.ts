// Highlights the names that are still plain text but will be sent as mentions, however they got into the document.

import type { EditorState } from "prosemirror-state";
import { Decoration, DecorationSet } from "prosemirror-view";
import { typedNames } from "../../text/markup";
import { knownName } from "../../text/names";
import { marks, nodes } from "./schema";

export function highlightNames({ doc }: EditorState): DecorationSet {
  const found: Decoration[] = [];
  doc.descendants((node, position) => {
    const isLiteral = marks.code.isInSet(node.marks) || marks.link.isInSet(node.marks);
    for (const { index, text } of isLiteral ? [] : typedNames(node.text ?? "")) {
      const length = knownName(text)?.length;
      if (length) found.push(Decoration.inline(position + index, position + index + length, { class: "mention" }));
    }
    return node.type !== nodes.codeBlock;
  });
  return DecorationSet.create(doc, found);
}
