// Decides whether a key is text, a shortcut or an input method's, and sends text to the right message box.
//
// The focused element cannot decide this. A click, or a dialog that closes, also leaves the focus on a message, and
// "everyone" would then edit that message with its first letter and change it with the others.

import { latinKey } from "./keyNames";

const FIELD = "input:not([type=checkbox], [type=radio]), textarea, select, [contenteditable]";
/** An edit that is being saved takes no more text. */
const SAVING = ".editor.inline :is([readonly], [aria-readonly=true])";
/** Safari ends a composition before it reports the key that did so. Only this key code marks that key. */
const INPUT_METHOD_CODE = 229;

let hasMoved = false;
let lastBox: Element | undefined;

/** Returns whether the user has moved the focus by keyboard, and has not clicked or written a message since. */
export const hasMovedByKeyboard = (): boolean => hasMoved;

export const visible = (scope: ParentNode, selector: string): HTMLElement[] =>
  [...scope.querySelectorAll<HTMLElement>(selector)].filter(
    (one) => one.offsetParent && getComputedStyle(one).visibility === "visible",
  );

/** Returns the box of an element's editor or pane. Among several, it is the one that had the focus last. */
function boxFor(target: Element): HTMLElement | undefined {
  const own = target.closest(".editor")?.querySelector<HTMLElement>(".message-input");
  if (own && !own.matches(SAVING)) return own;
  const all = visible(target.closest(".pane") ?? document, ".composer .message-input");
  return all.find((one) => one === lastBox) ?? all.at(-1);
}

/** Moves the focus to the message box if a key would write something. The browser then delivers the key there. */
export function typeInMessageBox(event: KeyboardEvent): boolean {
  const target = event.target as Element;
  if (event.defaultPrevented || (target.closest(`${FIELD}, dialog`) && !target.matches(SAVING))) return false;
  const isCommand = (event.ctrlKey || event.metaKey) && !event.getModifierState("AltGraph");
  const writes = isCommand ? latinKey(event) === "v" : /^(\S|Dead|Process)$/u.test(event.key);
  // In the middle of a sentence, a space must not press the button that was clicked last.
  const continues = !hasMoved && /^( |Backspace)$/.test(event.key) && !target.matches("audio, video");
  const box = (writes || continues) && boxFor(target);
  if (!box || !(writes || (box instanceof HTMLTextAreaElement ? box.value : box.textContent))) return false;
  box.focus();
  return document.activeElement === box;
}

function onKey(event: KeyboardEvent): void {
  const target = event.target as Element;
  if ((event.isComposing || event.keyCode === INPUT_METHOD_CODE) && target.closest(FIELD)) {
    // The default would close a dialog. The rich editor needs the other keys to follow the composition.
    if (event.key === "Escape") event.preventDefault();
    if (event.key === "Escape" || !target.closest(".message-input")) event.stopImmediatePropagation();
    return;
  }
  if (target.closest("dialog") || (event.altKey && event.key === "Tab")) return;
  const isStep = /^(Arrow|Home|End|Page)/.test(event.key) && !event.altKey && !target.closest(FIELD);
  if ((isStep || /^(Tab|F6)$/.test(event.key)) && !event.ctrlKey && !event.metaKey) hasMoved = true;
  else if (!hasMoved && typeInMessageBox(event)) event.stopPropagation();
}

/** Sees each key before any other handler does, until the signal aborts. */
export function watchTyping(signal: AbortSignal): void {
  const early = { signal, capture: true };
  const isInBox = ({ target }: Event): boolean => (target as Element).matches(".composer .message-input");
  const endShortcuts = (event: Event): void => {
    if (event.type === "pointerdown" || isInBox(event)) hasMoved = false;
  };
  const rememberBox = (event: Event): void => {
    if (isInBox(event)) lastBox = event.target as Element;
  };
  addEventListener("keydown", onKey, early);
  addEventListener("pointerdown", endShortcuts, early);
  addEventListener("beforeinput", endShortcuts, early);
  addEventListener("focusin", rememberBox, early);
}
