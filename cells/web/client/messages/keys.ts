// The keys that move between messages and act on the focused one.

import type { RefObject } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { inboxActions } from "../inbox/menu";
import { latinKey } from "../navigation/keyNames";
import { hasMovedByKeyboard } from "../navigation/typing";
import { myId } from "../state/http";
import { withChanges } from "../state/pending";
import { isAdmin } from "../state/rights";
import { conversationPath, navigate } from "../state/router";
import type { Timeline } from "../state/timeline";
import { canEdit, confirmDelete, editing } from "./actions";
import type { Row } from "./rows";

const PAGE_ROWS = 10;
const STEPS: Record<string, number> = {
  ArrowUp: -1,
  ArrowDown: 1,
  PageUp: -PAGE_ROWS,
  PageDown: PAGE_ROWS,
  Home: -Infinity,
  End: Infinity,
};
export const MESSAGE = "article[data-us]";

/** Returns the message that a key applies to. Fields and editors within a message keep their keys. */
function articleOf(event: KeyboardEvent): HTMLElement | null {
  const target = event.target as HTMLElement;
  if (event.defaultPrevented || event.altKey || event.ctrlKey || event.metaKey || target.closest(".editor"))
    return null;
  return target.matches(`${MESSAGE}, a, button`) ? target.closest(MESSAGE) : null;
}

function focusArticle(article: HTMLElement | null | undefined): void {
  article?.focus({ preventScroll: true });
  article?.scrollIntoView({ block: "nearest" });
}

/** Moves the focus in a list that has all its messages in the document. */
export function onPageKey(event: KeyboardEvent): void {
  const [article, step] = [articleOf(event), STEPS[event.key]];
  const card = (event.target as Element).closest("header")?.parentElement;
  const all = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(MESSAGE)];
  if (article && step) focusArticle(all[Math.max(0, Math.min(all.indexOf(article) + step, all.length - 1))]);
  else if (step === 1 && !event.altKey && (card || (event.target as Element).closest(".tabs")))
    focusArticle(all.find((one) => !card || card.contains(one)));
  else return;
  event.preventDefault();
}

function actionFor(
  event: KeyboardEvent,
  article: HTMLElement,
  timeline: Timeline,
  canAct: boolean,
): (() => void) | false | undefined {
  const message = timeline.find(Number(article.dataset.us));
  const stops = [article, ...article.querySelectorAll<HTMLElement>(".message-actions button")].filter(
    (one) => one.offsetParent,
  );
  const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
  if (step) return () => stops.at((stops.indexOf(event.target as HTMLElement) + step) % stops.length)?.focus();
  if (event.key === "Escape") {
    // In a thread, Escape on a message closes the thread.
    const box =
      !timeline.threadUs &&
      article.closest(".pane")?.querySelector<HTMLElement>(".composer :is(textarea, [contenteditable=true])");
    const next = event.target === article ? box : article;
    return next ? () => next.focus() : undefined;
  }
  if (message?.kind !== "plain" || !hasMovedByKeyboard()) return undefined;
  const { channel } = timeline;
  const key = latinKey(event);
  const { save, remind, unread } = inboxActions(timeline, message);
  const press = (): void => stops.find((one) => one.dataset.key === key)?.click();
  const edit = (): void => {
    editing.value = { timeline, us: message.us };
  };
  const remove = (isAdmin.value || (canAct && message.user === myId())) && (() => confirmDelete(channel, message.us));
  return {
    a: save.act,
    m: remind.act,
    u: unread?.act,
    e: canAct && canEdit(withChanges(channel, message)) && edit,
    t: () => navigate(conversationPath(channel, message.threadUs ?? message.us)),
    r: press,
    ".": press,
    delete: remove,
    backspace: remove,
  }[key];
}

export function onMessageKey(event: KeyboardEvent, timeline: Timeline, canAct: boolean): void {
  const article = articleOf(event);
  const action = article && actionFor(event, article, timeline, canAct);
  if (!action) return;
  event.preventDefault();
  action();
}

interface RowFocus {
  /** The row that had the focus last, or -1. The list must keep it in the document. */
  index: number;
  onFocusIn(event: FocusEvent): void;
  /** Returns whether it used the key. */
  onKey(event: KeyboardEvent): boolean;
}

/** The timeline whose newest messages the End key has asked for. They appear in a new list. */
let awaitedEnd: Timeline | undefined;

const rowIndex = (element: Element | undefined): number => Number(element?.closest<HTMLElement>(".row")?.dataset.index);

/** Moves the focus in a list that has only some of its rows in the document. */
export function useRowFocus(
  scroller: RefObject<HTMLElement | null>,
  rows: Row[],
  timeline: Timeline,
  onScroll: () => void,
): RowFocus {
  const [focus, setFocus] = useState<{ key?: string; isMove?: boolean }>({});
  const index = useMemo(() => rows.findIndex(({ key }) => key === focus.key), [rows, focus]);
  const moveTo = (wanted: number): void => {
    const to = Math.max(rows[0]?.message ? 0 : 1, Math.min(wanted, rows.length - 1));
    setFocus({ key: rows[to]?.key, isMove: true });
  };
  useLayoutEffect(() => {
    if (awaitedEnd === timeline) moveTo(Infinity);
    awaitedEnd = undefined;
  }, []);
  useLayoutEffect(() => {
    if (!focus.isMove) return;
    focusArticle(scroller.current?.querySelector<HTMLElement>(`[data-index="${index}"] ${MESSAGE}`));
    onScroll();
  }, [focus]);
  // When the focused message is deleted or leaves the window, the list takes the focus.
  const hadFocus = scroller.current?.contains(document.activeElement);
  useLayoutEffect(() => {
    if (hadFocus && index < 0 && document.activeElement === document.body)
      scroller.current?.focus({ preventScroll: true });
  });
  const onFocusIn = (event: FocusEvent): void => {
    const key = rows[rowIndex(event.target as Element)]?.key;
    if (key !== focus.key) setFocus({ key });
  };
  const onKey = (event: KeyboardEvent): boolean => {
    const [list, article, step] = [event.currentTarget as HTMLElement, articleOf(event), STEPS[event.key]];
    if (!step || !(article || (event.target === list && !event.altKey))) return false;
    event.preventDefault();
    if (step === Infinity && timeline.hasNewer && !timeline.threadUs) {
      awaitedEnd = timeline;
      void timeline.open();
    } else if (article) moveTo(rowIndex(article) + step);
    else {
      const { bottom } = list.getBoundingClientRect();
      const lastVisible = [...list.querySelectorAll(MESSAGE)].findLast(
        (one) => one.getBoundingClientRect().top < bottom,
      );
      moveTo(rowIndex(lastVisible) + (Math.abs(step) > 1 ? step : 0));
    }
    return true;
  };
  return { index, onFocusIn, onKey };
}
