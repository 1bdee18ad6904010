// Remembers where pasted addresses end. Nothing else tells a path with Japanese letters from the words after it.

import { load, save } from "../state/storage";
import { ATTACHED_LETTER, addressIn, BARE_URL } from "./addresses";

const NAME = "pasted-addresses";
const REMEMBERED_MAX = 50;

const pasted = (): string[] => load<string[]>(NAME) ?? [];

export function rememberPasted(text: string): void {
  const found = [...text.matchAll(new RegExp(BARE_URL, "g"))].map((match) => addressIn(match[0], text, match.index));
  if (found.length > 0) save(NAME, [...new Set([...found, ...pasted()])].slice(0, REMEMBERED_MAX));
}

/** Returns an address without the words that were typed after it had been pasted. */
export function asPasted(address: string): string {
  if (!ATTACHED_LETTER.test(address)) return address;

  const isEnd = (length: number): boolean => length === address.length || ATTACHED_LETTER.test(address.charAt(length));
  const starts = pasted().filter((start) => start && address.startsWith(start) && isEnd(start.length));
  return starts.sort((a, b) => b.length - a.length)[0] ?? address;
}
