// Keeps the picture of the cluster current while the console is open.

import { batch, signal } from "@preact/signals";
import { explain } from "../../client/state/errors";
import { type Health, type Latency, run, type Slots, type Status } from "./api";
import { type Reading, type Sample, sample } from "./samples";

const STATUS_MS = 2000;
/** A health check opens a connection to every node, so it runs less often. */
const HEALTH_MS = 6000;
/** A hidden tab polls this many times less often. */
const HIDDEN_FACTOR = 5;
export const HISTORY_MS = 15 * 60_000;

export const cluster = signal<{ status: Status; slots: Slots; now: Reading; before?: Reading } | undefined>(undefined);
export const health = signal<Health | undefined>(undefined);
export const samples = signal<Sample[]>([]);
/** Why the last poll of each kind failed. What the console shows is then out of date. */
export const failures = signal<{ status?: string; health?: string }>({});

async function readStatus(): Promise<void> {
  const [status, latency, slots] = await Promise.all([
    run<Status>("cluster.status", { hot_spots: true }),
    run<Latency>("cluster.latency"),
    run<Slots>("cluster.slots"),
  ]);
  const [before, now, atMs] = [cluster.value?.now, { nodes: status.nodes, latency }, Date.now()];
  const states = (reading: Reading) => reading.nodes.map((row) => `${row.state} ${row.drain_percent}`).join();
  // The health must not lag behind what the map shows.
  if (before && states(before) !== states(now)) refresh();
  batch(() => {
    cluster.value = { status, slots, now, before };
    samples.value = [...samples.value.filter((old) => old.atMs > atMs - HISTORY_MS), sample(before, now, atMs)];
  });
}

async function readHealth(): Promise<void> {
  health.value = await run<Health>("cluster.health");
}

const wakers = new Set<() => void>();

/** Polls at once, for example after a change. */
export function refresh(): void {
  for (const wake of [...wakers]) wake();
}

/** Starts to poll, with one request of each kind in flight. Returns the function that stops it. */
export function watch(): () => void {
  let isStopped = false;
  const poll = async (kind: "status" | "health", read: () => Promise<void>, intervalMs: number) => {
    while (!isStopped) {
      const failure = await read().then(() => undefined, explain);
      if (failure !== failures.value[kind]) failures.value = { ...failures.value, [kind]: failure };
      await new Promise<void>((resume) => {
        const wake = () => {
          clearTimeout(timer);
          wakers.delete(wake);
          resume();
        };
        const timer = setTimeout(wake, intervalMs * (document.hidden ? HIDDEN_FACTOR : 1));
        wakers.add(wake);
      });
    }
  };
  void poll("status", readStatus, STATUS_MS);
  void poll("health", readHealth, HEALTH_MS);
  document.addEventListener("visibilitychange", refresh);
  return () => {
    isStopped = true;
    document.removeEventListener("visibilitychange", refresh);
  };
}
