// Remembers where pasted addresses end. Nothing else tells a path with Japanese letters from the words after it.

import { load, save } from "../state/storage";
import { ATTACHED_LETTER, addressIn, BARE_URL } from "./addresses";

const NAME = "pasted-addresses";
const REMEMBERED_MAX = 50;
const CONTINUED = new RegExp(String.raw`^(?:[!-~]*\w)?(?=${ATTACHED_LETTER.source})`);

const pasted = (): string[] => load<string[]>(NAME) ?? [];

export function rememberPasted(text: string): void {
  const found = [...text.matchAll(new RegExp(BARE_URL, "g"))].map((match) => addressIn(match[0], text, match.index));
  if (found.length > 0) save(NAME, [...new Set([...found, ...pasted()])].slice(0, REMEMBERED_MAX));
}

/** Returns an address without the words that were typed after it had been pasted. */
export function asPasted(address: string): string {
  if (!ATTACHED_LETTER.test(address)) return address;

  const starts = pasted().filter((start) => start && address.startsWith(start));
  const length = Math.max(0, ...starts.map((start) => start.length));
  // The user may have continued the address with Latin letters or digits.
  const continued = address.slice(length).match(CONTINUED)?.[0];
  return length > 0 && continued !== undefined ? address.slice(0, length) + continued : address;
}
