// Unsent text, by conversation and thread.

import { signal } from "@preact/signals";
import { load, save } from "./storage";

/** Increases when a draft appears or disappears. */
const version = signal(0);

export const draftKey = (channel: string, threadUs = 0) => `draft:${channel}/${threadUs}`;
export const loadDraft = (key: string) => load<string>(key) ?? "";

export function saveDraft(key: string, text: string): void {
  const existed = Boolean(loadDraft(key));
  save(key, text || undefined);
  if (existed !== Boolean(text)) version.value++;
}

export function hasDraft(channel: string): boolean {
  return version.value >= 0 && Boolean(loadDraft(draftKey(channel)));
}
