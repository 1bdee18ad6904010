// Finds web and email addresses in running text.

const LETTER = String.raw`a-z\d\u00c0-\u052f`;
const SCHEME = "https?://";
const PUNCTUATION = ".,;:!?'\"*~|([";
const OPENING: Record<string, string> = { ")": "(", "]": "[" };
/** Text in which an underscore has started italics. */
const OPEN_ITALICS = /(?<![\p{L}\p{N}_])_(?!\s)(?:[^_\n]|(?<=[\p{L}\p{N}])_(?=[\p{L}\p{N}]))*$/u;
const ITALICS_CHARS_MAX = 1000;

/** The letters of Japanese, Chinese and Korean, which may follow an address without a space. */
export const ATTACHED_LETTER = /[\u3040-\u9fff\uac00-\ud7a3\uff66-\uff9f]/;
/** Such letters after a host's last label or port. Within a path, they may belong to the address. */
const WORDS_AFTER_HOST = new RegExp(
  String.raw`(?<=^(?:https?://)?[\w-]+[.:][\w.:-]*[a-z\d])${ATTACHED_LETTER.source}(?![^/?#]*\.[^./?#]).*`,
  "i",
);

/**
 * Japanese and Chinese have no space after a sentence, so their punctuation ends an address. Quotes do too, and the
 * invisible `NAME_STOP`.
 */
const END = String.raw`\s<>\x60\u2060。、，！？；：「」『』（）【】《》«»“”`;

/** A bar belongs to an address, unless one or a `<` comes before it: in a table's row, or in `<address|label>`. */
const upToSpace = (start: string): string => `(?:(?<=[<|])${start}[^${END}|]+|${start}[^${END}]+)`;

/** The source of a pattern for a URL with the punctuation after it. `addressIn` removes that. */
export const BARE_URL = upToSpace(SCHEME);
/** Like `BARE_URL`, for a URL that starts with its scheme or with `www.`. */
export const WEB_ADDRESS = upToSpace(String.raw`(?:${SCHEME}|(?<![a-zA-Z\d@./-])[wW]{3}\.(?!\.))`);

/** `git@host.example:path` and `icon@2x.png` are not addresses. */
export const EMAIL =
  String.raw`(?<![${LETTER}_.+/@-])[${LETTER}][${LETTER}_.+'-]{0,63}@(?!\dx\.)` +
  String.raw`(?:[${LETTER}-]{1,63}\.){1,8}[a-z\u0430-\u044f]{2,24}(?![\w@-]|\.\w|:[\w~/])`;

/**
 * Returns the address at the start of a match in `text`, or "" if only punctuation follows its scheme. A final bracket
 * belongs to the address if the address has opened it, and a final underscore unless it ends italics.
 */
export function addressIn(found: string, text = "", index = 0): string {
  const match = ATTACHED_LETTER.test(found) ? found.replace(WORDS_AFTER_HOST, "") : found;
  const counts = new Map<string, number>();
  const count = (char: string): number => counts.get(char) ?? 0;
  for (const char of match) counts.set(char, count(char) + 1);
  const before = text.slice(Math.max(0, index - ITALICS_CHARS_MAX), index);
  let isItalic = count("_") > 0 && OPEN_ITALICS.test(before.replace(/:\/\/\S*[^\s_]/g, ""));
  let end = match.length;
  for (; end > 0; end--) {
    const last = match.charAt(end - 1);
    const opening = OPENING[last];
    if (last === "_" && isItalic) isItalic = false;
    else if (opening ? count(last) <= count(opening) : !PUNCTUATION.includes(last)) break;
    counts.set(last, count(last) - 1);
  }
  const address = match.slice(0, end);
  return /^(https?:\/\/|www)$/i.test(address) ? "" : address;
}
