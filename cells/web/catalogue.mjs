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

/** @type {(text: string) => string} */
const placeholders = (text) => [...new Set(text.match(/\{\w+\}/g))].sort().join();

/** Each plural category of a count below this needs a form. The `many` of round millions may be left to `other`. */
const COUNTS_CHECKED = 1000;

/**
 * Returns what is wrong with the forms of a text that has a count.
 * @param {string} language
 * @param {Record<string, string>} forms
 * @param {Record<string, string>} english
 * @returns {string | undefined}
 */
function pluralProblem(language, forms, english) {
  const rules = new Intl.PluralRules(language);
  const selected = Array.from({ length: COUNTS_CHECKED }, (_, count) => rules.select(count));
  const missing = selected.find((category) => !forms[category]);
  if (missing) return `lacks the form "${missing}"`;
  for (const [category, form] of Object.entries(forms)) {
    if (!rules.resolvedOptions().pluralCategories.includes(category)) return `has the unknown form "${category}"`;
    // A form for a single number may spell it out. In French and Portuguese, `one` also serves 0.
    const count = selected.filter((one) => one === category).length === 1 ? "{count}" : "";
    if (placeholders(form + count) !== placeholders(english.other + count)) {
      return `has other placeholders in the form "${category}"`;
    }
  }
}

/**
 * Returns a sentence about each translated text that the client cannot use.
 * @param {string} language
 * @param {Texts} texts
 * @param {Texts} english
 * @returns {string[]}
 */
export function problems(language, texts, english) {
  const problemOf = (entry, original) => {
    if (original === undefined) return "is unused";
    if (typeof entry !== typeof original) return "differs from the English in having plural forms";
    if (typeof entry === "object") return pluralProblem(language, entry, original);
    if (!entry) return "is empty";
    return placeholders(entry) === placeholders(original) ? undefined : "has other placeholders";
  };
  return Object.entries(texts).flatMap(([key, entry]) => {
    const problem = problemOf(entry, english[key]);
    return problem ? `"${key}" ${problem}` : [];
  });
}

/**
 * Returns the translations as files of the bundle. A text may lack a translation; the client then shows it in English.
 * @param {Texts} english
 * @returns {[string, string][]}
 */
export function translations(english) {
  const names = readdirSync("client/locales").filter((name) => name !== "en.json");
  return names.map((name) => {
    const { texts } = JSON.parse(readFileSync(`client/locales/${name}`, "utf8"));
    const found = problems(name.replace(".json", ""), texts, english);
    if (found.length > 0) throw new Error(`Correct or remove in client/locales/${name}:\n${found.join("\n")}`);
    return [`locale-${name}`, JSON.stringify({ texts })];
  });
}
