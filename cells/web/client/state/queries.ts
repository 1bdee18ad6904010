// Asks the server for the names that match what the user is typing.

import type { Results } from "@waggle/client";
import { onlineClient } from "./connection";

/** Keeps fast typing below the connection's rate limit. */
const INTERVAL_MS = 100;
/** A text is not asked for again within this time. */
const FRESH_MS = 30_000;
const REMEMBERED_MAX = 500;
const TEXT_CHARS_MAX = 100;

/** Returns a function that may be called on every rendering. It passes the matches of the latest text to `add`. */
export function completer(kind: "users" | "channels", add: (results: Results) => void) {
  const askedMs = new Map<string, number>();
  let latest: { text: string; limit: number; key: string } | undefined;
  const ask = () => {
    const [client, wanted] = [onlineClient(), latest];
    latest = undefined;
    if (!client || !wanted) return;
    if (askedMs.size >= REMEMBERED_MAX) askedMs.clear();
    askedMs.set(wanted.key, Date.now());
    client.query({ text: wanted.text, [kind]: wanted.limit }).then(add, () => askedMs.delete(wanted.key));
  };
  return (text: string, limit: number): void => {
    const key = `${limit} ${text}`;
    if (text.length > TEXT_CHARS_MAX || Date.now() - (askedMs.get(key) ?? 0) < FRESH_MS) return;
    if (!latest) setTimeout(ask, INTERVAL_MS);
    latest = { text, limit, key };
  };
}
