// Matches keywords as the server's analyser does. tests/golden/message-text.json has the cases that both must pass.

const scripts = (names: string): string => names.replace(/(\w+) ?/g, "\\p{sc=$1}");
const SINGLE = `[${scripts("Han Hiragana Katakana Thai Lao Khmer Myanmar Hangul")}ー]`;
const OPTIONAL_MARKS = new RegExp(`([${scripts("Latin Greek Cyrillic Hebrew Arabic Common")}])\\p{M}+`, "gu");
const TOKEN = new RegExp(
  `[a-z](?:\\+\\+|#(?![a-z]))|\\d+(?:\\.\\d+)+|(?:(?!${SINGLE})[\\p{L}\\p{N}]\\p{M}*)+|\\S\\p{M}*`,
  "gu",
);
/** Each entry is a letter, followed by its usual substitute. */
const LETTERS = "ßss æae œoe øo łl đd ðd ıi ςσ \u0671\u0627 \u0649\u064a \u06cc\u064a \u06a9\u0643 \u0629\u0647";
const SUBSTITUTES = new Map(LETTERS.split(" ").map((entry) => [entry.charAt(0), entry.slice(1)]));
const PARTICLES = `에서는 에서도 으로는 입니다 에서 에게 에는 에도 한테 께서 으로 부터 까지 보다 처럼
  이랑 이나 이 가 은 는 을 를 의 에 와 과 도 만 로 랑`.split(/\s+/);

function tokens(text: string): string[] {
  const folded = text
    .replace(/[’‘‚‛ʼʻ´′\u05f3]/g, "'")
    .replace(/\p{So}/gu, " $&")
    .normalize("NFKD")
    .toLowerCase()
    .replace(/[\p{Cf}\p{VS}\u0640]/gu, "")
    .replace(OPTIONAL_MARKS, "$1")
    .replace(/\P{ASCII}/gu, (letter) => SUBSTITUTES.get(letter) ?? letter)
    .replace(/[\u0660-\u0669\u06f0-\u06f9]/g, (digit) => String(digit.charCodeAt(0) % 16))
    .replace(/(?!')\p{QMark}/gu, '"')
    .replace(/[‐‒–−]/g, "-")
    .replace(/(?<![\p{L}\p{N}])—/gu, "--")
    .replace(/(?<!\d)\d+(?:\.\d+)+/g, " $& ")
    .normalize("NFC")
    // Each Korean syllable is a token, so the space between two words is one too.
    .replace(/([가-힣][^\p{L}\p{N}]+)(?=[가-힣])/gu, "$1~");
  return folded.match(TOKEN) ?? [];
}

const isSyllable = (token = ""): boolean => /^[가-힣]/.test(token);

/** A Korean keyword must start a word. Only a particle may follow a single syllable. */
function isWhole(words: string[], at: number, length: number): boolean {
  if (!isSyllable(words[at])) return true;
  if (isSyllable(words[at - 1])) return false;
  let ending = "";
  for (let next = at + length; isSyllable(words[next]); next++) ending += words[next];
  return length > 1 || !ending || PARTICLES.includes(ending);
}

/** Returns whether a plain text contains any of the keywords as whole words. */
export function containsKeyword(text: string, keywords: string[]): boolean {
  const words = tokens(text);
  const isAt = (wanted: string[], at: number): boolean =>
    wanted.every((word, index) => word === words[at + index]) && isWhole(words, at, wanted.length);
  return keywords.map(tokens).some((wanted) => words.some((word, at) => word === wanted[0] && isAt(wanted, at)));
}
