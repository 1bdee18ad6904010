// Text that enters the editor all at once: from the clipboard, a suggestion, dictation or a text expander.

import { DOMParser, Fragment, type ParseOptions, Slice } from "prosemirror-model";
import type { EditorProps, EditorView } from "prosemirror-view";
import { safeUrl } from "../../text/markup";
import { asLines } from "../lines";
import { prepareCopied } from "./copied";
import { isInCodeBlock, paragraphs } from "./editing";
import { withStructure } from "./office";
import { marks, nodes, schema, toDocument } from "./schema";

/** Paragraphs at its ends join the text around the caret. */
function opened(content: Fragment): Slice {
  const [first, last] = [content.firstChild, content.lastChild];
  return new Slice(content, Number(first?.type === nodes.paragraph), Number(last?.type === nodes.paragraph));
}

const sliceOf = (typed: string): Slice => opened(toDocument(asLines(typed)).content);

/** Replaces the selection, and `replaced` characters before it, with text that may have markup. */
export function insertTyped({ state, dispatch }: EditorView, typed: string, replaced = 0): void {
  const { from, $from } = state.selection;
  const tr = state.tr.delete(from - replaced, from);
  if (isInCodeBlock(state)) tr.insertText(typed);
  else tr.replaceSelection(sliceOf(typed));
  for (const mark of $from.marks()) tr.addMark(from - replaced, tr.selection.from, mark);
  dispatch(tr.scrollIntoView());
}

/** Handles the pastes that need more than the schema. Returns whether it did. */
export function pasteSpecially(view: EditorView, { clipboardData }: ClipboardEvent): boolean {
  const { selection, tr } = view.state;
  const text = clipboardData?.getData("text/plain") ?? "";
  // The HTML of a code editor would lose its indentation.
  if (clipboardData?.types.includes("vscode-editor-data")) return view.pasteText(text);
  const href = !/\s/.test(text) && safeUrl(text);
  const selected = tr.doc.textBetween(selection.from, selection.to);
  if (!href || !selected || selected.includes("://") || isInCodeBlock(view.state)) return false;
  view.dispatch(tr.addMark(selection.from, selection.to, marks.link.create({ href })));
  return true;
}

/** An open code block would join the text at the caret, and its columns would no longer line up. */
const startsWithTable = ({ content: { firstChild } }: Slice): boolean =>
  firstChild?.type === nodes.codeBlock && firstChild.textContent.startsWith("| ");

class CopiedHtmlParser extends DOMParser {
  /** The text of the paste in progress. ProseMirror gives its parser only the HTML. */
  plain = "";

  override parseSlice(dom: Node, options?: ParseOptions): Slice {
    if (dom instanceof Element) prepareCopied(dom, this.plain);
    this.plain = "";
    return super.parseSlice(dom, options);
  }
}

const clipboardParser = new CopiedHtmlParser(schema, DOMParser.fromSchema(schema).rules);

/** Call it before ProseMirror handles a paste. */
export function beforePaste({ clipboardData }: ClipboardEvent): void {
  clipboardParser.plain = clipboardData?.getData("text/plain") ?? "";
}

export const clipboard: EditorProps = {
  clipboardParser,
  // This is no sanitiser: the HTML is parsed in an inert document. Even there, the page's policy blocks and
  // reports styles and handlers.
  transformPastedHTML: (html) =>
    withStructure(
      html
        .replace(/<(\/?)style\b/gi, "<$1title")
        .replace(/<[a-z][^<>]*>/gi, (tag) => tag.replace(/\s(style|on\w+)=/gi, " data-$1=")),
    ),
  // Pasted logs and paths are full of markers, so only text with a code block counts as markup.
  clipboardTextParser: (text, _, isPlain) =>
    !isPlain && /^```/m.test(text)
      ? sliceOf(text.replaceAll("\r", ""))
      : new Slice(Fragment.from(paragraphs(text)), 1, 1),
  transformPasted: (slice) =>
    slice.openStart + slice.openEnd > 0 && !startsWithTable(slice) ? slice : opened(slice.content),
  clipboardTextSerializer: ({ content }) => content.textBetween(0, content.size, "\n"),
};
