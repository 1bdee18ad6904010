// Derives rates and quantiles from two readings of the nodes' counters. Pure.

import type { Latency, NodeRow } from "./api";

export interface Reading {
  nodes: NodeRow[];
  latency: Latency;
}

/** One point of the plots. A latency is absent if nothing was measured. */
export interface Sample {
  atMs: number;
  connections: number;
  events?: number;
  deliveries?: number;
  deliveryP99Us?: number;
  deliveryP50Us?: number;
  persistP99Us?: number;
}

const sum = (numbers: (number | undefined)[]) => numbers.reduce<number>((total, next) => total + (next ?? 0), 0);

/** Returns a counter's growth per second, unless the node was silent or has restarted in between. */
export function rate(before: Reading | undefined, now: NodeRow, counter: "ordered" | "handed"): number | undefined {
  const earlier = before?.nodes.find((row) => row.node === now.node);
  const since = (key: "ordered" | "handed" | "uptime_ms") => (now[key] ?? Number.NaN) - (earlier?.[key] ?? Number.NaN);
  return since("uptime_ms") > 0 && since(counter) >= 0 ? (since(counter) * 1000) / since("uptime_ms") : undefined;
}

/** Returns a quantile of what all nodes have counted between two readings. It interpolates within a bucket. */
export function quantile(before: Latency, now: Latency, kind: "delivery" | "persist", share: number) {
  const growths = Object.entries(now.nodes)
    .map(([node, counts]) => counts[kind].map((count, at) => count - (before.nodes[node]?.[kind][at] ?? Number.NaN)))
    .filter((growth) => growth.every((count) => count >= 0));
  const buckets = now.bounds_us.map((_, at) => sum(growths.map((growth) => growth[at])));
  let rank = share * sum(buckets);
  for (const [at, count] of buckets.entries()) {
    const [low, high] = [now.bounds_us[at - 1] ?? 0, now.bounds_us[at] ?? 0];
    if (count > 0 && rank <= count) return low + ((high - low) * rank) / count;
    rank -= count;
  }
  return undefined;
}

export function sample(before: Reading | undefined, now: Reading, atMs: number): Sample {
  const connections = sum(now.nodes.map((row) => row.sessions));
  if (!before) return { atMs, connections };
  return {
    atMs,
    connections,
    events: sum(now.nodes.map((row) => rate(before, row, "ordered"))),
    deliveries: sum(now.nodes.map((row) => rate(before, row, "handed"))),
    deliveryP99Us: quantile(before.latency, now.latency, "delivery", 0.99),
    deliveryP50Us: quantile(before.latency, now.latency, "delivery", 0.5),
    persistP99Us: quantile(before.latency, now.latency, "persist", 0.99),
  };
}
