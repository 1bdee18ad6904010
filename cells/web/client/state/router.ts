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
/** Whether the window has the width of a phone. `styles/narrow.css` has the same limit. */
export const isNarrow = signal(false);
const NARROW = "(max-width: 720px)";
/** The address at which a phone shows the list of conversations. */
export const LIST_PATH = "/client";
/** The pages that a phone has as tabs beside that list. */
export const TAB_PAGES = ["unreads", "threads", "activity", "search"];
/** Whether a phone shows the list of the administration's pages. */
export const isPageListOpen = signal(false);
let isReturn = false;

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

/** Returns whether Back or Forward has led to the current address. */
export const hasReturned = (): boolean => isReturn;

function arrive(byReturn: boolean): void {
  isReturn = byReturn;
  address.value = new URL(location.href);
  isPageListOpen.value = false;
}

export function navigate(path: string, replace = false): void {
  writeHistory(path, replace);
  arrive(false);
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
  addEventListener("popstate", () => {
    if (address.peek().href !== location.href) arrive(true);
  });
  addEventListener("click", (event) => {
    const link = (event.target as Element).closest?.("a");
    if (!link || event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (link.origin !== location.origin || !/^\/(client|archives)(\/|$)/.test(link.pathname)) return;
    event.preventDefault();
    navigate(link.pathname + link.search);
  });
}
