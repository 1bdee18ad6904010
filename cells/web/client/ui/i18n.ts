// Looks up the client's texts in the catalogue of the user's language. A text's key is its English form.

import type { ComponentChild } from "preact";
import { attempt } from "../state/copies";
import { languageOf, wantedLanguage } from "../state/languageChoice";

type Forms = Partial<Record<Intl.LDMLPluralRule, string>>;
type Catalogue = Record<string, string | Forms>;
type Values = Record<string, string | number | undefined>;

const PLACEHOLDER = /\{(\w+)\}/g;
const CATALOGUE_TIMEOUT_MS = 10_000;

/** The operator console shares some components, but has no translation. */
export const requestedLanguage: string = globalThis.location?.pathname?.startsWith("/console")
  ? "en"
  : wantedLanguage();

/** Returns the texts of the requested language, or nothing if they are English or cannot be loaded. */
export async function fetchCatalogue(): Promise<Catalogue | undefined> {
  if (requestedLanguage === "en") return undefined;
  try {
    const signal = AbortSignal.timeout(CATALOGUE_TIMEOUT_MS);
    return (await (await fetch(`/locale-${requestedLanguage}.json`, { signal })).json()).texts;
  } catch {
    return undefined;
  }
}

// Modules look up texts while they load, so they wait for the catalogue.
const loaded = await fetchCatalogue();
const catalogue = loaded ?? {};
export const language: string = loaded ? requestedLanguage : "en";
if (loaded) document.documentElement.lang = language;

/** The locale of dates and lists, which have words. In English it is undefined, which stands for the browser's. */
export const locale: string | undefined = loaded
  ? (attempt(() => Intl.getCanonicalLocales(navigator.languages).find((tag) => languageOf(tag) === language)) ??
    language)
  : undefined;

/** Separates the items of a list within a sentence. */
export const COMMA: string = ["ja", "zh-CN"].includes(language) ? "、" : ", ";

/** Stands between a label and what it introduces. */
export const COLON: string = { fr: "\u00a0: ", ja: "：", "zh-CN": "：" }[language] ?? ": ";

/** Returns a label as a part of a sentence. German capitalises its nouns, and other scripts have no case. */
export function midSentence(label: string): string {
  if (language === "en") return label.toLowerCase();
  const hasSentenceCase = ["es", "fr", "pt-BR"].includes(language);
  return hasSentenceCase ? label.replace(/^\p{Lu}(?!\p{Lu})/u, (first) => first.toLowerCase()) : label;
}

let pluralRules: Intl.PluralRules | undefined;

function translated(text: string): string {
  const entry = catalogue[text];
  return typeof entry === "string" ? entry : text;
}

const filled = (text: string, values: Values): string =>
  text.replace(PLACEHOLDER, (_, name: string) => values[name]?.toLocaleString() ?? "");

/** Returns a text with each `{name}` replaced by its value. Numbers follow the browser's locale. */
export const t = (text: string, values?: Values): string =>
  values ? filled(translated(text), values) : translated(text);

/** Returns the form of a text that fits a number, which replaces `{count}`. */
export function tn(one: string, other: string, count: number, values?: Values): string {
  const forms = catalogue[one];
  if (typeof forms !== "object") return filled(count === 1 ? one : other, { ...values, count });
  pluralRules ??= new Intl.PluralRules(language);
  return filled(forms[pluralRules.select(count)] ?? forms.other ?? other, { ...values, count });
}

/** Like `t`, for values that are elements. */
export const tx = (text: string, values: Record<string, ComponentChild>): ComponentChild[] =>
  translated(text)
    .split(PLACEHOLDER)
    .map((part, index) => (index % 2 ? values[part] : part));
