import { useEffect, useState } from "preact/hooks";

/** Longer timers would overflow, and run late after the device has slept. */
const WAIT_MAX_MS = 60_000;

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
