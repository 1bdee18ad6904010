// The conversations that the user has opened last in this browser.

import { load, save } from "./storage";

const VISITS_MAX = 30;

/** Returns their ids, the latest first. */
export const recentVisits = (): string[] => load<string[]>("recent-conversations") ?? [];

export function recordVisit(id: string): void {
  save("last-conversation", id);
  save("recent-conversations", [...new Set([id, ...recentVisits()])].slice(0, VISITS_MAX));
}
