// Requests to the node, and the shapes of the operator verbs' results.

import { signal } from "@preact/signals";
import { RequestError } from "../../client/state/http";

const REQUEST_TIMEOUT_MS = 60_000;

export interface Operator {
  who: string;
  ends_us: number;
}

export const operator = signal<Operator | undefined>(undefined);

export async function call<Result>(action: string, body: object = {}): Promise<Result> {
  const reply = await fetch(`/web/console/${action}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  })
    .then((response) => response.json())
    .catch(() => ({}));
  if (reply.ok) return reply.result;
  if (reply.kind === "not_signed_in") operator.value = undefined;
  // Only a node's own refusal has a kind. Anything else comes from a load balancer or the network.
  if (!reply.kind) throw new RequestError("unreachable", "No node responded. A change may or may not have been made.");
  throw new RequestError(reply.kind, reply.error);
}

/** Runs an operator verb, as `waggle admin` and `waggle cluster` do. */
export const run = <Result>(verb: string, args: object = {}) => call<Result>("run", { verb, args });

export interface NodeRow {
  node: string;
  state: string;
  is_member: boolean;
  slots: number;
  cell: string | null;
  region?: string;
  drain_percent: number;
  /** This and the following fields are absent if the node did not respond. */
  sessions?: number;
  ordered?: number;
  handed?: number;
  uptime_ms?: number;
  version?: string;
}

export interface CellRow {
  cell: string;
  region?: string;
  nodes: number;
  up: number;
  slots: number;
  drain_percent: number;
}

export interface RegionRow {
  region: string;
  is_home: boolean;
  drain_percent: number;
}

export interface HotSpots {
  channels: { id: string; name: string; node: string; workspace: string; workspace_id: string; per_s: number }[];
  warnings: string[];
}

export interface Status {
  asked: string;
  nodes: NodeRow[];
  cells: CellRow[];
  regions?: RegionRow[];
  hot_spots: HotSpots;
}

export interface Health {
  troubles: string[];
  /** The other storing regions, if there are any. */
  storing_regions?: {
    region: string;
    reachable: boolean;
    lag_ms: number | null;
    standby_for: number;
    unfinished: number;
    copies_here: number;
    copies_lag_ms: number | null;
  }[];
  hot_spots: HotSpots;
}

export interface Slots {
  nodes: string[];
  owners: (number | null)[];
}

export interface Latency {
  bounds_us: number[];
  nodes: Record<string, { delivery: number[]; persist: number[] }>;
}

export interface Workspace {
  id: string;
  name: string;
}

const WORKSPACES_PER_PAGE = 100;

export const workspaces = (after?: string) =>
  run<{ workspaces: Workspace[]; next?: string }>("workspace.list", { limit: WORKSPACES_PER_PAGE, after });
