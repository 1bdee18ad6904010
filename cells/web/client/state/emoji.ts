// Emoji names. The standard set is fetched when it is first needed.

import { signal } from "@preact/signals";
import { api, pathOf } from "./http";
import { prefs } from "./prefs";

export interface Emoji {
  name: string;
  /** The names and search words. */
  words: string;
  category: string;
  char?: string;
  url?: string;
}

/** Slack's names that the data set lacks. */
const ALIASES: Record<string, string> = { simple_smile: "slightly_smiling_face" };
const SKIN_TONE_BASE = 0x1f3f9;

const standard = signal<{ list: Emoji[]; byName: Map<string, Emoji> } | undefined>(undefined);
export const customEmoji = signal<Record<string, string>>({});
let isRequested = false;

async function fetchStandard(): Promise<void> {
  const categories: Record<string, [string, string, string][]> = await (await fetch("/emoji.json")).json();
  const [list, byName] = [[] as Emoji[], new Map<string, Emoji>()];
  for (const [category, entries] of Object.entries(categories)) {
    for (const [char, names, tags] of entries) {
      const emoji = { name: names.split(" ")[0] ?? "", words: `${names} ${tags}`, category, char };
      list.push(emoji);
      for (const name of names.split(" ")) byName.set(name, emoji);
    }
  }
  standard.value = { list, byName };
}

function standardEmoji() {
  if (!isRequested) {
    isRequested = true;
    fetchStandard().catch(() => {
      isRequested = false;
    });
  }
  return standard.value;
}

export async function refreshCustomEmoji(): Promise<void> {
  customEmoji.value = (await api<{ emoji: Record<string, string> }>("emoji.list")).emoji;
}

/** Looks up a name, which may end with a skin tone as in `wave::skin-tone-3`. */
export function findEmoji(fullName: string): Emoji | undefined {
  const [name = "", tone] = fullName.split("::skin-tone-");
  const custom = (key: string) => (Object.hasOwn(customEmoji.value, key) ? customEmoji.value[key] : undefined);
  const target = custom(name)?.match(/^alias:(.*)/)?.[1] ?? name;
  const url = custom(target);
  if (url) return { name, words: name, category: "Custom", url: url.includes("/files-pub/") ? pathOf(url) : url };
  const byName = standardEmoji()?.byName;
  const found = byName?.get(target) ?? byName?.get(ALIASES[target] ?? "");
  if (!found?.char || !/^[2-6]$/.test(tone ?? "")) return found;
  // In a couple or a family, a single modifier would break the sequence apart.
  if (found.char.match(/\p{Emoji_Modifier_Base}/gu)?.length !== 1) return found;
  const modifier = String.fromCodePoint(SKIN_TONE_BASE + Number(tone));
  return { ...found, char: found.char.replace(/^(\p{Emoji_Modifier_Base})\ufe0f?/u, `$1${modifier}`) };
}

export function allEmoji(): Emoji[] {
  const custom = Object.keys(customEmoji.value).flatMap((name) => findEmoji(name) ?? []);
  return [...custom.map((emoji) => ({ ...emoji, category: "Custom" })), ...(standardEmoji()?.list ?? [])];
}

/** Until the standard names have loaded, any name may be one of them. */
export const mayBeEmoji = (name: string): boolean => Boolean(findEmoji(name)) || !standard.value;

/** The user's skin tone, from 2 to 6, or 1 for none. */
export const skinTone = (): string => String(prefs.value?.preferred_skin_tone).match(/^[2-6]$/)?.[0] ?? "1";

/** Adds the user's skin tone to the name of an emoji that can have one. */
export function withSkinTone(name: string): string {
  if (skinTone() === "1") return name;
  const toned = `${name}::skin-tone-${skinTone()}`;
  return findEmoji(toned)?.char === findEmoji(name)?.char ? name : toned;
}
