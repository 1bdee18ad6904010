// The workspace's people. A large workspace's are pushed ahead of messages, or fetched when they are needed.

import type { User } from "@waggle/client";
import { t } from "../ui/i18n";
import { Changes } from "./changes";
import { client, onlineClient } from "./connection";
import { api, retrying, web } from "./http";
import { completer } from "./queries";

export interface SlackUser {
  id: string;
  name: string;
  real_name?: string;
  deleted?: boolean;
  is_bot?: boolean;
  is_admin?: boolean;
  is_owner?: boolean;
  is_restricted?: boolean;
  /** The IANA time zone. Lists of users leave it out. */
  tz?: string;
  profile?: { status_expiration?: number } & Partial<
    Record<
      | "real_name"
      | "display_name"
      | "title"
      | "pronouns"
      | "email"
      | "phone"
      | "status_text"
      | "status_emoji"
      | "image_72"
      | "image_192",
      string
    >
  >;
}

/** The number of results that one query may ask for. */
export const RESULTS_MAX = 100;
const MATCHES_DEFAULT = 20;
const SYSTEM_USER = "USLACKBOT";
/** Formatting characters that would reorder the text around a name. */
const BIDI_CONTROLS = /[\u202a-\u202e\u2066-\u2069]/g;

const users = new Map<string, SlackUser>();
const requested = new Set<string>();
/** The requested users that have not been asked for yet. */
const unasked: string[] = [];
const changes = new Changes();
let isComplete = false;
let listed: SlackUser[] | undefined;

export const withoutBidiControls = (text: string) => text.replace(BIDI_CONTROLS, "");

export function addUsers(list: SlackUser[], complete = false): void {
  for (const user of list) users.set(user.id, user);
  listed = undefined;
  isComplete ||= complete;
  changes.soon();
}

export async function refreshUser(id: string): Promise<void> {
  addUsers([(await api<{ user: SlackUser }>("users.info", { user: id })).user]);
}

function fromNative({
  id,
  name,
  realName,
  displayName,
  deactivated,
  bot,
  email,
  profile = {},
  ...role
}: User): SlackUser {
  const { title, pronouns, phone, statusText, statusEmoji, statusUntilUs = 0, photoUrl, tz } = profile;
  const status = { status_text: statusText, status_emoji: statusEmoji, status_expiration: Number(statusUntilUs) / 1e6 };
  const real_name = realName || name;
  const images = photoUrl ? { image_72: `${photoUrl}/72.png`, image_192: `${photoUrl}/192.png` } : {};
  const details = { real_name, display_name: displayName, title, pronouns, phone, email, ...status, ...images };
  const roles = { is_admin: role.admin, is_owner: role.owner, is_restricted: role.guest };
  return { id, name, real_name, tz, deleted: deactivated, is_bot: bot, ...roles, profile: details };
}

export const addPushedUsers = (pushed: User[]) => addUsers(pushed.map(fromNative));

/** Adds the unknown ones among a query's users. The workspace's log keeps the known ones current. */
export function addFoundUsers(found: User[]): void {
  const unknown = found.filter(({ id }) => !users.has(id));
  if (unknown.length > 0) addUsers(unknown.map(fromNative));
}

/** Returns whether this page holds or expects a user's profile, and so must follow its changes. */
export const isUserInUse = (id: string) => users.has(id) || requested.has(id);

/** Fetches the requested users, with one query per hundred. Without a connection, it uses the Web API. */
function fetchRequested(): void {
  while (unasked.length > 0) {
    const ids = unasked.splice(0, RESULTS_MAX);
    const oneByOne = () => {
      for (const id of ids) refreshUser(id).catch((error) => error.code === "user_not_found" || requested.delete(id));
    };
    const client = onlineClient();
    if (client) client.query({ ids }).then((found) => addFoundUsers(found.users), oneByOne);
    else oneByOne();
  }
}

/** Returns those of these users that the page holds, and fetches none. */
export const heldUsers = (ids: Iterable<string>): SlackUser[] => [...ids].flatMap((id) => users.get(id) ?? []);

/** Fetches users again, and forgets those that the server no longer shows. */
export async function renewUsers(ids: string[]): Promise<void> {
  for (let at = 0; at < ids.length; at += RESULTS_MAX) {
    const asked = ids.slice(at, at + RESULTS_MAX);
    const found = await client().query({ ids: asked });
    for (const id of asked) users.delete(id);
    addPushedUsers(found.users);
  }
}

export function user(id: string): SlackUser | undefined {
  changes.track();
  const known = users.get(id);
  if (!known && /^[UW][A-Z0-9]{2,30}$/.test(id) && id !== SYSTEM_USER && !requested.has(id)) {
    requested.add(id);
    if (unasked.push(id) === 1) setTimeout(fetchRequested);
  }
  return known;
}

export function displayName(id: string): string {
  if (!id || id === SYSTEM_USER) return "Waggle";
  const found = user(id);
  const name = found?.profile?.display_name || found?.profile?.real_name || found?.real_name || "";
  return withoutBidiControls(name).trim() || found?.name || t("Unknown user");
}

const findUsers = completer("users", (found) => addFoundUsers(found.users));

/** Returns whether every user of the workspace is known. */
export const knowsAllUsers = () => isComplete;

/** Returns the ids of a page of the workspace's active users, or those of its apps. */
export async function listPeople(args: {
  after?: string;
  apps?: boolean;
}): Promise<{ entries: string[]; next?: string }> {
  const page = await retrying(() => web<{ users: SlackUser[]; next?: string }>("people", args));
  addUsers(page.users.filter(({ id }) => !users.has(id)));
  return { entries: page.users.map(({ id }) => id).filter((id) => id !== SYSTEM_USER), next: page.next };
}

/** Returns the users that the page holds. It is the same array until one of them changes. */
export function knownUsers(): SlackUser[] {
  changes.track();
  listed ??= [...users.values()].filter(({ id }) => id !== SYSTEM_USER);
  return listed;
}

/** Returns the known active users by name. In a large workspace, it also fetches those that match `query`. */
export function activeUsers(query?: string, limit = MATCHES_DEFAULT): SlackUser[] {
  if (!isComplete && query !== undefined) findUsers(query, limit);
  return knownUsers()
    .filter((user) => !user.deleted)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The words by which a person can be found. */
export const searchWords = (user: SlackUser) => `${user.name} ${displayName(user.id)} ${user.real_name ?? ""}`;
