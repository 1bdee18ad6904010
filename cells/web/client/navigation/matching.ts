// How well a name matches what the user types in the switcher.

/** Lower is better. */
export const MATCH = { whole: 0, start: 1, part: 2, typo: 3 };
/** Too many names differ from a shorter text by one letter. */
const TYPO_CHARS_MIN = 4;

/** Removes case, accents and differences of width, and turns each run of separators into a space. */
const normalised = (text: string): string =>
  text
    .normalize("NFKD")
    .replace(/[\u0300-\u036f]/g, "")
    .toLowerCase()
    .replace(/[\s.,_-]+/g, " ")
    .trim();

/** Returns whether `text` starts with `typed`, apart from one wrong, missing, extra or swapped letter. */
function startsWithTypo(text: string, typed: string): boolean {
  let at = 0;
  while (at < typed.length && typed[at] === text[at]) at++;
  const rest = typed.slice(at + 1);
  const swapped = typed.charAt(at + 1) + typed.charAt(at) + typed.slice(at + 2);
  return (
    text.startsWith(rest, at + 1) ||
    text.startsWith(typed.slice(at), at + 1) ||
    text.startsWith(rest, at) ||
    text.startsWith(swapped, at)
  );
}

function matchOf(name: string, typed: string): number {
  if (name === typed) return MATCH.whole;
  if (` ${name}`.includes(` ${typed}`)) return MATCH.start;
  const words = name.split(" ");
  const hasAllWords = typed.split(" ").every((start) => words.some((word) => word.startsWith(start)));
  if (hasAllWords || name.includes(typed)) return MATCH.part;
  const hasTypo = (_: string, index: number): boolean => startsWithTypo(words.slice(index).join(" "), typed);
  return typed.length >= TYPO_CHARS_MIN && words.some(hasTypo) ? MATCH.typo : Infinity;
}

/** Returns the best `MATCH` among the names of one thing, or Infinity. */
export function bestMatch(names: string[], query: string): number {
  const typed = normalised(query);
  if (!typed) return MATCH.start;
  return Math.min(...names.map((name) => matchOf(normalised(name), typed)));
}
