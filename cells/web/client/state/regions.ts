// The storing region to which the page sends its requests. The page keeps its own address, and thus its drafts and
// pending messages, while another region serves it.

import { signal } from "@preact/signals";
import { attempt } from "./copies";

const KEY = "waggle:regions";
const PROBE_TIMEOUT_MS = 2000;

/** The origin in use, or an empty string for the page's own. */
const origin = signal("");
let learned: string[] | undefined;
let isChecking = false;
let leaving = new AbortController();

/** Returns the origins of the other regions in which the browser's session is valid. */
export function otherRegions(): string[] {
  learned ??= attempt(() => localStorage.getItem(KEY)?.split(" ")) ?? [];
  return learned;
}

export function learnRegions(origins: string[] = []): void {
  const others = origins.filter((one) => one !== location.origin);
  learned = others;
  attempt(() => (others.length > 0 ? localStorage.setItem(KEY, others.join(" ")) : localStorage.removeItem(KEY)));
}

/** Returns the URL of one of the server's paths in the region in use. A component renders again when that changes. */
export const inRegion = (path: string): string => (path.startsWith("/") ? origin.value + path : path);

export const socketUrl = (of: string): string => `${of.replace(/^http/, "ws")}/connect`;

/** Returns a signal that ends a request after a time, or when the page leaves a region that does not respond. */
export function requestSignal(timeoutMs: number): AbortSignal {
  const timeout = AbortSignal.timeout(timeoutMs);
  return otherRegions().length > 0 && "any" in AbortSignal ? AbortSignal.any([timeout, leaving.signal]) : timeout;
}

/** Sends further requests to the region that has accepted the socket. */
export function followSocket(url: string): void {
  origin.value = otherRegions().find((one) => socketUrl(one) === url) ?? "";
}

/** Returns undefined if the region does not respond. A proxy that hides the route counts as ready. */
const isReady = (of: string): Promise<boolean | undefined> =>
  fetch(`${of}/readyz`, { cache: "no-store", signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then(
    ({ status }) => status < 500,
    () => undefined,
  );

async function leaveUnlessReady(): Promise<void> {
  const used = origin.peek();
  const ready = await isReady(used);
  if (ready) return;
  for (const other of ["", ...otherRegions()]) {
    if (other === used || !(await isReady(other))) continue;
    if (origin.peek() === used) origin.value = other;
    if (ready === undefined) {
      leaving.abort();
      leaving = new AbortController();
    }
    return;
  }
}

/** Changes to a region that is ready, if the one in use is not. */
export function checkRegion(): void {
  if (isChecking || otherRegions().length === 0) return;
  isChecking = true;
  void leaveUnlessReady().finally(() => {
    isChecking = false;
  });
}

/** Loads the page again. Without a service worker, only the region of the socket's URL can supply it. */
export function reloadThrough(url: string): void {
  followSocket(url);
  if (!origin.peek() || navigator.serviceWorker?.controller) location.reload();
  else location.assign(inRegion(location.pathname + location.search));
}
