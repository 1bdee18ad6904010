// The address bar as state.

import { computed, signal } from "@preact/signals";
import { closeDialogsOnBack, previousPath, writeHistory, writeReturn } from "../ui/back";
import { toTs, toUs } from "./message";

export interface Route {
  /** "home", "conversation", "admin", or a name from `navigation/pages.ts`. */
  page: string;
  /** The part of the path after the page's name. */
  section?: string;
  channel?: string;
  threadUs?: number;
  /** The message to scroll to and highlight. */
  atUs?: number;
  query?: string;
}

export const address = signal(new URL(location.href));
/** Whether the window is a phone's, upright or on its side. `styles/narrow.css` has the same limits. */
export const isNarrow = signal(false);
const NARROW = "(max-width: 720px), (pointer: coarse) and (max-width: 959px) and (max-height: 500px)";
/** The address at which a phone shows the list of conversations. */
export const LIST_PATH = "/client";
/** The pages that a phone has as tabs beside that list. */
export const TAB_PAGES = ["direct", "threads", "activity", "search"];
/** Whether a phone shows the list of the administration's pages. */
export const isPageListOpen = signal(false);
/** Whether the page was loaded again, so that it continues where the user was. */
export const isReloaded = ["reload", "back_forward"].includes(
  (performance.getEntriesByType("navigation" as never)[0] as PerformanceNavigationTiming | undefined)?.type ?? "",
);
let isReturn = isReloaded;
/** Returns the user's answer if they must be asked before the page changes. */
let confirmLeaving: (() => Promise<boolean> | undefined) | undefined;

export function guardLeaving(guard: typeof confirmLeaving): void {
  confirmLeaving = guard;
}

export const route = computed((): Route => {
  const { pathname, searchParams } = address.value;
  const [, top, name = "", third = "", fourth] = pathname.split("/");
  if (top === "archives") {
    const threadUs = toUs(searchParams.get("thread_ts") ?? "0") || undefined;
    return { page: "conversation", channel: name, atUs: Number(third.slice(1)) || undefined, threadUs };
  }
  if (top !== "client" || !name) return { page: "home" };
  if (name === "mentions") return { page: "activity" };
  if (/^[a-z]/.test(name)) return { page: name, section: third, query: searchParams.get("q") ?? "" };
  return { page: "conversation", channel: name, threadUs: (third === "thread" && Number(fourth)) || undefined };
});

/** Whether a narrow screen shows the sidebar instead of the page. */
export const isSidebarOpen = computed(() => isNarrow.value && (isPageListOpen.value || route.value.page === "home"));

/** Returns whether Back, Forward or a reload has led to the current address. */
export const hasReturned = (): boolean => isReturn;

function arrive(byReturn: boolean): void {
  isReturn = byReturn;
  address.value = new URL(location.href);
  isPageListOpen.value = false;
}

export function navigate(path: string, replace = false): void {
  const go = (): void => {
    writeHistory(path, replace);
    arrive(false);
  };
  const answer = path === address.peek().pathname ? undefined : confirmLeaving?.();
  if (answer) void answer.then((isYes) => isYes && go());
  else go();
}

/** Back and Forward cannot be prevented, so a user who stays gets the old address back. */
async function followHistory(): Promise<void> {
  const { href, pathname, search } = address.peek();
  if (href === location.href) return;

  const answer = confirmLeaving?.();
  if (answer && !(await answer)) writeHistory(pathname + search, false);
  else arrive(true);
}

/** Leaves the current page for the one that contains it, so that Back does not lead here again. */
export function returnTo(path: string): void {
  if (path === previousPath()) writeReturn();
  else writeHistory(path, true);
  arrive(true);
}

export const conversationPath = (channel: string, threadUs?: number) =>
  `/client/${encodeURIComponent(channel)}${threadUs ? `/thread/${threadUs}` : ""}`;

export const permalink = (channel: string, us: number, threadUs?: number) =>
  `/archives/${channel}/p${us}${threadUs ? `?thread_ts=${toTs(threadUs)}` : ""}`;

/** Follows the browser's history, and handles links within the client without loading the page again. */
export function startRouter(): void {
  closeDialogsOnBack();
  const narrow = matchMedia(NARROW);
  isNarrow.value = narrow.matches;
  narrow.addEventListener("change", ({ matches }) => {
    isNarrow.value = matches;
  });
  // On a phone, Back leads to the list even from a page that a link or a notification has opened.
  if (narrow.matches && route.peek().page !== "home" && !previousPath()) {
    const { pathname, search } = address.peek();
    writeHistory(LIST_PATH, true);
    writeHistory(pathname + search, false);
  }
  addEventListener("popstate", followHistory);
  addEventListener("click", (event) => {
    const link = (event.target as Element).closest?.("a");
    if (!link || event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (link.origin !== location.origin || !/^\/(client|archives)(\/|$)/.test(link.pathname)) return;
    event.preventDefault();
    navigate(link.pathname + link.search);
  });
}
