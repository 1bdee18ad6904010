// Collects the client's texts from its calls of `t`, `tn` and `tx`, and checks the translations against them.

import { readdirSync, readFileSync } from "node:fs";

/** @typedef {Record<string, string | Record<string, string>>} Texts */

const LITERAL = String.raw`"(?:[^"\\]|\\.)*"`;
const CALL = new RegExp(String.raw`(?<![\w.]|function )(t|tn|tx)\(\s*(${LITERAL})?(?:,\s*(${LITERAL}))?`, "g");

/**
 * Returns the English catalogue. A text with a count has one form for each plural category.
 * @returns {Texts}
 */
export function englishTexts() {
  const sources = readdirSync("client", { recursive: true }).filter((path) => /^(?!test\/).*\.tsx?$/.test(path));
  const texts = new Map();
  for (const path of sources.sort()) {
    for (const [, name, first, second] of readFileSync(`client/${path}`, "utf8").matchAll(CALL)) {
      if (!first || (name === "tn" && !second)) {
        throw new Error(`client/${path} calls ${name} without a text in double quotes, so it cannot be translated.`);
      }
      const key = JSON.parse(first);
      texts.set(key, name === "tn" ? { one: key, other: JSON.parse(second) } : (texts.get(key) ?? key));
    }
  }
  return Object.fromEntries([...texts].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** @type {(entry: Texts[string]) => string} */
const placeholders = (entry) => [...new Set(JSON.stringify(entry).match(/\{\w+\}/g))].sort().join();

/**
 * Returns the translations as files of the bundle. A text may lack a translation; the client then shows it in English.
 * @param {Texts} english
 * @returns {[string, string][]}
 */
export function translations(english) {
  const names = readdirSync("client/locales").filter((name) => name !== "en.json");
  return names.map((name) => {
    const { texts } = JSON.parse(readFileSync(`client/locales/${name}`, "utf8"));
    for (const [key, entry] of Object.entries(texts)) {
      if (typeof entry !== typeof english[key] || placeholders(entry) !== placeholders(english[key])) {
        throw new Error(`client/locales/${name}: "${key}" is unused or has other placeholders. Correct or remove it.`);
      }
    }
    return [`locale-${name}`, JSON.stringify({ texts })];
  });
}
