// The workspace's user groups. They are fetched once, and the workspace's log keeps them current.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { apiList, myId, session } from "./http";

export interface Usergroup {
  id: string;
  name: string;
  /** Without the `@`. It may be empty. */
  handle: string;
  users: string[];
  isDisabled: boolean;
}

/** A group as the Web API or the log has it. */
type Received = Partial<Usergroup> & { date_delete?: number; disabledUs?: string };

/** `undefined` marks a deleted group, so that a listing that was under way does not restore it. */
const groups = signal(new Map<string, Usergroup | undefined>());
let loading: Promise<void> | undefined;

function groupOf(id: string, { name = "", handle = "", users = [], date_delete, disabledUs }: Received): Usergroup {
  return { id, name, handle, users, isDisabled: Boolean(date_delete || disabledUs) };
}

/** Fetches the groups, unless that has been done. Guests may not see them. */
export async function ensureUsergroups(): Promise<void> {
  if (session.peek()?.user.is_restricted) return;
  loading ??= apiList<Received & { id: string }>("usergroups.list", "usergroups", { include_disabled: true }).then(
    (listed) => {
      groups.value = new Map([...listed.map((one) => [one.id, groupOf(one.id, one)] as const), ...groups.peek()]);
    },
    () => {
      loading = undefined;
    },
  );
  await loading;
}

/** Applies an event of the workspace's log. */
export function applyToUsergroups({ itemKept: kept, itemDropped: dropped }: LogEvent): void {
  if (kept?.item?.usergroup) groups.value = new Map(groups.peek()).set(kept.id, groupOf(kept.id, kept.item.usergroup));
  else if (dropped?.kind === "ITEM_KIND_USERGROUP") groups.value = new Map(groups.peek()).set(dropped.id, undefined);
}

/** Returns a group, even a disabled one. */
export const usergroup = (id: string): Usergroup | undefined => groups.value.get(id);

/** Returns the groups that can be mentioned, by handle. */
export const usergroups = (): Usergroup[] =>
  [...groups.value.values()]
    .flatMap((group) => (group?.handle && !group.isDisabled ? group : []))
    .sort((a, b) => (a.handle < b.handle ? -1 : 1));

/** Returns whether a mention of the group concerns this user. */
export function isMyUsergroup(id: string): boolean {
  const group = usergroup(id);
  return group !== undefined && !group.isDisabled && group.users.includes(myId());
}
