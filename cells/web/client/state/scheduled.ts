// The user's messages that the server will post later.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { apiList, RequestError, web } from "./http";

export interface Scheduled {
  id: string;
  channel_id: string;
  thread_ts?: string;
  /** In seconds. */
  post_at: number;
  text: string;
  blocks?: unknown;
}

/** Earliest first. */
export const scheduled = signal<Scheduled[]>([]);
let isCurrent = false;
let loading: Promise<void> = Promise.resolve();

async function loadIfStale(): Promise<void> {
  if (isCurrent) return;
  isCurrent = true;
  try {
    scheduled.value = await apiList<Scheduled>("chat.scheduledMessages.list", "scheduled_messages");
  } catch (error) {
    isCurrent = false;
    throw error;
  }
}

/** Loads the list unless it is current. One request runs at a time. */
export function ensureScheduled(): Promise<void> {
  loading = loading.then(loadIfStale, loadIfStale);
  return loading;
}

/** Applies an event of the user's log. */
export function applyToScheduled(event: LogEvent & { fellDue?: LogEvent["itemKept"] }): void {
  if (!(event.itemKept ?? event.fellDue)?.item?.scheduled && event.itemDropped?.kind !== "ITEM_KIND_SCHEDULED") return;
  isCurrent = false;
  ensureScheduled().catch(() => {});
}

export async function updateScheduled(
  id: string,
  change: { text: string } | { post_at: number | "now" },
): Promise<void> {
  // The route has only a general sentence for the errors of the Web API.
  await web("scheduled/update", { id, ...change }).catch(({ code }) => Promise.reject(new RequestError(code)));
}
