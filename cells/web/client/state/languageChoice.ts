// Decides the page's language before it has asked the server: from what this device has stored, or from the browser.

import { attempt } from "./copies";
import { tabWorkspace } from "./tab";

/** The choice made on a sign-in page. With a colon and a workspace's id, the copy of the user's stored choice. */
const KEY = "waggle:language";

/** The languages that have a catalogue: each under its own name, and the value of the preference that chooses it. */
export const LANGUAGES: Record<string, { name: string; locale: string }> = {
  en: { name: "English", locale: "en-US" },
  de: { name: "Deutsch (maschinell übersetzt)", locale: "de-DE" },
  es: { name: "Español (traducción automática)", locale: "es-ES" },
  fr: { name: "Français (traduction automatique)", locale: "fr-FR" },
  "pt-BR": { name: "Português do Brasil (trad. automática)", locale: "pt-BR" },
  ja: { name: "日本語（機械翻訳）", locale: "ja-JP" },
  "zh-CN": { name: "简体中文（机器翻译）", locale: "zh-CN" },
};

/** Returns the language that serves a tag such as `de-AT`. Simplified Chinese does not serve readers of Traditional. */
export function languageOf(tag: unknown): string | undefined {
  if (typeof tag !== "string") return undefined;
  const [primary, second = ""] = tag.toLowerCase().split(/[-_]/);
  if (primary === "zh" && ["hant", "tw", "hk", "mo"].includes(second)) return undefined;
  return Object.keys(LANGUAGES).find((known) => known.split("-")[0] === primary);
}

/** Returns the first of these languages that has a catalogue. */
export function firstLanguage(tags: readonly string[]): string | undefined {
  // Chrome adds a bare `zh` after `zh-TW`. That is no request for Simplified Chinese.
  const isImplied = (tag: string, index: number): boolean =>
    /^zh$/i.test(tag) && tags.slice(0, index).some((earlier) => /^zh-/i.test(earlier));
  return tags.map((tag, index) => (isImplied(tag, index) ? undefined : languageOf(tag))).find(Boolean);
}

export const browserLanguage = (): string | undefined => attempt(() => firstLanguage(navigator.languages));

export const deviceChoice = (): string | undefined => languageOf(attempt(() => localStorage.getItem(KEY)));

export const forgetDeviceChoice = (): void => attempt(() => localStorage.removeItem(KEY));

const workspaceKey = (team = tabWorkspace()): string => `${KEY}:${team}`;

/** Returns the language in which the page would load now. */
export function wantedLanguage(): string {
  // The address may name a workspace that the tab has not switched to yet.
  const named = attempt(() => new URLSearchParams(location.search).get("team"));
  const copy = attempt(() => localStorage.getItem(workspaceKey(named || undefined)));
  return (typeof copy === "string" ? languageOf(copy) : deviceChoice()) ?? browserLanguage() ?? "en";
}

/** Copies the user's preference to this device. An empty one follows the browser, and a missing one the device. */
export function copyChoice(locale: unknown): void {
  attempt(() => {
    if (typeof locale === "string") localStorage.setItem(workspaceKey(), locale);
    else localStorage.removeItem(workspaceKey());
  });
}

/** Stores the choice of someone who is not signed in, and loads the page again. */
export function chooseForDevice(language: string): void {
  attempt(() => localStorage.setItem(KEY, language));
  copyChoice(undefined);
  location.reload();
}
