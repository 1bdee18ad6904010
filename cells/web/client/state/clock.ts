// Renders again what depends on the time, the day or the device's time zone.

import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";

/** Longer timers would overflow, and run late after the device has slept. */
const WAIT_MAX_MS = 60_000;
/** Browsers have no event for a new day or zone. */
const CHECK_MS = 1000;

/** Such as `GMT+0900 (Japan Standard Time)`. Unlike the zone's id, it is cheap to read. */
const zoneNow = (): string => new Date().toTimeString().replace(/^\S+ /, "");

export const localZone = signal(zoneNow());
export const localDay = signal(new Date().toDateString());

export function followClock(): void {
  const check = (): void => {
    localZone.value = zoneNow();
    localDay.value = new Date().toDateString();
  };
  setInterval(check, CHECK_MS);
  // A hidden tab's timers are slow.
  document.addEventListener("visibilitychange", check);
}

/** Returns the current time, and renders the component again when the next of these times has come. */
export function useNow(...timesMs: number[]): number {
  const [round, setRound] = useState(0);
  const now = Date.now();
  const next = Math.min(...timesMs.filter((ms) => ms > now));
  useEffect(() => {
    if (next === Infinity) return;
    const timer = setTimeout(() => setRound(round + 1), Math.min(next - Date.now(), WAIT_MAX_MS));
    return () => clearTimeout(timer);
  }, [next, round]);
  return now;
}
