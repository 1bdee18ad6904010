// Turns markup into formatting as it is typed.

import { InputRule, inputRules, textblockTypeInputRule, wrappingInputRule } from "prosemirror-inputrules";
import { type EditorState, Selection } from "prosemirror-state";
import { findEmoji } from "../../state/emoji";
import { toMarkup } from "../../text/markup";
import { knownName, mayContinue } from "../../text/names";
import { MARKERS, parseSpans, STYLES, type StyleName } from "../lines";
import { inlineNodes, marks, nodes } from "./schema";

const EMOTICONS: Record<string, string> = {
  ":)": "slightly_smiling_face",
  ":(": "disappointed",
  ":D": "smile",
  ";)": "wink",
  ":P": "stuck_out_tongue",
  "<3": "heart",
};

/** Returns whether text at this position is part of a command, or of code whose closing marker is still to come. */
function isLiteral({ doc }: EditorState, position: number): boolean {
  const before = doc.textBetween(doc.resolve(position).start(), position);
  return /^\/[^\s/]+\s/.test(doc.child(0).textContent) || before.split("`").length % 2 === 0;
}

function styleRule(name: StyleName, marker = MARKERS[name]): InputRule {
  const [char, size] = [marker.charAt(0), marker.length];
  const outer = "*_~".replace(char, "");
  const boundary =
    name === "code" ? "(?<!`)" : String.raw`(?<=(?:^|[\s(\["“\ufffc\u3000-\u9fff\uff00-\uff20])[${outer}]{0,2})`;
  const pattern = new RegExp(String.raw`${boundary}[${char}]{${size}}(?!\s)[^${char}]+(?<!\s)[${char}]{${size}}$`);
  return new InputRule(pattern, (state, [whole], start, end, typed) => {
    const { tr, doc } = state;
    const close = start + whole.length - size;
    const isInCode = (at: number): boolean => doc.rangeHasMark(at, at + 1, marks.code);
    if (isLiteral(state, start) || isInCode(start) || (name !== "code" && isLiteral(state, end))) return null;
    if (typed) tr.insertText(typed, start + whole.length - typed.length, end);
    tr.delete(close, close + size).addMark(start, close, marks[name].create());
    const outside = marks[name].removeFromSet(doc.nodeAt(start)?.marks ?? []);
    return tr.delete(start, start + size).setStoredMarks(outside);
  });
}

/** Replaces a match with the elements of the markup that `convert` returns for it. */
function elementRule(pattern: RegExp, convert: (match: RegExpMatchArray) => string | undefined | false): InputRule {
  return new InputRule(
    pattern,
    (state, match, start, end) => {
      const spans = parseSpans((!isLiteral(state, start) && convert(match)) || "");
      if (spans.every(({ type }) => type === "text")) return null;
      const around = state.doc.resolve(end).marks();
      const content = inlineNodes(spans).map((node) =>
        node.mark(node.marks.reduce((set, mark) => mark.addToSet(set), around)),
      );
      return state.tr.replaceWith(start, end, content);
    },
    { inCodeMark: false },
  );
}

/** A name becomes an element at the first space after which it cannot grow: "@Sam " may still become "@Sam Young". */
const mention = new InputRule(
  /(?<!\S)[@＠#＃][^@＠#＃\ufffc]{1,100}\s$/,
  (state, [whole], start, end, typed) => {
    const found = !isLiteral(state, start) && !mayContinue(whole) && knownName(whole);
    const around = state.doc.nodeAt(start)?.marks ?? state.doc.resolve(end).marks();
    if (!found || marks.link.isInSet(around) || marks.code.isInSet(around)) return null;
    const { tr } = state;
    if (typed) tr.insertText(typed, start + whole.length - typed.length, end);
    const content = inlineNodes(parseSpans(found.markup)).map((node) => node.mark(around));
    return tr.replaceWith(start, start + found.length, content).setStoredMarks(state.storedMarks);
  },
  { inCodeMark: false },
);

/** By the time that a skin tone is typed, the name before it has become an element. */
const skinTone = new InputRule(/\ufffc:skin-tone-([2-6]):$/, ({ doc, tr }, [, tone], start, end) => {
  const emoji = doc.nodeAt(start);
  if (emoji?.attrs.span?.type !== "emoji") return null;
  const toned = inlineNodes(parseSpans(`:${emoji.attrs.span.name}::skin-tone-${tone}:`));
  return tr.replaceWith(
    start,
    end,
    toned.map((node) => node.mark(emoji.marks)),
  );
});

const closingFence = new InputRule(
  /\n?```$/,
  ({ tr }, _, start, end) => {
    if (tr.doc.resolve(end).nodeAfter) return null;
    tr.delete(start, end).insert(start + 1, nodes.paragraph.create());
    return tr.setSelection(Selection.near(tr.doc.resolve(start + 2)));
  },
  { inCode: "only" },
);

const fenceAfterText = new InputRule(/ ```$/, ({ tr }, _, start, end) => {
  if (tr.doc.resolve(start).node(-1).type === nodes.item) return null;
  return tr
    .delete(start, end)
    .split(start)
    .setBlockType(start + 2, start + 2, nodes.codeBlock, { isOnFenceLine: true });
});

export const typing = inputRules({
  rules: [
    ...STYLES.map((name) => styleRule(name)),
    styleRule("bold", "**"),
    wrappingInputRule(/^[-*•]\s$/, nodes.bullet),
    wrappingInputRule(
      /^([1-9]\d{0,2})\.\s$/,
      nodes.ordered,
      (match) => ({ start: Number(match[1]) }),
      (match, list) => list.attrs.start + list.childCount === Number(match[1]),
    ),
    wrappingInputRule(/^>\s$/, nodes.quote),
    textblockTypeInputRule(/^```$/, nodes.codeBlock, { isOnFenceLine: true }),
    fenceAfterText,
    closingFence,
    skinTone,
    elementRule(/(?<![\w:]):([^\s:]+):$/, ([whole, name = ""]) => findEmoji(name) && whole),
    elementRule(/(?<!\S)(\S{2,4})\s$/, ([, face = ""]) => Object.hasOwn(EMOTICONS, face) && `:${EMOTICONS[face]}: `),
    mention,
    elementRule(/\[[^[\]\ufffc]+\]\([^\s()\ufffc]+\)$/, ([whole]) => toMarkup(whole)),
  ],
});
