// The choice of language, in the settings and on the sign-in pages.

import type { JSX } from "preact";
import { SelectField } from "../navigation/SelectField";
import { chooseLanguage, chosenLanguage } from "../state/language";
import { chooseForDevice, LANGUAGES } from "../state/languageChoice";
import { language, t } from "../ui/i18n";
import { reporting } from "../ui/overlay";

const NAMES = Object.entries(LANGUAGES).map(([tag, { name }]): [string, string] => [tag, name]);

export const LanguageSetting = (): JSX.Element => (
  <SelectField
    label={t("Language")}
    options={[["", t("Same as the browser")], ...NAMES]}
    value={chosenLanguage()}
    onSelect={(chosen) => reporting(chooseLanguage(chosen))}
  />
);

/** Choosing loads the page again, so a step that a reload would lose must not offer this. */
export const DeviceLanguage = (): JSX.Element => (
  <SelectField label={t("Language")} options={NAMES} value={language} onSelect={chooseForDevice} />
);
