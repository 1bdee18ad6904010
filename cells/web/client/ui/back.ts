// Makes Back close a dialog, and leave the page below it as it is.
//
// A dialog adds a history entry with the page's address. Removing it when the dialog closes would need `history.back`,
// which is asynchronous and could undo a navigation that follows. The entry therefore stays: the next dialog uses it
// again, the next navigation replaces it, and Back passes over it.

const DIALOG = "dialog";
let isStarted = false;
/** The address of the current entry, if a dialog has added it. */
let addedAt: string | undefined;

function remember(): void {
  addedAt = history.state === DIALOG ? location.href : undefined;
}

export function addDialogEntry(): void {
  if (!isStarted || addedAt) return;
  history.pushState(DIALOG, "");
  remember();
}

export function writeHistory(path: string, replace: boolean): void {
  const isSame = path === location.pathname + location.search;
  history[replace || isSame || addedAt ? "replaceState" : "pushState"](isSame ? history.state : null, "", path);
  remember();
}

export function closeDialogsOnBack(): void {
  isStarted = true;
  remember();
  addEventListener("popstate", () => {
    const isSamePage = addedAt === location.href;
    remember();
    const top = [...document.querySelectorAll("dialog[open], [data-covering]")].at(-1);
    if (top) top.dispatchEvent(new Event("cancel"));
    else if (isSamePage) history.back();
  });
}
