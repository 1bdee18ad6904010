// The editor's commands and keys.

import {
  baseKeymap,
  chainCommands,
  exitCode,
  joinTextblockBackward,
  liftEmptyBlock,
  newlineInCode,
  splitBlockKeepMarks,
  toggleMark,
} from "prosemirror-commands";
import { redo, undo } from "prosemirror-history";
import { undoInputRule } from "prosemirror-inputrules";
import { keymap } from "prosemirror-keymap";
import type { MarkType, Node, NodeType } from "prosemirror-model";
import { liftListItem, sinkListItem, splitListItem, wrapInList } from "prosemirror-schema-list";
import { type Command, type EditorState, Selection, TextSelection } from "prosemirror-state";
import { isLanguage } from "../../text/languages";
import type { Active, Format } from "../input";
import { STYLES, textSpans } from "../lines";
import { inlineNodes, isList, marks, nodes, schema } from "./schema";

export const isInCodeBlock = ({ selection }: EditorState): boolean => selection.$from.parent.type === nodes.codeBlock;

export function hasMark({ selection, storedMarks, doc }: EditorState, type: MarkType): boolean {
  const { empty, $from, from, to } = selection;
  return empty ? Boolean(type.isInSet(storedMarks ?? $from.marks())) : doc.rangeHasMark(from, to, type);
}

export function activeFormats(state: EditorState): Active {
  const { $from, $to } = state.selection;
  const around = [$from.node(1), $from.blockRange($to, isList)?.parent, $from.parent].map((node) => node?.type);
  const inline = [...STYLES, "link" as const].filter((name) => hasMark(state, marks[name]));
  const blocks = (["quote", "bullet", "ordered", "codeBlock"] as const).filter((name) => around.includes(nodes[name]));
  return { formats: [...inline, ...blocks], language: $from.parent.attrs.language };
}

const toggleList =
  (type: NodeType): Command =>
  (state, dispatch) => {
    const { $from, $to } = state.selection;
    const range = $from.blockRange($to, isList);
    if (!range) return wrapInList(type)(state, dispatch);
    if (range.parent.type === type) return liftListItem(nodes.item)(state, dispatch);
    dispatch?.(state.tr.setNodeMarkup($from.before(range.depth), type));
    return true;
  };

const toggleQuote: Command = ({ selection: { $from, $to }, tr }, dispatch) => {
  const range = $from.blockRange($to, ({ type }) => type === nodes.quote || type === nodes.doc);
  if (!range || !nodes.quote.validContent(tr.doc.slice(range.start, range.end).content)) return false;
  dispatch?.(range.depth > 0 ? tr.lift(range, 0) : tr.wrap(range, [{ type: nodes.quote }]));
  return true;
};

export const paragraphs = (text: string): Node[] =>
  text.split(/\r\n?|\n/).map((line) => nodes.paragraph.create(null, inlineNodes(textSpans(line))));

/** The selected lines become one block, and a block becomes its lines. */
const toggleCodeBlock: Command = (state, dispatch) => {
  const {
    selection: { $from, $to },
    tr,
  } = state;
  const range = $from.blockRange($to, ({ type }) => type === nodes.quote || type === nodes.doc);
  if (!range) return false;
  const text = tr.doc.textBetween(range.start, range.end, "\n");
  const content = isInCodeBlock(state)
    ? paragraphs(text)
    : nodes.codeBlock.create(null, text ? schema.text(text) : null);
  tr.replaceWith(range.start, range.end, content);
  dispatch?.(tr.setSelection(Selection.near(tr.doc.resolve(tr.mapping.map(range.end)), -1)));
  return true;
};

export function toggleFormat(format: Exclude<Format, "link">): Command {
  if (format === "bullet" || format === "ordered") return toggleList(nodes[format]);
  if (format === "quote") return toggleQuote;
  return format === "codeBlock" ? toggleCodeBlock : toggleMark(marks[format], null, { removeWhenPresent: false });
}

/** Enter right after the opening fence only ends that line, which may name a language. */
const endFenceLine: Command = (state, dispatch) => {
  const { $from } = state.selection;
  const name = $from.parent.textContent;
  if (!$from.parent.attrs.isOnFenceLine || $from.parent.attrs.language || (name && !isLanguage(name))) return false;
  dispatch?.(state.tr.delete($from.start(), $from.end()).setNodeMarkup($from.before(), null, { language: name }));
  return true;
};

const leaveLastCodeBlock: Command = (state, dispatch) =>
  state.selection.eq(Selection.atEnd(state.doc)) && exitCode(state, dispatch);

const leaveInlineCode: Command = (state, dispatch) => {
  const { $from, empty } = state.selection;
  if (!empty || $from.nodeAfter || !hasMark(state, marks.code)) return false;
  dispatch?.(state.tr.removeStoredMark(marks.code).insertText(" "));
  return true;
};

const removeBlockFormat: Command = (state, dispatch, view) => {
  const { $from, empty } = state.selection;
  if (!empty || $from.parentOffset > 0) return false;
  if (isInCodeBlock(state)) return toggleCodeBlock(state, dispatch);
  return $from.depth === 1 ? joinTextblockBackward(state, dispatch, view) : liftListItem(nodes.item)(state, dispatch);
};

/** Commands on blocks need a selection within them, which "select all" is not. */
export function withinText({ selection: { $from, $to } }: EditorState): Selection {
  return TextSelection.between($from, $to);
}

const newLine = chainCommands(
  endFenceLine,
  newlineInCode,
  splitListItem(nodes.item),
  liftEmptyBlock,
  splitBlockKeepMarks,
);

export const keys = [
  keymap({
    Enter: newLine,
    "Shift-Enter": newLine,
    Backspace: chainCommands(undoInputRule, removeBlockFormat),
    Tab: sinkListItem(nodes.item),
    "Shift-Tab": liftListItem(nodes.item),
    ArrowDown: leaveLastCodeBlock,
    ArrowRight: chainCommands(leaveLastCodeBlock, leaveInlineCode),
    "Mod-z": chainCommands(undoInputRule, undo),
    "Shift-Mod-z": redo,
    "Mod-y": redo,
  }),
  keymap(baseKeymap),
];
