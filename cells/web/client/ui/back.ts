// The entries of the browser's history. Back closes a dialog, and leaves the page below it as it is.
//
// A dialog adds a spare entry with the page's address. Removing it when the dialog closes would need `history.back`,
// which is asynchronous and could undo a navigation that follows. The entry therefore stays: the next dialog uses it
// again, the next navigation replaces it, and Back passes over it. The client's own Back button leaves one too.

import { newKey } from "@waggle/client";

interface Entry {
  id: string;
  previous?: { id: string; path: string };
  /** Whether it has the address of the entry below it. */
  isSpare?: boolean;
}

let isStarted = false;
/** The address of the current entry, if that is a spare one. */
let spareAt: string | undefined;

const entry = (): Entry => (history.state?.id ? history.state : { id: "first" });
const currentPath = (): string => location.pathname + location.search;

export const entryId = (): string => entry().id;
/** Returns the address from which the user came to the current one, if the client knows it. */
export const previousPath = (): string | undefined => entry().previous?.path;

function remember(): void {
  spareAt = entry().isSpare ? location.href : undefined;
}

function write(method: "pushState" | "replaceState", state: Entry, path: string): void {
  history[method](state, "", path);
  remember();
}

export function addDialogEntry(): void {
  if (isStarted && !spareAt) write("pushState", { ...entry(), isSpare: true }, location.href);
}

export function writeHistory(path: string, replace: boolean): void {
  const current = entry();
  const next = { id: newKey(), previous: { id: current.id, path: currentPath() } };
  if (path === currentPath()) write("replaceState", current, path);
  else if (current.isSpare) write("replaceState", next, path);
  else if (replace) write("replaceState", { ...next, previous: current.previous }, path);
  else write("pushState", next, path);
}

/** Returns to `previousPath` at once. */
export function writeReturn(): void {
  const { previous, isSpare } = entry();
  // Below a spare entry is the page that is being left, so its replacement is not spare.
  if (previous) write("replaceState", { id: previous.id, isSpare: !isSpare }, previous.path);
}

export function closeDialogsOnBack(): void {
  isStarted = true;
  remember();
  addEventListener("popstate", () => {
    const isSamePage = spareAt === location.href;
    remember();
    const top = [...document.querySelectorAll("dialog[open], [data-covering]")].at(-1);
    if (top) top.dispatchEvent(new Event("cancel"));
    else if (isSamePage) history.back();
  });
}
