// Dialogs, popovers, menus and toasts. Native <dialog> elements trap and restore the focus.

import { signal } from "@preact/signals";
import { type IconNode, X } from "lucide";
import { type ComponentChildren, Fragment } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { explain } from "../state/errors";
import { isNarrow } from "../state/router";
import { addDialogEntry } from "./back";
import { Button, IconButton } from "./controls";
import { Icon } from "./Icon";
import { t } from "./i18n";
import { hasUnsavedInput } from "./unsaved";

const TOAST_MS = 5000;
const EDGE_PX = 8;

const overlay = signal<{ content: ComponentChildren; id: number } | undefined>(undefined);
/** A question above the current dialog. */
const asked = signal<(ConfirmationProps & { id: number }) | undefined>(undefined);
const toastText = signal("");
let shownCount = 0;
let toastTimer: ReturnType<typeof setTimeout> | undefined;

/**
 * Chromium returns the focus to a text field but leaves the caret in the closed dialog. The field then ignores keys, and
 * if it is empty also clicks. Focusing it anew brings the caret back.
 */
function closeDialog(dialog: HTMLDialogElement | null): void {
  const before = document.activeElement;
  dialog?.close();
  const field = document.activeElement;
  if (field === before || !(field instanceof HTMLElement) || !field.matches("input, textarea, :read-write")) return;
  field.blur();
  field.focus({ preventScroll: true });
}

/** Shows a dialog or popover in place of the current one. */
export function show(content: ComponentChildren): void {
  closeOverlay();
  overlay.value = { content, id: ++shownCount };
}

export function closeOverlay(): void {
  asked.peek()?.answer(false);
  // Closing at once returns the focus before the caller moves it elsewhere.
  closeDialog(document.querySelector(".overlay > dialog"));
  overlay.value = undefined;
}

/**
 * Call it before a request. The result closes the present dialog, unless the user has left that in the meantime, and
 * returns whether it did.
 */
export function closer(): () => boolean {
  const shown = overlay.peek();
  return () => {
    if (overlay.peek() !== shown) return false;
    closeOverlay();
    return true;
  };
}

export function toast(text: string): void {
  toastText.value = text;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => {
    toastText.value = "";
  }, TOAST_MS);
}

/** Shows the error if an action fails. */
export function reporting(action: Promise<unknown>): void {
  action.catch((error) => toast(explain(error)));
}

/** Returns whether it has worked. Unlike `navigator.clipboard`, this passes the HTML on as it is. */
function copyWithHtml(text: string, html: string): boolean {
  let isWritten = false;
  const write = (event: ClipboardEvent): void => {
    event.preventDefault();
    event.stopPropagation();
    event.clipboardData?.setData("text/plain", text);
    event.clipboardData?.setData("text/html", html);
    isWritten = true;
  };
  document.addEventListener("copy", write, true);
  document.execCommand("copy");
  document.removeEventListener("copy", write, true);
  return isWritten;
}

/** Copies text. Browsers have no clipboard on plain HTTP, so the text is then shown for copying by hand. */
export async function copy(text: string, done: string, html?: string): Promise<void> {
  try {
    if (!html || !copyWithHtml(text, html)) await navigator.clipboard.writeText(text);
    toast(done);
  } catch {
    prompt(t("Copy this:"), text);
  }
}

const showAboveDialogs = (element: HTMLElement | null) =>
  queueMicrotask(() => element?.isConnected && element.showPopover());

export function Overlays() {
  return (
    <div class="overlay">
      {overlay.value && <Fragment key={overlay.value.id}>{overlay.value.content}</Fragment>}
      <div class="question">{asked.value && <Confirmation key={asked.value.id} {...asked.value} />}</div>
      <div role="status">
        {toastText.value && (
          <p key={toastText.value} class="toast" popover="manual" ref={showAboveDialogs}>
            {toastText.value}
          </p>
        )}
      </div>
    </div>
  );
}

interface LayerProps {
  label: string;
  look?: string;
  /** The element next to which a popover opens. */
  anchor?: Element;
  onClose?(): void;
  onKeyDown?(event: KeyboardEvent): void;
  children: ComponentChildren;
}

const overflows = (dialog: HTMLElement): boolean => dialog.getBoundingClientRect().bottom > innerHeight;

function place(dialog: HTMLElement, anchor: DOMRect): void {
  const { offsetWidth: width, offsetHeight: height } = dialog;
  const below = anchor.bottom + 4;
  const top = below + height + EDGE_PX > innerHeight ? anchor.top - height - 4 : below;
  const left = anchor.left + width + EDGE_PX > innerWidth ? anchor.right - width : anchor.left;
  dialog.style.setProperty("--top", `${Math.max(EDGE_PX, top)}px`);
  dialog.style.setProperty("--left", `${Math.max(EDGE_PX, left)}px`);
}

/** A modal surface without a title bar. It closes on Escape, and on a press outside it unless it has input. */
export function Layer({ label, look = "", anchor, onClose = closeOverlay, onKeyDown, children }: LayerProps) {
  const ref = useRef<HTMLDialogElement>(null);
  // On a phone, a menu is a sheet that covers the page.
  useLayoutEffect(() => void (isNarrow.peek() && addDialogEntry()), []);
  useLayoutEffect(() => {
    const dialog = ref.current;
    const rectangle = anchor?.getBoundingClientRect();
    dialog?.showModal();
    if (dialog && rectangle) place(dialog, rectangle);
    // Content that arrives later must not push a popover off the screen.
    const observer = new ResizeObserver(() => dialog && rectangle && overflows(dialog) && place(dialog, rectangle));
    if (dialog) observer.observe(dialog);
    return () => {
      observer.disconnect();
      closeDialog(dialog);
    };
  }, [anchor]);
  return (
    <dialog
      ref={ref}
      class={`${anchor ? "popover" : "dialog"} ${look}`}
      aria-label={label}
      onKeyDown={onKeyDown}
      onCancel={(event) => {
        if (event.target !== ref.current) return;
        event.preventDefault();
        // The page sends this event itself for Back, with which the user may have meant to leave the page.
        if (event.isTrusted || !hasUnsavedInput(ref.current)) onClose();
        else void askToDiscard().then((isYes) => isYes && onClose());
      }}
      onMouseDown={(event) => {
        if (event.target !== ref.current) return;
        // The press would take the focus from the element that has just got it back.
        event.preventDefault();
        if (!hasUnsavedInput(ref.current)) onClose();
      }}
    >
      <div>{children}</div>
    </dialog>
  );
}

export function Dialog({ children, ...layer }: LayerProps) {
  useLayoutEffect(addDialogEntry, []);
  return (
    <Layer {...layer}>
      <div class="dialog-title">
        <h2 dir="auto">{layer.label}</h2>
        <IconButton icon={X} label={t("Close")} onClick={layer.onClose ?? closeOverlay} />
      </div>
      <div class="dialog-body">{children}</div>
    </Layer>
  );
}

interface Question {
  title: string;
  body: ComponentChildren;
  yes: string;
  no?: string;
  look?: string;
}

interface ConfirmationProps {
  question: Question;
  /** Whether Enter declines at first. */
  isCautious?: boolean;
  answer(isYes: boolean): void;
}

function Confirmation({ question, isCautious = false, answer }: ConfirmationProps) {
  const { title, body, yes, no = t("Cancel"), look = "danger" } = question;
  return (
    <Dialog label={title} onClose={() => answer(false)}>
      <div>{body}</div>
      <div class="dialog-actions">
        <Button autofocus={isCautious} onClick={() => answer(false)}>
          {no}
        </Button>
        <Button look={look} autofocus={!isCautious} onClick={() => answer(true)}>
          {yes}
        </Button>
      </div>
    </Dialog>
  );
}

export function confirmThen(question: Question, act: () => void): void {
  const answer = (isYes: boolean): void => {
    closeOverlay();
    if (isYes) act();
  };
  show(<Confirmation question={question} answer={answer} />);
}

/** Interrupts an action with a question. The current dialog stays open below it, and a repeated Enter declines. */
export function ask(question: Question): Promise<boolean> {
  asked.peek()?.answer(false);
  return new Promise((resolve) => {
    const answer = (isYes: boolean): void => {
      closeDialog(document.querySelector(".question > dialog"));
      asked.value = undefined;
      resolve(isYes);
    };
    asked.value = { question, answer, isCautious: true, id: ++shownCount };
  });
}

export const askToDiscard = (): Promise<boolean> =>
  ask({
    title: t("Discard your changes?"),
    body: t("This page has changes that are not saved."),
    yes: t("Discard"),
    no: t("Keep editing"),
  });

/** Moves the focus among the elements that match a selector. Returns whether the key was an arrow key. */
export function moveFocus(event: KeyboardEvent, selector: string, steps: Record<string, number>): boolean {
  const step = steps[event.key];
  if (!step) return false;
  const all = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(selector)];
  const index = all.indexOf(document.activeElement as HTMLElement);
  all[index < 0 ? 0 : index + step]?.focus();
  event.preventDefault();
  return true;
}

export interface MenuItem {
  label: string;
  icon?: IconNode;
  isDanger?: boolean;
  act(): void;
}

function onMenuKey(event: KeyboardEvent): void {
  const all = [...(event.currentTarget as Element).querySelectorAll("button")];
  const at = all.indexOf(event.target as HTMLButtonElement);
  const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  all.at(next % all.length)?.focus();
}

/** Opens a menu next to the control that received an event. */
export function showMenu(event: Event, label: string, items: (MenuItem | false | undefined)[]): void {
  const entry = (item: MenuItem) => (
    <button
      type="button"
      role="menuitem"
      class={item.isDanger ? "danger" : undefined}
      onClick={() => {
        closeOverlay();
        item.act();
      }}
    >
      {item.icon && <Icon of={item.icon} size={16} />}
      <bdi>{item.label}</bdi>
    </button>
  );
  show(
    <Layer label={label} anchor={event.currentTarget as Element}>
      <div class="menu" role="menu" onKeyDown={onMenuKey}>
        {items.map((item) => item && entry(item))}
      </div>
    </Layer>,
  );
}
