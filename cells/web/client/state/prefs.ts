// The user's notification settings. They are stored under Slack's names, and shared with the server and other devices.

import { computed, signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { containsKeyword } from "../text/keywords";
import { api, myId } from "./http";

export type Level = "everything" | "mentions_dms" | "nothing";

export interface ChannelPrefs {
  desktop?: Level;
  mobile?: Level;
  muted?: boolean;
  suppress_at_channel?: boolean;
}

interface GlobalPrefs {
  global_desktop?: Level;
  global_mobile?: Level;
  global_keywords?: string;
  threads_everything?: boolean;
}

type Values = Record<string, unknown>;

/** The values by name. Undefined until they are loaded. */
export const prefs = signal<Values | undefined>(undefined);
export const snoozedUntilMs = signal(0);
let savesPending = 0;
let lastSave: Promise<unknown> = Promise.resolve();

/** Other clients may store any value, as JSON or as a string of JSON. */
function parsed(value: unknown): unknown {
  try {
    return typeof value === "string" ? JSON.parse(value) : value;
  } catch {
    return value;
  }
}

const record = (value: unknown) => (typeof value === "object" && value && !Array.isArray(value) ? value : {}) as Values;
const list = (value: unknown) =>
  (typeof value === "string" ? value.split(",") : []).map((item) => item.trim()).filter(Boolean);
const all = computed(() => record(parsed(prefs.value?.all_notifications_prefs)));

export const globalPrefs = computed(() => record(all.value.global) as GlobalPrefs);
export const keywords = computed(() => [
  ...new Set([...list(prefs.value?.highlight_words), ...list(globalPrefs.value.global_keywords)]),
]);
export const schedule = computed(() => ({
  isOn: parsed(prefs.value?.dnd_enabled) === true,
  start: String(prefs.value?.dnd_start_hour ?? "22:00").padStart(5, "0"),
  end: String(prefs.value?.dnd_end_hour ?? "08:00").padStart(5, "0"),
}));

/** Whether Enter starts a new line in a message. Ctrl+Enter then sends it. */
export const enterAddsLine = (): boolean => parsed(prefs.value?.msg_input_send_btn) === true;

export function channelPrefs(channel: string): ChannelPrefs {
  const own = record(record(all.value.channels)[channel]) as ChannelPrefs;
  return { ...own, muted: own.muted || list(prefs.value?.muted_channels).includes(channel) };
}

export async function loadPrefs(): Promise<void> {
  const [values, dnd] = await Promise.all([
    api<{ prefs: Values }>("users.prefs.get"),
    api<{ snooze_endtime?: number }>("dnd.info"),
  ]);
  if (savesPending === 0) prefs.value = values.prefs;
  snoozedUntilMs.value = (dnd.snooze_endtime ?? 0) * 1000;
}

/** Shows a change at once, and stores changes in order. Resolves to the server's warnings. */
export async function savePrefs(changes: Values): Promise<string[]> {
  const before = prefs.peek();
  prefs.value = { ...before, ...changes };
  savesPending++;
  type Saved = { prefs: Values; response_metadata?: { messages?: string[] } };
  const saving = lastSave.then(() => api<Saved>("users.prefs.set", { prefs: changes }));
  lastSave = saving.catch(() => {});
  try {
    const saved = await saving;
    if (savesPending === 1) prefs.value = saved.prefs;
    return (saved.response_metadata?.messages ?? []).map((line) => line.replace("[WARN] ", ""));
  } catch (error) {
    prefs.value = before;
    throw error;
  } finally {
    savesPending--;
  }
}

export function saveGlobal(changes: GlobalPrefs, more: Values = {}): Promise<string[]> {
  const global = { ...globalPrefs.peek(), ...changes };
  return savePrefs({ all_notifications_prefs: JSON.stringify({ ...all.peek(), global }), ...more });
}

export function saveChannel(channel: string, changes: ChannelPrefs): Promise<string[]> {
  const own = { ...channelPrefs(channel), ...changes };
  const channels = { ...record(all.peek().channels), [channel]: own };
  const muted = list(prefs.peek()?.muted_channels).filter((id) => id !== channel);
  return savePrefs({
    all_notifications_prefs: JSON.stringify({ ...all.peek(), channels }),
    muted_channels: [...muted, ...(own.muted ? [channel] : [])].join(),
  });
}

/** Applies an event of the workspace's log, in which the profile holds the time zone. */
export function applyToZone({ userChanged }: LogEvent): void {
  if (userChanged?.user !== myId() || !prefs.peek()) return;
  prefs.value = { ...prefs.peek(), tz: record(record(userChanged).profile).tz };
}

/** Applies an event of the user's log. */
export function applyToPrefs({ itemKept, itemDropped }: LogEvent): void {
  const { preference, snooze } = (itemKept?.item ?? {}) as {
    preference?: { value?: string };
    snooze?: { untilUs?: string };
  };
  const values = prefs.peek();
  if (itemKept && preference && values && savesPending === 0) {
    prefs.value = { ...values, [itemKept.id]: parsed(preference.value) };
  }
  if (itemDropped?.kind === "ITEM_KIND_PREFERENCE" && values) prefs.value = { ...values, [itemDropped.id]: undefined };
  if (snooze || itemDropped?.kind === "ITEM_KIND_SNOOZE") snoozedUntilMs.value = Number(snooze?.untilUs ?? 0) / 1000;
}

/** Returns the time of day in the schedule's zone, as HH:MM. */
function scheduleTime(): string {
  const offsetS = parsed(prefs.value?.dnd_tz_offset);
  const timeZone = typeof offsetS === "number" ? "UTC" : String(prefs.value?.tz || "UTC");
  try {
    return new Date(Date.now() + Number(offsetS ?? 0) * 1000).toLocaleTimeString("en-GB", { timeZone }).slice(0, 5);
  } catch {
    // The browser does not know the zone.
    return new Date().toTimeString().slice(0, 5);
  }
}

/** Returns whether a snooze or the schedule pauses notifications now. */
export function isPaused(): boolean {
  const { isOn, start, end } = schedule.value;
  const time = isOn ? scheduleTime() : "";
  const isInPeriod = start <= end ? start <= time && time < end : start <= time || time < end;
  const isEnded = Date.now() < Number(prefs.value?.dnd_ended_ts ?? 0) * 1000;
  return Date.now() < snoozedUntilMs.value || (isOn && isInPeriod && !isEnded);
}

/** Returns whether a plain text contains a keyword as whole words, by the server's rule. */
export function hasKeyword(text: () => string): boolean {
  const wanted = keywords.peek();
  return wanted.length > 0 && containsKeyword(text(), wanted);
}
