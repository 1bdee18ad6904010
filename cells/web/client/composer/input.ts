// What the plain and the rich message box have in common.

import type { RefObject } from "preact";
import type { StyleName, Written } from "./lines";

export type Format = StyleName | "link" | "ordered" | "bullet" | "quote" | "codeBlock";

export interface Input {
  focus(): void;
  /** Inserts text with markup in place of the selection and of `replaced` characters before it. */
  insert(typed: string, replaced?: number): void;
  toggle(format: Format): void;
  isInCodeBlock(): boolean;
  setLanguage?(language: string): void;
}

/** The formats at the caret. */
export interface Active {
  formats: Format[];
  language?: string;
}

export interface InputProps {
  input: RefObject<Input | null>;
  label: string;
  /** The default is the label. */
  placeholder?: string;
  value: Written;
  /** The mentions in the value. They also change when a name becomes known. */
  mentions: string[];
  isLocked?: boolean;
  aria: Record<string, string | undefined>;
  onChange(value: Written): void;
  /** Receives the text before the caret after typing, or an empty string if nothing is to be completed. */
  onCaret(before: string): void;
  onActive(active: Active): void;
  /** The box ignores a key or a paste whose default these prevent. */
  onKey(event: KeyboardEvent): void;
  onPaste?(event: ClipboardEvent): void;
}

/** On a touch screen, Enter adds a line, and focusing the box would open the keyboard. */
export const isTouchScreen = (): boolean => matchMedia("(pointer: coarse)").matches;
