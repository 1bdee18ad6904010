// The current screen, which is kept in the address's fragment.

import { signal } from "@preact/signals";

function read(): string[] {
  try {
    return location.hash.split("/").slice(1).filter(Boolean).map(decodeURIComponent);
  } catch {
    return [];
  }
}

export const path = signal(read());
addEventListener("hashchange", () => {
  path.value = read();
});

export const link = (...parts: string[]) => `#/${parts.map(encodeURIComponent).join("/")}`;

export function go(...parts: string[]): void {
  location.hash = link(...parts);
}

/** Changes the screen and leaves no entry in the browser's history. */
export function replacePath(...parts: string[]): void {
  history.replaceState(null, "", link(...parts));
  path.value = parts;
}
