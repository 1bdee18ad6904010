// Asks the server for the names that match what the user is typing.

import { signal } from "@preact/signals";
import type { Results } from "@waggle/client";
import { onlineClient } from "./connection";

/** Keeps fast typing below the connection's rate limit. */
const INTERVAL_MS = 100;
/** A text is not asked for again within this time. */
const FRESH_MS = 30_000;
const REMEMBERED_MAX = 500;
const TEXT_CHARS_MAX = 100;

/** The text whose matches are still to come, for each kind. */
const awaited = new Map<string, string>();
const answerCount = signal(0);

/** Returns whether the server is being asked for a text. A component that calls it is rendered again after an answer. */
export function isCompleting(text: string): boolean {
  void answerCount.value;
  return [...awaited.values()].includes(text);
}

/** Returns a function that may be called on every rendering. It passes the matches of the latest text to `add`. */
export function completer(kind: "users" | "channels", add: (results: Results) => void) {
  const askedMs = new Map<string, number>();
  let latest: { text: string; limit: number; key: string } | undefined;
  const ask = () => {
    const client = onlineClient();
    const wanted = latest;
    latest = undefined;
    if (!client || !wanted) return;
    if (askedMs.size >= REMEMBERED_MAX) askedMs.clear();
    askedMs.set(wanted.key, Date.now());
    client
      .query({ text: wanted.text, [kind]: wanted.limit })
      .then(add, () => askedMs.delete(wanted.key))
      .then((hasFailed) => {
        if (awaited.get(kind) === wanted.text) awaited.delete(kind);
        // After a failure, the next rendering would ask again at once.
        if (!hasFailed) answerCount.value++;
      });
  };
  return (text: string, limit: number): void => {
    const key = `${limit} ${text}`;
    if (text.length > TEXT_CHARS_MAX || Date.now() - (askedMs.get(key) ?? 0) < FRESH_MS) return;
    if (!latest) setTimeout(ask, INTERVAL_MS);
    latest = { text, limit, key };
    if (onlineClient()) awaited.set(kind, text);
  };
}
