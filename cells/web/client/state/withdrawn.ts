// Posts that the user has taken back. An earlier attempt may have reached the server, so each is stored until the
// conversation's log has shown whether it did. Any tab, and any later page, then deletes the message.

import type { LogEvent } from "@waggle/client";
import { client, onlineClient } from "./connection";
import { myId } from "./http";
import { load, namesStartingWith, save } from "./storage";

const PREFIX = "withdrawn:";
/** The number of posts that a page remembers if storage is full or forbidden. */
const REMEMBERED_MAX = 1000;
const PAGE_EVENTS = 200;
/** The search for a post reads no more pages of a log. */
const PAGES_MAX = 500;
/** A post that is not in the log may still be on its way for this long. */
const ARRIVAL_MS_MAX = 600_000;

interface Withdrawn {
  key: string;
  channel: string;
  /** The conversation's newest known message at the time of sending. */
  afterUs: number;
  withdrawnMs: number;
}

type Remove = (channel: string, us: number) => void;

const remembered = new Map<string, Withdrawn>();

function forget(key: string): void {
  remembered.delete(key);
  save(PREFIX + key, undefined);
}

export function rememberWithdrawn(key: string, channel: string, afterUs: number): void {
  const post: Withdrawn = { key, channel, afterUs, withdrawnMs: Date.now() };
  if (remembered.size >= REMEMBERED_MAX) remembered.clear();
  remembered.set(key, post);
  save(PREFIX + key, post);
}

/** Calls `remove` if the event is that of a withdrawn post. Returns whether it was. */
export function removeIfWithdrawn(channel: string, { key, sender, us }: LogEvent, remove: Remove): boolean {
  if (!key || sender !== myId() || !(remembered.has(key) || load(PREFIX + key))) return false;

  // The deletion is stored before the post is forgotten.
  remove(channel, Number(us));
  forget(key);
  return true;
}

/** Reads the log backwards from this page's position. Later events arrive by themselves. */
async function search({ key, channel, afterUs, withdrawnMs }: Withdrawn, remove: Remove): Promise<void> {
  let end = client().cursor(channel) ?? 0;
  for (let page = 0; page < PAGES_MAX && end > 0; page++) {
    const start = Math.max(0, end - PAGE_EVENTS);
    const events = await client().events(channel, start, end - start);
    if (events.some((event) => event.key === key && removeIfWithdrawn(channel, event, remove))) return;
    if (Number(events[0]?.us ?? 0) <= afterUs) break;
    end = start;
  }

  if (Date.now() - withdrawnMs > ARRIVAL_MS_MAX) forget(key);
}

/** Looks for each withdrawn post among the events that this page has not received. */
export function searchWithdrawn(remove: Remove): void {
  if (!onlineClient()) return;

  const stored = namesStartingWith(PREFIX).flatMap((name) => load<Withdrawn>(name) ?? []);
  const all = new Map([...stored.map((post) => [post.key, post] as const), ...remembered]);
  // After a failure, the next connection searches again.
  for (const post of all.values()) search(post, remove).catch(() => {});
}
