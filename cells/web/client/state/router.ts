// The address bar as state.

import { computed, signal } from "@preact/signals";
import { closeDialogsOnBack, writeHistory } from "../ui/back";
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
/** Whether a narrow screen shows the sidebar instead of the page. */
export const isSidebarOpen = signal(false);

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

export function navigate(path: string, replace = false): void {
  writeHistory(path, replace);
  address.value = new URL(location.href);
  isSidebarOpen.value = false;
}

export const conversationPath = (channel: string, threadUs?: number) =>
  `/client/${encodeURIComponent(channel)}${threadUs ? `/thread/${threadUs}` : ""}`;

export const permalink = (channel: string, us: number, threadUs?: number) =>
  `/archives/${channel}/p${us}${threadUs ? `?thread_ts=${toTs(threadUs)}` : ""}`;

/** Follows the browser's history, and handles links within the client without loading the page again. */
export function startRouter(): void {
  closeDialogsOnBack();
  addEventListener("popstate", () => {
    if (address.peek().href !== location.href) address.value = new URL(location.href);
  });
  addEventListener("click", (event) => {
    const link = (event.target as Element).closest?.("a");
    if (!link || event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (link.origin !== location.origin || !/^\/(client|archives)(\/|$)/.test(link.pathname)) return;
    event.preventDefault();
    navigate(link.pathname + link.search);
  });
}
