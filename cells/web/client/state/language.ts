// Keeps the page's language and the user's preferences in step. `locale` is the user's choice. `browser_locale` tells
// the server the language of a user who has made none.

import { requestedLanguage } from "../ui/i18n";
import { attempt } from "./copies";
import {
  browserLanguage,
  copyChoice,
  deviceChoice,
  forgetDeviceChoice,
  LANGUAGES,
  languageOf,
  wantedLanguage,
} from "./languageChoice";
import { prefs, savePrefs } from "./prefs";
import { load, save } from "./storage";

const REPORTED = "reported-language";
/** Holds the language for which this tab has reloaded, until it has loaded in that language. */
const RELOADED_KEY = "waggle:reloaded-for";
/** A page that has shown its offline copy for longer may be in use, so it keeps its language until the next load. */
const RELOAD_WITHIN_MS = 5000;

/** Returns the user's choice, or an empty string if the language follows the browser. */
export const chosenLanguage = (): string => languageOf(prefs.value?.locale) ?? "";

/** Stores the user's choice, and loads the page again in that language. */
export async function chooseLanguage(language: string): Promise<void> {
  const locale = LANGUAGES[language]?.locale ?? "";
  const automatic = locale ? {} : { browser_locale: LANGUAGES[browserLanguage() ?? "en"]?.locale };
  await savePrefs({ locale, ...automatic });
  copyChoice(locale);
  if (wantedLanguage() !== requestedLanguage) location.reload();
}

/** Applies the choice that the first load has brought. A later one, from another device, waits for the next load. */
export function followLanguage(isFromCopy: boolean): void {
  prefs.subscribe((values) => values && copyChoice(values.locale));
  const wanted = wantedLanguage();
  attempt(() => {
    if (wanted === requestedLanguage) return sessionStorage.removeItem(RELOADED_KEY);
    if (sessionStorage.getItem(RELOADED_KEY) === wanted) return;
    if (isFromCopy && performance.now() > RELOAD_WITHIN_MS) return;
    sessionStorage.setItem(RELOADED_KEY, wanted);
    location.reload();
  });
}

/**
 * Makes the device's choice that of a user who has never made one. Otherwise reports the browser's language, but only
 * when it has changed on this device, so two devices do not keep overwriting each other.
 */
export async function reportLanguage(): Promise<void> {
  const values = prefs.peek();
  const chosen = deviceChoice();
  const language = browserLanguage() ?? "en";
  if (!values) return;
  if (chosen && values.locale === undefined) {
    await savePrefs({ locale: LANGUAGES[chosen]?.locale });
  } else if (!languageOf(values.locale) && load(REPORTED) !== language) {
    const isChanged = language !== (languageOf(values.browser_locale) ?? "en");
    if (isChanged) await savePrefs({ browser_locale: LANGUAGES[language]?.locale });
    save(REPORTED, language);
  }
  // The choice was for one sign-in. It must not become that of the next person at this device.
  forgetDeviceChoice();
}
