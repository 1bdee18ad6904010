// Whether the browser's other workspaces have unread messages. Only input causes a request, so an idle page makes none.

import { signal } from "@preact/signals";
import { copiedWorkspaces } from "./copies";
import { web } from "./http";
import { tabWorkspace } from "./tab";

/** The least time between two checks, by the event that causes one. A user who returns may have read the messages. */
const INTERVALS_MS = { focus: 5000, keydown: 60_000, pointerdown: 60_000, pointermove: 60_000 };

interface Sign {
  version?: string;
  /** Null in an answer if the version is still current. */
  has_unread: boolean | null;
}

const signs = signal<Record<string, Sign>>({});
const asking = new Set<string>();
let checkedMs = 0;

export const hasUnreadIn = (team: string): boolean => Boolean(signs.value[team]?.has_unread);
export const hasUnreadElsewhere = (): boolean => Object.keys(signs.value).some(hasUnreadIn);

async function check(team: string): Promise<void> {
  if (team === tabWorkspace() || asking.has(team)) return;
  asking.add(team);
  // A passing failure keeps the last answer.
  const sign = await web<Sign>("unread", { version: signs.peek()[team]?.version }, team).catch((error) => ({
    has_unread: error.code === "not_signed_in" ? false : null,
  }));
  asking.delete(team);
  if (sign.has_unread !== null) signs.value = { ...signs.peek(), [team]: sign };
}

/** Asks these workspaces. By default they are those that this browser has opened, which needs no request to list. */
export function checkWorkspaces(teams = copiedWorkspaces()): void {
  checkedMs = Date.now();
  for (const team of [...teams, ...Object.keys(signs.peek()).filter(hasUnreadIn)]) void check(team);
}

export function watchOtherWorkspaces(): void {
  checkWorkspaces();
  for (const [name, intervalMs] of Object.entries(INTERVALS_MS))
    addEventListener(name, () => Date.now() - checkedMs >= intervalMs && checkWorkspaces());
}
