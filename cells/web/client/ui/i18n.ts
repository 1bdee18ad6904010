// Looks up the client's texts in the catalogue of the user's language. A text's key is its English form.

import type { ComponentChild } from "preact";

type Forms = Partial<Record<Intl.LDMLPluralRule, string>>;
type Catalogue = Record<string, string | Forms>;
type Values = Record<string, string | number | undefined>;

const PLACEHOLDER = /\{(\w+)\}/g;

const language = "en";
const catalogue: Catalogue = {};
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
