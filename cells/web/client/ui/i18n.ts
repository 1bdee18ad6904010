// Looks up the client's texts in the catalogue of the user's language. A text's key is its English form.

import type { ComponentChild } from "preact";

type Forms = Partial<Record<Intl.LDMLPluralRule, string>>;
type Catalogue = Record<string, string | Forms>;
type Values = Record<string, string | number | undefined>;

const PLACEHOLDER = /\{(\w+)\}/g;
const LANGUAGE_KEY = "waggle:language";
const CATALOGUE_TIMEOUT_MS = 10_000;

/** The languages that have a catalogue, each under its own name. */
export const LANGUAGES: Record<string, string> = { en: "English", de: "Deutsch (maschinell übersetzt)" };

async function loadCatalogue(): Promise<[string, Catalogue]> {
  try {
    const chosen = localStorage.getItem(LANGUAGE_KEY) ?? "en";
    // The operator console shares some components, but has no translation.
    if (chosen === "en" || !LANGUAGES[chosen] || location.pathname.startsWith("/console")) return ["en", {}];
    const response = await fetch(`/locale-${chosen}.json`, { signal: AbortSignal.timeout(CATALOGUE_TIMEOUT_MS) });
    if (!response.ok) return ["en", {}];
    const { texts } = (await response.json()) as { texts: Catalogue };
    document.documentElement.lang = chosen;
    return [chosen, texts];
  } catch {
    // Without storage or the catalogue, the client still works in English.
    return ["en", {}];
  }
}

// Modules look up texts while they load, so they wait for the catalogue.
const [loadedLanguage, catalogue] = await loadCatalogue();
export const language: string = loadedLanguage;

/** Stores this device's language, and loads the page again. */
export function setLanguage(chosen: string): void {
  localStorage.setItem(LANGUAGE_KEY, chosen);
  location.reload();
}

/** Returns a label as a part of a sentence. Other languages may capitalise their nouns. */
export const midSentence = (label: string): string => (language === "en" ? label.toLowerCase() : label);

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
