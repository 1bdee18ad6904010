// Finds out why the socket does not open although the server is there.

import { effect, signal } from "@preact/signals";
import { notice } from "./connection";

const CHECK_INTERVAL_MS = 4000;
/** The interval once a cause is shown. */
const RECHECK_INTERVAL_MS = 30_000;
/** A server that has just come back is ready before the socket has tried again, which can take 15 s. */
const READY_CHECKS_MIN = 2;
const HEADERS_TOO_LARGE = 431;

/** What keeps the socket from opening: a proxy that passes only plain requests, or the size of the headers. */
export const obstacle = signal<"upgrade" | "headers" | undefined>(undefined);

async function readiness(): Promise<"ready" | "headers" | "other"> {
  try {
    const response = await fetch("/readyz", { cache: "no-store", signal: AbortSignal.timeout(CHECK_INTERVAL_MS) });
    if (response.status === HEADERS_TOO_LARGE) return "headers";
    return (await response.json()).ready === true ? "ready" : "other";
  } catch {
    return "other";
  }
}

/** Checks the server while the page is reconnecting. `retry` makes the socket try at once. Returns a disposer. */
export function diagnoseOutages(retry: () => void): () => void {
  return effect(() => {
    if (notice.value !== "reconnecting") return;
    let isOver = false;
    let readyChecks = 0;
    const check = async () => {
      const found = await readiness();
      if (isOver) return;
      readyChecks = found === "ready" ? readyChecks + 1 : 0;
      // The proxy is blamed only after an attempt that began while the server was ready.
      if (readyChecks === 1) retry();
      if (found === "headers") obstacle.value = "headers";
      else obstacle.value = readyChecks >= READY_CHECKS_MIN ? "upgrade" : undefined;
      timer = setTimeout(check, obstacle.peek() ? RECHECK_INTERVAL_MS : CHECK_INTERVAL_MS);
    };
    let timer = setTimeout(check, CHECK_INTERVAL_MS);
    return () => {
      isOver = true;
      clearTimeout(timer);
      obstacle.value = undefined;
    };
  });
}
