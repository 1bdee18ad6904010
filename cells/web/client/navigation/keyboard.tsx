// The keys that move through the frame. `Shortcuts.tsx` lists them for the user.

import { copySelectedMessages } from "../messages/copySelection";
import { copySelectedMessage } from "../messages/copyText";
import { Switcher } from "../screens/Switcher";
import { searchPathIn } from "../search/scope";
import { conversation, unreadConversations } from "../state/conversations";
import { watchActions } from "../state/intent";
import { markAllRead } from "../state/marks";
import { conversationPath, navigate, route } from "../state/router";
import { attention, listedConversations } from "../state/sidebar";
import { t, tn } from "../ui/i18n";
import { titleCutText } from "../ui/overflow";
import { confirmThen, reporting, show, toast } from "../ui/overlay";
import { latinKey } from "./keyNames";
import { PAGES } from "./pages";
import { Shortcuts } from "./Shortcuts";
import { hasMovedByKeyboard, typeInMessageBox, visible, watchTyping } from "./typing";

const PAGE_ROWS = 10;
/** The parts of the screen, each with the elements that take its focus, best first. */
const REGIONS: Record<string, string[]> = {
  ".sidebar": ["[aria-current=page]", ".jump", "a"],
  ".message-list": [":scope > section"],
  ".composer": ["textarea, [contenteditable=true]"],
  ".read-only:has(button)": ["button"],
  ".incoming-call": ["a"],
  ".page": ["input, select, button, a"],
};

/** Focuses the best element of a part of the screen, or else the part itself. */
export function focusRegion(region: HTMLElement | null | undefined): void {
  if (!region) return;
  const [, selectors = []] = Object.entries(REGIONS).find(([name]) => region.matches(name)) ?? [];
  let target: HTMLElement | undefined;
  for (const selector of selectors) target ??= visible(region, selector)[0];
  if (!target) region.tabIndex = -1;
  (target ?? region).focus();
}

export const focusContent = (): void => focusRegion(visible(document, ".message-list, .page")[0]);

function stepRegion(step: number): void {
  const all = visible(document, Object.keys(REGIONS).join());
  const focused = document.activeElement ?? document.body;
  // The last part that starts before the focus. A header lies between two parts.
  const at = all.findLastIndex(
    (one) => one === focused || one.compareDocumentPosition(focused) & Node.DOCUMENT_POSITION_FOLLOWING,
  );
  focusRegion(all.at((step < 0 && !all[at]?.contains(focused) ? at : at + step) % all.length));
}

/** Moves to the next or previous conversation in the sidebar, or to the next one with unread messages. */
function stepConversation(step: number, onlyUnread: boolean): void {
  const { channel } = route.peek();
  const all = listedConversations().filter(
    (one) => !onlyUnread || one.id === channel || Object.values(attention(one)).some(Boolean),
  );
  const next = all.at(Math.max(-1, all.findIndex(({ id }) => id === channel) + step) % all.length);
  if (next) navigate(conversationPath(next.id));
}

/** Handles the keys, the pointer and copying for the whole page. Returns a function that stops it. */
export function listenForKeys(): () => void {
  const listening = new AbortController();
  watchTyping(listening.signal);
  watchActions(listening.signal);
  titleCutText(listening.signal);
  addEventListener("keydown", onGlobalKey, { signal: listening.signal });
  addEventListener("copy", copySelectedMessage, { signal: listening.signal });
  addEventListener("copy", copySelectedMessages, { signal: listening.signal });
  return () => listening.abort();
}

function markEverythingRead(): void {
  const unread = unreadConversations().filter(({ isMember }) => isMember);
  const question = {
    title: t("Mark all conversations as read?"),
    body: tn("{count} conversation has unread messages.", "{count} conversations have unread messages.", unread.length),
    yes: t("Mark all as read"),
    look: "primary",
  };
  if (unread.length > 0) confirmThen(question, () => reporting(markAllRead(unread)));
  else toast(t("No conversation has unread messages. Threads are marked as read on their own page."));
}

function onGlobalKey(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  const command = (event.ctrlKey || event.metaKey) && !event.altKey ? latinKey(event).toUpperCase() : "";
  // Cyrillic layouts have the full stop in the place of the slash.
  const isSlash = command === "/" || (command === "." && event.code === "Slash");
  const page = event.shiftKey && !event.defaultPrevented && PAGES.find(({ key }) => key === command);
  // Elsewhere, Ctrl+F remains the browser's own search.
  const searched = command === "F" && !event.shiftKey && conversation(route.peek().channel ?? "");
  if (command === "K") show(<Switcher />);
  else if (document.querySelector("dialog[open]") || typeInMessageBox(event)) return;
  else if (isSlash) show(<Shortcuts />);
  else if (page) navigate(`/client/${page.name}`);
  else if (searched) navigate(searchPathIn(searched));
  else if (event.key === "Escape" && event.shiftKey) markEverythingRead();
  else if (event.altKey && step) stepConversation(step, event.shiftKey);
  else if (event.key === "F6") stepRegion(event.shiftKey ? -1 : 1);
  else return;
  event.preventDefault();
}

/** Moves the focus among the sidebar's entries. Tab skips all conversations but the current one. */
export function onSidebarKey(event: KeyboardEvent): void {
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  const selector = ".jump, .sidebar-lists :is(a, .sidebar-action, [aria-expanded])";
  const all = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(selector)];
  const entry = (event.target as Element).closest("li, .section-title") ?? (event.target as Element);
  const at = all.findIndex((one) => entry.contains(one));
  const step = { ArrowDown: 1, ArrowUp: -1, PageDown: PAGE_ROWS, PageUp: -PAGE_ROWS, Home: -Infinity, End: Infinity }[
    event.key
  ];
  if (at < 0 || !(step || (hasMovedByKeyboard() && /^\S$/u.test(event.key)))) return;
  event.preventDefault();
  const matches = (one: HTMLElement): boolean =>
    one.textContent.trim().toLowerCase().startsWith(event.key.toLowerCase());
  if (step) all[Math.max(0, Math.min(at + step, all.length - 1))]?.focus();
  else [...all.slice(at + 1), ...all].find(matches)?.focus();
}
