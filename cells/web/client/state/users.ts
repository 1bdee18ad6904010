// The workspace's people. Unknown ones are fetched when they are first shown.

import { Changes } from "./changes";
import { api, apiList } from "./http";

export interface SlackUser {
  id: string;
  name: string;
  real_name?: string;
  deleted?: boolean;
  is_bot?: boolean;
  is_admin?: boolean;
  profile?: Partial<
    Record<"real_name" | "display_name" | "title" | "pronouns" | "status_text" | "image_72" | "image_192", string>
  >;
}

const SYSTEM_USER = "USLACKBOT";
/** Formatting characters that would reorder the text around a name. */
const BIDI_CONTROLS = /[\u202a-\u202e\u2066-\u2069]/g;

const users = new Map<string, SlackUser>();
const requested = new Set<string>();
const changes = new Changes();
let isComplete = false;

export const withoutBidiControls = (text: string) => text.replace(BIDI_CONTROLS, "");

export function addUsers(list: SlackUser[], complete = false): void {
  for (const user of list) users.set(user.id, user);
  isComplete ||= complete;
  changes.soon();
}

export async function refreshUser(id: string): Promise<void> {
  addUsers([(await api<{ user: SlackUser }>("users.info", { user: id })).user]);
}

export function user(id: string): SlackUser | undefined {
  changes.track();
  const known = users.get(id);
  if (!known && /^[UW][A-Z0-9]{2,30}$/.test(id) && id !== SYSTEM_USER && !requested.has(id)) {
    requested.add(id);
    refreshUser(id).catch((error) => error.code === "user_not_found" || requested.delete(id));
  }
  return known;
}

export function displayName(id: string): string {
  if (!id || id === SYSTEM_USER) return "Waggle";
  const found = user(id);
  const name = found?.profile?.display_name || found?.profile?.real_name || found?.real_name || "";
  return withoutBidiControls(name).trim() || found?.name || "Unknown user";
}

/** Returns the active users by name. In a large workspace, the first call starts loading the rest. */
export function activeUsers(): SlackUser[] {
  changes.track();
  if (!isComplete) {
    isComplete = true;
    apiList<SlackUser>("users.list", "members").then(addUsers, () => {
      isComplete = false;
    });
  }
  return [...users.values()]
    .filter((user) => !user.deleted && user.id !== SYSTEM_USER)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The words by which a person can be found. */
export const searchWords = (user: SlackUser) => `${user.name} ${displayName(user.id)} ${user.real_name ?? ""}`;
