// The arrangement of the sidebar: stars, sections, and closed and muted conversations.

import { computed, signal } from "@preact/signals";
import { type LogEvent, newKey } from "@waggle/client";
import { object, objects, string } from "../blocks/json";
import { t } from "../ui/i18n";
import {
  type Conversation,
  conversation,
  conversationChanges,
  conversations,
  isDirect,
  mentionCount,
  title,
  trackCounts,
  unreadConversations,
  unreadCount,
} from "./conversations";
import { api, RequestError } from "./http";
import { channelPrefs, prefs, savePrefs } from "./prefs";
import { route } from "./router";

export interface Section {
  id: string;
  name: string;
  /** Ids of conversations. They are stored only for custom sections. */
  channels: string[];
}

const SECTIONS_MAX = 50;
const HOLD_MS = 1500;
const BUILT_IN = new Map([
  ["starred", t("Starred")],
  ["channels", t("Channels")],
  ["direct", t("Direct messages")],
]);

export const starred = signal<ReadonlySet<string>>(new Set());
export const isCustom = ({ id }: Section): boolean => !BUILT_IN.has(id);

/** Any client may have written the preference. The result has each built-in section, and no id twice. */
function readSections(stored: unknown): Section[] {
  const all = new Map<string, Section>();
  for (const entry of [...objects(stored), ...[...BUILT_IN.keys()].map((id) => object({ id }))]) {
    const id = string(entry.id);
    const channels = Array.isArray(entry.channels) && !BUILT_IN.has(id) ? entry.channels.map(string) : [];
    if (id && !all.has(id)) all.set(id, { id, name: BUILT_IN.get(id) ?? string(entry.name), channels });
  }
  return [...all.values()];
}

const isHidden = (one: Conversation): boolean =>
  Boolean(one.info?.is_open === false || one.info?.is_archived) && unreadCount(one) === 0;

/** The open conversation, if it is listed only for that reason. Other switches then leave the list alone. */
const visited = computed(() => {
  const one = conversation(route.value.channel ?? "");
  return one && isHidden(one) ? one : undefined;
});

const isListed = (one: Conversation): boolean => one.isMember && (!isHidden(one) || one === visited.value);

// The inputs of the order are strings, which signals compare by value. Other changes therefore cause no sorting.
const listed = computed(() =>
  JSON.stringify(
    conversations()
      .filter(isListed)
      .map((one) => [one.id, title(one), isDirect(one)]),
  ),
);
const stored = computed(() => JSON.stringify(prefs.value?.sidebar_sections ?? []));

const alphabetical = computed((): Section[] => {
  const all = readSections(JSON.parse(stored.value));
  const chosen = new Map(all.flatMap(({ id, channels }) => channels.map((channel) => [channel, id] as const)));
  const shown = new Map<string, Section>(all.map((section) => [section.id, { ...section, channels: [] }]));
  const rows: [id: string, name: string, direct: boolean][] = JSON.parse(listed.value);
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  for (const [id, , direct] of rows.sort((a, b) => Number(a[2]) - Number(b[2]) || compare(a[1], b[1]))) {
    const section = starred.value.has(id) ? "starred" : (chosen.get(id) ?? (direct ? "direct" : "channels"));
    shown.get(section)?.channels.push(id);
  }
  return [...shown.values()];
});

/** The ids of the sections that are sorted by recent activity, with commas between them. */
const byRecency = computed(() => string(prefs.value?.sidebar_recent_sections));
export const isByRecency = (id: string): boolean => byRecency.value.split(",").includes(id);

export function sortByRecency(section: string, isOn: boolean): Promise<unknown> {
  const ids = alphabetical.value.map(({ id }) => id).filter((id) => (id === section ? isOn : isByRecency(id)));
  return savePrefs({ sidebar_recent_sections: ids.join() });
}

const heldUs = signal<Map<string, number> | undefined>(undefined);
let holdTimer: ReturnType<typeof setTimeout> | undefined;

/** Keeps the order for a moment, so that a new message does not move the row at which the user is aiming. */
export function holdOrder(): void {
  if (!byRecency.value) return;
  heldUs.value ??= new Map(conversations().map(({ id, latestUs }) => [id, latestUs]));
  clearTimeout(holdTimer);
  holdTimer = setTimeout(() => {
    heldUs.value = undefined;
  }, HOLD_MS);
}

function activityUs(id: string): number {
  if (heldUs.value) return heldUs.value.get(id) ?? 0;
  const one = conversation(id);
  if (one) trackCounts(one);
  return one?.latestUs ?? 0;
}

function newestFirst(section: Section): Section {
  const times = section.channels.map((id) => ({ id, us: activityUs(id) }));
  return { ...section, channels: times.sort((a, b) => b.us - a.us).map(({ id }) => id) };
}

const ordered = computed(() =>
  JSON.stringify(alphabetical.value.map((section) => (isByRecency(section.id) ? newestFirst(section) : section))),
);

/** The sections in their order, each with the conversations that it shows. */
export const sections = computed((): Section[] => JSON.parse(ordered.value));

/** Returns the sidebar's conversations in their order. */
export const listedConversations = (): Conversation[] =>
  sections.value.flatMap(({ channels }) => channels.flatMap((id) => conversation(id) ?? []));

/** The answers of `isMuted` for the current preferences. */
const muting = computed(() => prefs.value && new Map<string, boolean>());

export function isMuted(id: string): boolean {
  const muted = muting.value?.get(id) ?? Boolean(channelPrefs(id).muted);
  muting.value?.set(id, muted);
  return muted;
}

/** Returns the counts to show. A muted conversation shows only the mentions of the user. */
export function attention(one: Conversation): { unread: number; mentions: number } {
  trackCounts(one);
  if (!one.isMember) return { unread: 0, mentions: 0 };
  if (isMuted(one.id)) return { unread: 0, mentions: one.mentions.length };
  return { unread: unreadCount(one), mentions: mentionCount(one) };
}

export const mentionTotal = computed(() =>
  unreadConversations().reduce((sum, one) => sum + attention(one).mentions, 0),
);
export const hasUnread = computed(() => unreadConversations().some((one) => attention(one).unread > 0));

let lastChange: Promise<unknown> = Promise.resolve();

/** Changes the server's copy of the sections, because this page may have missed another device's change. */
function changeSections(change: (all: Section[]) => Section[]): Promise<unknown> {
  const changing = lastChange.then(async () => {
    const current = await api<{ prefs: Record<string, unknown> }>("users.prefs.get");
    const changed = change(readSections(current.prefs.sidebar_sections));
    return savePrefs({ sidebar_sections: changed.map((one) => (isCustom(one) ? one : { id: one.id })) });
  });
  lastChange = changing.catch(() => {});
  return changing;
}

/** Adds a section above the channels, and returns its id. */
export async function createSection(name: string): Promise<string> {
  const id = newKey();
  await changeSections((all) => {
    if (all.filter(isCustom).length >= SECTIONS_MAX) {
      throw new RequestError(
        "limit_reached",
        t("You can have {count} sections. Delete one first.", { count: SECTIONS_MAX }),
      );
    }
    return all.flatMap((one) => (one.id === "channels" ? [{ id, name, channels: [] }, one] : one));
  });
  return id;
}

export const renameSection = (id: string, name: string): Promise<unknown> =>
  changeSections((all) => all.map((one) => (one.id === id ? { ...one, name } : one)));

export const deleteSection = (id: string): Promise<unknown> =>
  changeSections((all) => all.filter((one) => one.id !== id));

/** Moves a section to the position of another. */
export const moveSection = (id: string, target: string): Promise<unknown> =>
  changeSections((all) => {
    const from = all.findIndex((one) => one.id === id);
    const to = all.findIndex((one) => one.id === target);
    if (from >= 0 && to >= 0) all.splice(to, 0, ...all.splice(from, 1));
    return all;
  });

export async function moveConversation(channel: string, section: string): Promise<void> {
  if (section === "starred") return setStarred(channel, true);
  await changeSections((all) =>
    all.map((one) => {
      const others = one.channels.filter((id) => id !== channel);
      return { ...one, channels: one.id === section ? [...others, channel] : others };
    }),
  );
  if (starred.peek().has(channel)) await setStarred(channel, false);
}

/** The event of the change updates the sidebar. */
export async function setStarred(channel: string, isOn: boolean): Promise<void> {
  await api(isOn ? "stars.add" : "stars.remove", { channel }).catch((error) => {
    if (!["already_starred", "not_starred"].includes(error.code)) throw error;
  });
}

/** The time of the last post that this page has received in each conversation. */
const lastPostUs = new Map<string, number>();

function showOpen(channel: string, isOpen: boolean): void {
  const info = conversation(channel)?.info;
  if (info) info.is_open = isOpen;
  conversationChanges.now();
}

/** Closes or reopens a direct conversation. A message that arrives meanwhile keeps it open. */
export async function setOpen(channel: string, isOpen: boolean): Promise<void> {
  const beforeUs = lastPostUs.get(channel);
  await api(isOpen ? "conversations.open" : "conversations.close", { channel });
  showOpen(channel, isOpen || lastPostUs.get(channel) !== beforeUs);
}

export function applyToSidebar(log: string, { us, posted, itemKept, itemDropped }: LogEvent): void {
  if (posted && (!posted.threadUs || posted.replyBroadcast)) lastPostUs.set(log, Number(us));
  const { star, closed } = itemKept?.item ?? {};
  const [channel = "", target] = (itemKept ?? itemDropped)?.id?.split(":") ?? [];
  if ((star || itemDropped?.kind === "ITEM_KIND_STAR") && target === "0") {
    const others = [...starred.peek()].filter((id) => id !== channel);
    starred.value = new Set(star ? [...others, channel] : others);
  } else if (closed) {
    // A later message is in another log, so it may have arrived first.
    showOpen(channel, (lastPostUs.get(channel) ?? 0) > Number(object(closed).lastUs ?? 0));
  } else if (itemDropped?.kind === "ITEM_KIND_CLOSED") showOpen(channel, true);
}
