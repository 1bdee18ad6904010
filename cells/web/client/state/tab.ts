// The workspace that this tab shows. A browser has a session for each workspace, and each request names one.

const KEY = "waggle:workspace";
let chosen: string | undefined;

/** A new tab starts with the workspace that was opened last. */
export function tabWorkspace(): string {
  try {
    chosen ??= sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY) ?? "";
  } catch {
    // Without storage, the server chooses the latest sign-in.
  }
  return chosen ?? "";
}

/** An empty or invalid id leaves the choice to the server. */
export function chooseWorkspace(id: string): void {
  chosen = /^T\w+$/.test(id) ? id : "";
  try {
    for (const storage of [sessionStorage, localStorage]) storage.setItem(KEY, chosen);
  } catch {
    // The choice then lasts until the page is loaded again.
  }
}
