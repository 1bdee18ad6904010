// The members of the conversation in which the user last began a mention.

import { signal } from "@preact/signals";
import { onlineClient } from "./connection";
import { api } from "./http";
import { user } from "./users";

const MEMBERS_MAX = 500;
const FRESH_MS = 60_000;

const loaded = signal({ channel: "", ids: new Set<string>() });
let asked: { channel: string; ms: number } | undefined;

async function load(channel: string): Promise<void> {
  const request = { channel, ms: Date.now() };
  asked = request;
  const { members } = await api<{ members: string[] }>("conversations.members", { channel, limit: MEMBERS_MAX });
  if (asked !== request) return;
  // In a large workspace, the server's first matches for a name may include no member.
  if (onlineClient()) for (const id of members) user(id);
  loaded.value = { channel, ids: new Set(members) };
}

/** Returns the members as far as they are known, and fetches them. It may be called on every rendering. */
export function knownMembers(channel: string): ReadonlySet<string> {
  const isFresh = asked?.channel === channel && Date.now() - asked.ms < FRESH_MS;
  if (!isFresh && onlineClient()) load(channel).catch(() => {});
  return loaded.value.channel === channel ? loaded.value.ids : new Set();
}

export function outdateMembers(channel: string): void {
  if (asked?.channel === channel) asked = undefined;
}
