// Unsent text, by conversation and thread. Local storage has every keystroke, and the server has each pause.
//
// A browser remembers the server's version that its text is based on. If both have changed, it merges them.

import { computed, signal } from "@preact/signals";
import { Backoff, type LogEvent, newKey } from "@waggle/client";
import { isBlank, isSame, type Line, merged, type Written } from "../composer/lines";
import { client, onlineClient } from "./connection";
import { isSigningOut, RequestError, web } from "./http";
import { load, namesStartingWith, save } from "./storage";

/** Each save is an event in the user's log. It waits for a pause in typing, but not for longer than the maximum. */
const PAUSE_MS = 10_000;
const UNSAVED_MS_MAX = 60_000;
/** The number of browsers whose latest save a draft records. */
const BROWSERS_MAX = 8;
const ATTEMPTS_MAX = 4;
const PREFIX = "draft:";
const BASE = "base-";

interface Stored {
  id: string;
  version: number;
  updated_us: number;
  content: string;
  saves: string[];
}

/** The server's draft as this browser last saw it. */
interface Base {
  version: number;
  us: number;
  written: Written;
  saves: string[];
  /** Saves on top of this version that got no answer. One of them may have been applied. */
  attempts: { id: string; written: Written }[];
}

export interface Draft {
  key: string;
  channel: string;
  threadUs: number;
  written: Written;
  /** The time of the last save, or 0. */
  us: number;
}

const NO_BASE: Base = { version: 0, us: 0, written: "", saves: [], attempts: [] };

const texts = signal(new Map<string, Written>());
const bases = new Map<string, Base>();
/** The drafts that the server refused because of a limit. */
export const localOnly = signal<string[]>([]);
/** While an input method composes text, a change from elsewhere would interrupt it. */
export const isComposing = signal(false);
/** Drafts that wait for a pause, those to save now, and those to fetch, with their announced versions. */
const [edited, due, announced] = [new Set<string>(), new Set<string>(), new Map<string, number>()];
let needsList = true;
let isSyncing = false;
let firstEditMs = 0;
let pauseTimer: ReturnType<typeof setTimeout> | undefined;
let retryTimer: ReturnType<typeof setTimeout> | undefined;
let backoff: Backoff | undefined;

export const draftKey = (channel: string, threadUs = 0): string => `${PREFIX}${channel}/${threadUs}`;
export const loadDraft = (key: string): Written => texts.value.get(key) ?? "";
const baseOf = (key: string): Base => bases.get(key) ?? NO_BASE;

/** A string, so that a keystroke does not render the sidebar. */
const keyList = computed(() => [...texts.value].flatMap(([key, written]) => (isBlank(written) ? [] : key)).join());
export const draftKeys = computed(() => new Set(keyList.value.split(",").filter(Boolean)));
export const hasDraft = (channel: string): boolean => draftKeys.value.has(draftKey(channel));

/** Returns the drafts, newest first. */
export function drafts(): Draft[] {
  const all = [...draftKeys.value].map((key) => {
    const [channel = "", thread] = key.slice(PREFIX.length).split("/");
    return { key, channel, threadUs: Number(thread), written: loadDraft(key), us: baseOf(key).us };
  });
  return all.sort((a, b) => (b.us || Number.MAX_VALUE) - (a.us || Number.MAX_VALUE));
}

function showText(key: string, written: Written): void {
  const next = new Map(texts.peek()).set(key, written);
  if (!written) next.delete(key);
  texts.value = next;
}

function setText(key: string, written: Written): void {
  showText(key, written);
  save(key, written || undefined);
}

function setBase(key: string, base: Base): void {
  bases.set(key, base);
  // If storage is full, the stored text is old. Beside a newer base, a later page would take it for an edit.
  const isUsable = isSame(load<Written>(key) ?? "", loadDraft(key)) && (base.version > 0 || base.attempts.length > 0);
  if (isUsable) save(BASE + key, base);
  else if (base.version === 0) save(BASE + key, undefined);
}

export function saveDraft(key: string, written: Written): void {
  setText(key, written);
  if (edited.size === 0) firstEditMs = Date.now();
  edited.add(key);
  clearTimeout(pauseTimer);
  pauseTimer = setTimeout(flushDrafts, Math.min(PAUSE_MS, firstEditMs + UNSAVED_MS_MAX - Date.now()));
}

/** Removes text that has been sent or discarded. What was added to the draft in the meantime stays. */
export function clearDraft(key: string, sent: Written): void {
  saveDraft(key, merged(sent, "", loadDraft(key)));
  flushDrafts();
}

/** Adds text to the end of a draft. */
export function addToDraft(key: string, written: Written): void {
  saveDraft(key, merged("", written, loadDraft(key)));
  flushDrafts();
}

/** Saves the edited drafts without waiting for a pause. */
export function flushDrafts(): void {
  if (edited.size === 0) return;
  for (const key of edited) due.add(key);
  edited.clear();
  void sync();
}

/** Content in an unknown form is shown as text. */
function parsed(content: string): Written {
  try {
    const value = JSON.parse(content);
    const isLine = ({ spans }: Line): boolean => spans.every(({ text = "" }) => typeof text === "string");
    return typeof value === "string" || value.every(isLine) ? value : content;
  } catch {
    return content;
  }
}

function receive(key: string, { version = 0, updated_us = 0, content = "", saves = [] }: Partial<Stored>): void {
  const base = baseOf(key);
  if (version === base.version) return;
  const [ours, theirs] = [loadDraft(key), parsed(content)];
  const common = base.attempts.find(({ id }) => saves.includes(id)) ?? base;
  const written = merged(common.written, ours, theirs);
  if (written !== ours) {
    if (isComposing.peek()) throw new Error("the draft is merged after the composition");
    setText(key, written);
    due.add(key);
  }
  setBase(key, { version, us: updated_us, written: theirs, saves, attempts: [] });
}

/** Sends a request, and merges the drafts in its answer. Of the `expected` ones, those not in it no longer exist. */
async function request(route: string, body: object, expected: string[] = []): Promise<void> {
  const before = new Map(bases);
  const answer = await web<{ drafts: Stored[] }>(route, body);
  if (isSigningOut.peek()) throw new RequestError("not_signed_in");
  const found = new Map(answer.drafts.map((stored) => [PREFIX + stored.id, stored]));
  for (const key of new Set([...found.keys(), ...expected])) {
    const [stored, { version }] = [found.get(key), baseOf(key)];
    // Another tab may have received a later version during the request.
    if (version === (before.get(key)?.version ?? 0) || (stored?.version ?? 0) > version) receive(key, stored ?? {});
  }
}

async function upload(key: string): Promise<void> {
  const [base, written] = [baseOf(key), loadDraft(key)];
  const others = localOnly.peek().filter((other) => other !== key);
  if (others.length < localOnly.peek().length) localOnly.value = others;
  if (isSame(written, base.written) && base.attempts.length === 0) return;
  const browser = load<string>("browser") ?? newKey().slice(-12);
  save("browser", browser);
  const repeated = base.attempts.find((one) => isSame(one.written, written));
  const attempt = repeated ?? { id: `${browser}:${newKey().slice(-12)}`, written };
  const saves = [attempt.id, ...base.saves.filter((id) => !id.startsWith(browser))].slice(0, BROWSERS_MAX);
  if (!repeated) setBase(key, { ...base, attempts: [...base.attempts, attempt].slice(-ATTEMPTS_MAX) });
  const content = written && JSON.stringify(written);
  try {
    await request("drafts/save", { id: key.slice(PREFIX.length), version: base.version, content, saves });
    if (baseOf(key).version === base.version) throw new Error("the draft was neither saved nor changed");
    if (!baseOf(key).saves.includes(attempt.id)) due.add(key);
  } catch (error) {
    if (!(error instanceof RequestError && /too_(long|many|large)|^invalid_/.test(error.code))) throw error;
    setBase(key, base);
    localOnly.value = [...others, key];
  }
}

/** Makes the next request. Returns false if there is none. */
async function step(): Promise<boolean> {
  const [[changed, version = 0] = []] = announced;
  const [unsaved] = due;
  if (needsList) {
    await request("drafts/list", {}, [...bases.keys()]);
    needsList = false;
    for (const key of [...texts.peek().keys(), ...bases.keys()]) if (!edited.has(key)) due.add(key);
  } else if (changed) {
    announced.delete(changed);
    if (version > baseOf(changed).version) await request("drafts/list", { id: changed.slice(PREFIX.length) });
  } else if (unsaved) {
    due.delete(unsaved);
    await upload(unsaved);
  } else return false;
  return true;
}

async function sync(): Promise<void> {
  if (isSyncing) return;
  isSyncing = true;
  clearTimeout(retryTimer);
  try {
    while (onlineClient() && !isSigningOut.peek() && (await step()));
    backoff = undefined;
  } catch {
    needsList = true;
    backoff ??= new Backoff({ initialMs: 1000, maxMs: 60_000 });
    retryTimer = setTimeout(sync, backoff.next());
  }
  isSyncing = false;
}

/** Applies an event of the user's log. It names a draft, and never has its text. */
export function applyToDrafts({ seq, itemKept, itemDropped }: LogEvent): void {
  const [, channel, thread] = (itemKept ?? itemDropped)?.id?.match(/^draft:(\w+):(\d+)$/) ?? [];
  if (!channel) return;
  announced.set(draftKey(channel, Number(thread)), Number(seq));
  void sync();
}

function readStored(name: string): void {
  if (name.startsWith(BASE)) bases.set(name.slice(BASE.length), load<Base>(name) ?? NO_BASE);
  else {
    const stored = load<Written>(name) ?? "";
    if (!isSame(stored, loadDraft(name))) showText(name, stored);
  }
}

/** Reads this browser's drafts, and keeps them in step with its other tabs and with the server. */
export function startDrafts(): void {
  [PREFIX, BASE + PREFIX].flatMap(namesStartingWith).forEach(readStored);
  addEventListener("storage", ({ key }) => {
    const name = key?.match(/:((?:base-)?draft:.*)$/)?.[1];
    if (name) readStored(name);
  });
  addEventListener("blur", flushDrafts);
  document.addEventListener("visibilitychange", flushDrafts);
  client().on("state", () => void sync());
}
