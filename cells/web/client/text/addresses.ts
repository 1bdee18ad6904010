// The sources of the patterns for addresses in running text.

import { BARE_URL } from "./markup";

const LETTER = String.raw`a-z\d\u00c0-\u052f`;
const START = String.raw`(?:https?://|(?<![a-zA-Z\d@./-])[wW]{3}\.(?!\.))`;

/** A URL that starts with its scheme or with `www.`. */
export const WEB_ADDRESS = BARE_URL.source.replace(String.raw`https?:\/\/`, START);

/** `git@host.example:path` and `icon@2x.png` are not addresses. */
export const EMAIL =
  String.raw`(?<![${LETTER}_.+/@-])[${LETTER}][${LETTER}_.+'-]{0,63}@(?!\dx\.)` +
  String.raw`(?:[${LETTER}-]{1,63}\.){1,8}[a-z\u0430-\u044f]{2,24}(?![\w@-]|\.\w|:[\w~/])`;
