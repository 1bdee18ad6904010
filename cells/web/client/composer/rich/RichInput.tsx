// The message box on ProseMirror. It is loaded on demand.

import "../../main";
import { type JSX, render } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { history } from "prosemirror-history";
import type { Node } from "prosemirror-model";
import { AllSelection, EditorState, Selection, TextSelection, type Transaction } from "prosemirror-state";
import { EditorView, type NodeView } from "prosemirror-view";
import { EmojiGlyph } from "../../text/inline";
import { plainText } from "../../text/markup";
import type { Format, Input, InputProps } from "../input";
import { asLines, type Span, spanMarkup, type Written } from "../lines";
import { activeFormats, hasMark, isInCodeBlock, keys, toggleFormat, withinText } from "./editing";
import { editLink } from "./link";
import { highlightNames } from "./names";
import { beforePaste, clipboard, insertTyped, pasteSpecially } from "./paste";
import { fromDocument, marks, toDocument } from "./schema";
import { typing } from "./typing";

const PLUGINS = [typing, history(), ...keys];

function Atom({ span }: { span: Span }): JSX.Element {
  const markup = spanMarkup(span);
  return span.type === "emoji" ? (
    <EmojiGlyph name={markup.slice(1, -1)} />
  ) : (
    <bdi class="mention">{plainText(markup)}</bdi>
  );
}

function atom(node: Node): NodeView {
  const dom = document.createElement("span");
  render(<Atom span={node.attrs.span} />, dom);
  return { dom, destroy: () => render(null, dom) };
}

function stateOf(value: Written): EditorState {
  const doc = toDocument(asLines(value));
  return EditorState.create({ doc, selection: Selection.atEnd(doc), plugins: PLUGINS });
}

function textToComplete(state: EditorState): string {
  const { $from, from, empty } = state.selection;
  if (!empty || isInCodeBlock(state) || hasMark(state, marks.code)) return "";
  return ($from.start() > 1 ? "\n" : "") + state.doc.textBetween($from.start(), from, "", "\n");
}

/** When the focus returns, the browser puts the caret at the start. Chromium does so before it reports the focus. */
function restoreCaret(view: EditorView): void {
  const { anchorNode = null, anchorOffset, isCollapsed } = getSelection() ?? {};
  if (!view.dom.contains(anchorNode) || (isCollapsed && anchorOffset === 0)) view.focus();
}

class RichBox implements Input {
  readonly view: EditorView;
  /** The value that the document stands for. */
  private value: Written;

  constructor(
    mount: HTMLElement,
    private props: InputProps,
  ) {
    this.value = props.value;
    this.view = new EditorView(
      { mount },
      {
        ...clipboard,
        state: stateOf(this.value),
        nodeViews: { atom },
        decorations: highlightNames,
        dispatchTransaction: (tr) => this.apply(tr),
        handleKeyDown: (_, event) => {
          this.props.onKey(event);
          return event.defaultPrevented;
        },
        handlePaste: pasteSpecially,
        handleDOMEvents: {
          focus: restoreCaret,
          keydown: (_, event) => this.onKeyDown(event),
          beforeinput: (_, event) => this.onBeforeInput(event),
          paste: (_, event) => {
            beforePaste(event);
            this.props.onPaste?.(event);
          },
          // The pane attaches dropped files.
          drop: (_, event) => Boolean(event.dataTransfer?.files.length),
          click: (_, event) => event.preventDefault(),
        },
      },
    );
    if (this.value) props.onActive(activeFormats(this.view.state));
  }

  /** A value from elsewhere replaces the document and its history, so that undo does not restore a sent message. */
  update(props: InputProps): void {
    const hasLearntNames = props.value === this.props.value && props.mentions.join() !== this.props.mentions.join();
    this.props = props;
    if (hasLearntNames) this.view.updateState(this.view.state);
    if (props.value === this.value) return;
    this.value = props.value;
    this.view.updateState(stateOf(this.value));
    props.onCaret("");
    props.onActive(activeFormats(this.view.state));
  }

  focus(): void {
    this.view.focus();
  }

  insert(typed: string, replaced?: number): void {
    insertTyped(this.view, typed, replaced);
    this.focus();
  }

  toggle(format: Format): void {
    const { view } = this;
    this.focus();
    if (!view.state.selection.empty) view.dispatch(view.state.tr.setSelection(withinText(view.state)));
    if (format === "link") editLink(view);
    else toggleFormat(format)(view.state, view.dispatch);
  }

  isInCodeBlock(): boolean {
    return isInCodeBlock(this.view.state);
  }

  setLanguage(language: string): void {
    const { tr, selection } = this.view.state;
    this.view.dispatch(tr.setNodeAttribute(selection.$from.before(), "language", language));
  }

  private apply(tr: Transaction): void {
    if (tr.docChanged && this.props.isLocked) return;
    const state = this.view.state.apply(tr);
    this.view.updateState(state);
    if (tr.docChanged) {
      this.value = fromDocument(state.doc);
      this.props.onChange(this.value);
    }
    this.props.onCaret(tr.docChanged ? textToComplete(state) : "");
    this.props.onActive(activeFormats(state));
  }

  /** The browser reports a new selection in a later task, which the next input can precede. */
  private readSelection(): void {
    const { view } = this;
    const { anchorNode, anchorOffset = 0, focusNode, focusOffset = 0 } = getSelection() ?? {};
    if (
      view.composing ||
      !anchorNode ||
      !focusNode ||
      ![anchorNode, focusNode].every((node) => view.dom.contains(node))
    )
      return;
    const { doc, tr, selection } = view.state;
    const [anchor, head] = [view.posAtDOM(anchorNode, anchorOffset), view.posAtDOM(focusNode, focusOffset)];
    if (Math.max(anchor, head) > doc.content.size) return;
    const isAll = Math.abs(head - anchor) === doc.content.size && this.value !== "";
    const actual = isAll ? new AllSelection(doc) : TextSelection.between(doc.resolve(anchor), doc.resolve(head));
    if (!actual.eq(selection)) view.dispatch(tr.setSelection(actual));
  }

  private onKeyDown(event: KeyboardEvent): boolean {
    if (event.keyCode !== 229) this.readSelection();
    // ProseMirror would prevent the default of Escape, which closes the thread.
    if (event.key === "Escape") this.props.onKey(event);
    return event.key === "Escape";
  }

  private onBeforeInput(event: InputEvent): void {
    const text = event.inputType === "insertText" && event.cancelable && !this.view.composing ? (event.data ?? "") : "";
    const hasMarkup = text.length > 2 && /[*_~`\n]|^(>|-|\d+\.) /.test(text);
    if (hasMarkup || this.props.isLocked) event.preventDefault();
    if (!hasMarkup) return;
    this.readSelection();
    insertTyped(this.view, text);
  }
}

export function RichInput(props: InputProps): JSX.Element {
  const { input, label, placeholder = label, value, isLocked, aria } = props;
  const mount = useRef<HTMLDivElement>(null);
  const box = useRef<RichBox>(null);
  useLayoutEffect(() => {
    box.current = mount.current && new RichBox(mount.current, props);
    input.current = box.current;
    // While the box is in the document, destroying it would force a layout.
    return () => queueMicrotask(() => box.current?.view.destroy());
  }, []);
  useLayoutEffect(() => box.current?.update(props));
  return (
    // biome-ignore lint/a11y/useSemanticElements: a text area cannot show formatting.
    <div
      ref={mount}
      class="message-input prose"
      role="textbox"
      tabIndex={0}
      dir="auto"
      aria-multiline
      aria-label={label}
      aria-readonly={isLocked}
      data-placeholder={value ? undefined : placeholder}
      {...aria}
    />
  );
}
