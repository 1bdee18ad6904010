// Finds emoji by Slack's names, and by CLDR's in the user's language. Those are fetched at the first search.

import { signal } from "@preact/signals";
import { ranked } from "../ui/choices";
import { language } from "../ui/i18n";
import { allEmoji, type Emoji } from "./emoji";

/** The name and the search words of each emoji, by its character. */
type Names = Record<string, [name: string, words: string]>;

const localNames = signal<Names>({});
let isRequested = false;

/** A flag consists of its region's two letters, which begin at this code point. */
const REGIONAL_A = 0x1f1e6;
const KATAKANA_OFFSET = 0x60;

async function fetchNames(): Promise<void> {
  localNames.value = await (await fetch(`/locale-${language}-emoji.json`)).json();
}

let regions: Intl.DisplayNames | undefined;

/** The browser has CLDR's names of regions. */
function regionOf(char: string): string | undefined {
  if (language === "en" || !/^\p{RI}{2}$/u.test(char)) return undefined;

  regions ??= new Intl.DisplayNames(language, { type: "region" });
  const letters = [...char].map((one) => "A".charCodeAt(0) + (one.codePointAt(0) ?? 0) - REGIONAL_A);
  return regions.of(String.fromCharCode(...letters));
}

/** An input method shows hiragana first, and most Japanese names are in katakana. */
const asKatakana = (text: string): string =>
  text.replace(/[ぁ-ゖ]/g, (letter) => String.fromCharCode(letter.charCodeAt(0) + KATAKANA_OFFSET));

export function searchEmoji(query: string, limit: number): Emoji[] {
  if (language !== "en" && !isRequested) {
    isRequested = true;
    fetchNames().catch(() => {
      isRequested = false;
    });
  }

  const all = allEmoji();
  const names = localNames.value;
  // Among equally good matches, the earlier kinds of text win.
  const kinds: ((emoji: Emoji) => string | undefined)[] = [
    ({ words }) => words,
    ({ char = "" }) => names[char]?.[0] ?? regionOf(char),
    ({ char = "" }) => names[char]?.[1],
  ];
  const entries = kinds.flatMap((textOf) => all.map((emoji) => ({ emoji, text: textOf(emoji) ?? "" })));
  const found = ranked(entries, asKatakana(query), ({ text }) => asKatakana(text), Infinity).map(({ emoji }) => emoji);
  return [...new Set(found)].slice(0, limit);
}
