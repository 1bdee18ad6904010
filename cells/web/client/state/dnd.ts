// Do Not Disturb of the people on screen. A snooze arrives as an event; a schedule has to be fetched.

import type { LogEvent } from "@waggle/client";
import { useEffect } from "preact/hooks";
import { object } from "../blocks/json";
import { Changes } from "./changes";
import { useNow } from "./clock";
import { api, myId } from "./http";

/** The most users that `dnd.teamInfo` takes. */
const BATCH_USERS = 50;
const BATCH_DELAY_MS = 500;
/** A period is fetched again after one to two times this long, which spreads the clients' requests. */
const FRESH_MS = 3_600_000;
const RETRY_MS = 60_000;

/** A user's current or next pause. */
interface Period {
  startMs: number;
  endMs: number;
  staleMs: number;
}

const UNKNOWN: Period = { startMs: 0, endMs: 0, staleMs: 0 };
const periods = new Map<string, Period>();
const changes = new Changes();
const wanted = new Set<string>();
let isFetching = false;

async function fetchBatch(ids: string[]): Promise<void> {
  type Reply = { users: Record<string, { next_dnd_start_ts: number; next_dnd_end_ts: number }> };
  const before = ids.map((id) => periods.get(id));
  const reply = await api<Reply>("dnd.teamInfo", { users: ids.join() }).catch(() => undefined);
  const staleMs = Date.now() + (reply ? FRESH_MS : RETRY_MS) * (1 + Math.random());
  for (const [index, id] of ids.entries()) {
    // An event that came meanwhile may be newer than the reply.
    if (periods.get(id) !== before[index]) continue;
    const found = reply?.users?.[id];
    const period = found && { startMs: found.next_dnd_start_ts * 1000, endMs: found.next_dnd_end_ts * 1000 };
    periods.set(id, { ...UNKNOWN, ...before[index], ...period, staleMs });
  }
  changes.soon();
}

/** Fetches a user's period soon, together with others. */
export function refreshDnd(id: string): void {
  wanted.add(id);
  if (isFetching) return;
  isFetching = true;
  setTimeout(async () => {
    while (wanted.size > 0) {
      const ids = [...wanted].slice(0, BATCH_USERS);
      for (const id of ids) wanted.delete(id);
      await fetchBatch(ids);
    }
    isFetching = false;
  }, BATCH_DELAY_MS);
}

/** Returns the time until which a user's notifications are paused, or 0. */
export function usePausedUntilMs(id: string): number {
  changes.track();
  const period = periods.get(id) ?? UNKNOWN;
  const now = useNow(period.startMs, period.endMs, period.staleMs);
  const isStale = period.staleMs <= now;
  useEffect(() => {
    if (!periods.has(id)) periods.set(id, UNKNOWN);
    if (isStale) refreshDnd(id);
  }, [id, period, isStale]);
  return period.startMs <= now && now < period.endMs ? period.endMs : 0;
}

export function applyToDnd(log: string, { itemKept, itemDropped }: LogEvent): void {
  const id = (itemKept ?? itemDropped)?.id ?? "";
  if (log.startsWith("user:") && id.startsWith("dnd_")) refreshDnd(myId());
  const snooze = itemKept?.item?.snooze;
  if (!periods.has(id) || !(snooze || itemDropped?.kind === "ITEM_KIND_SNOOZE")) return;
  // After a snooze, the schedule applies again.
  const endMs = Number(object(snooze).untilUs ?? 0) / 1000;
  periods.set(id, { startMs: 0, endMs, staleMs: endMs });
  changes.soon();
}
