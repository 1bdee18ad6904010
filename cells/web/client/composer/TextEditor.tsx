// The text area for writing and editing messages, with completion and formatting keys.

import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { useChoices } from "../ui/choices";
import { complete } from "./completions";

const FORMAT_KEYS: Record<string, string> = { b: "*", i: "_", e: "`" };

/** On a touch screen, Enter adds a line, and focusing the text area would open the keyboard. */
export const isTouchScreen = () => matchMedia("(pointer: coarse)").matches;

/** Replaces the selection as if the user had typed, so that undo keeps working. */
export function insertText(area: HTMLTextAreaElement | null, text: string): void {
  if (!area) return;
  area.focus();
  if (document.execCommand("insertText", false, text)) return;
  area.setRangeText(text, area.selectionStart, area.selectionEnd, "end");
  area.dispatchEvent(new Event("input"));
}

/** Puts markers around the selection, and keeps it selected. */
export function wrapSelection(area: HTMLTextAreaElement | null, open: string, close = open): void {
  if (!area) return;
  const start = area.selectionStart;
  const selected = area.value.slice(start, area.selectionEnd).trimEnd();
  area.selectionEnd = start + selected.length;
  insertText(area, open + selected + close);
  area.setSelectionRange(start + open.length, start + open.length + selected.length);
}

interface Props {
  area: RefObject<HTMLTextAreaElement>;
  label: string;
  text: string;
  isLocked?: boolean;
  onText(text: string): void;
  onSubmit(): void;
  /** Receives the keys that the editor does not use. */
  onKey(event: KeyboardEvent): void;
  onPaste?(event: ClipboardEvent): void;
}

export function TextEditor({ area, label, text, isLocked, onText, onSubmit, onKey, onPaste }: Props) {
  /** The caret after the last input. It is 0 while no suggestions are wanted. */
  const [caret, setCaret] = useState(0);
  const { word, suggestions } = complete(text.slice(0, caret));
  const choices = suggestions.map(({ text: replacement, content }) => ({
    key: replacement,
    content,
    pick() {
      area.current?.setSelectionRange(caret - word.length, caret);
      insertText(area.current, `${replacement} `);
    },
  }));
  const completion = useChoices("Suggestions", choices, word);
  useLayoutEffect(() => {
    const element = area.current;
    if (!element || CSS.supports("field-sizing", "content")) return;
    element.style.height = "auto";
    element.style.height = `${element.scrollHeight}px`;
  }, [text]);
  const onKeyDown = (event: KeyboardEvent) => {
    // Safari reports the Enter that ends a composition with the key code 229.
    if (event.isComposing || event.keyCode === 229 || completion.onKey(event, ["Enter", "Tab"])) return;
    const hasModifier = event.ctrlKey || event.metaKey;
    const marker = hasModifier && !event.shiftKey && !event.altKey ? FORMAT_KEYS[event.key] : undefined;
    const isInCode = text.slice(0, area.current?.selectionStart).split("```").length % 2 === 0;
    if (marker) wrapSelection(area.current, marker);
    else if (event.key === "Escape" && choices.length > 0) setCaret(0);
    else if (event.key === "Enter" && (hasModifier || !(event.shiftKey || isInCode || isTouchScreen()))) onSubmit();
    else return onKey(event);
    event.preventDefault();
  };
  return (
    <>
      {completion.list}
      <textarea
        ref={area}
        rows={1}
        dir="auto"
        value={text}
        readOnly={isLocked}
        aria-label={label}
        placeholder={label}
        {...completion.aria}
        onInput={({ currentTarget }) => {
          onText(currentTarget.value);
          setCaret(currentTarget.selectionStart);
        }}
        onKeyUp={(event) => /^(Arrow(Left|Right)|Home|End)$/.test(event.key) && setCaret(0)}
        onClick={() => setCaret(0)}
        onBlur={() => setCaret(0)}
        onKeyDown={onKeyDown}
        onPaste={onPaste}
      />
    </>
  );
}
