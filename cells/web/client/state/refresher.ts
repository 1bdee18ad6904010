// Background requests that a burst of events must not multiply.

import { onlineClient } from "./connection";
import { RequestError } from "./http";

const INTERVAL_MS = 1000;
const RETRY_MS = 10_000;

/** Returns whether a later attempt may succeed. */
export const isPassing = (error: unknown): boolean =>
  error instanceof RequestError &&
  ["unreachable", "service_unavailable", "internal_error", "ratelimited"].includes(error.code);

/**
 * Returns a function that asks for `work` to run. Runs do not overlap, are a second apart, and are repeated after a
 * passing failure. Nothing runs while the client is offline, so the caller asks again when it is back.
 */
export function refresher(work: () => Promise<void>): () => void {
  let [isWanted, isBusy] = [false, false];
  const run = async (): Promise<void> => {
    isBusy = isWanted && Boolean(onlineClient());
    if (!isBusy) return;
    isWanted = false;
    const mustRetry = await work().then(() => false, isPassing);
    isWanted ||= mustRetry;
    setTimeout(run, mustRetry ? RETRY_MS : INTERVAL_MS);
  };
  return () => {
    isWanted = true;
    // The other events of the same frame are applied first.
    if (!isBusy) queueMicrotask(run);
    isBusy = true;
  };
}
