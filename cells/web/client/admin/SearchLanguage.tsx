// The language in which searches find the other forms of a word.

import type { JSX } from "preact";
import type { Settings } from "../state/rights";
import { Form } from "../ui/controls";
import { locale, t } from "../ui/i18n";
import { toast } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { Section, SelectField } from "./parts";

export const LANGUAGE = "language";

/** The server names languages in English. */
export const languageLabel = (name: string): string =>
  name === "none" ? t("None (exact words only)") : name.charAt(0).toUpperCase() + name.slice(1);

/** Returns the languages that have a code of two letters, by their English name in lower case. */
function localNames(reader: string): Map<string | undefined, string | undefined> {
  const english = new Intl.DisplayNames("en", { type: "language" });
  const local = new Intl.DisplayNames(reader, { type: "language" });
  const letters = [..."abcdefghijklmnopqrstuvwxyz"];
  const codes = letters.flatMap((first) => letters.map((second) => first + second));
  return new Map(codes.map((code) => [english.of(code)?.toLowerCase(), local.of(code)]));
}

function options(choices: string[]): Record<string, string> {
  const names = locale ? localNames(locale) : undefined;
  return Object.fromEntries(choices.map((name) => [name, languageLabel(names?.get(name) ?? name)]));
}

export function SearchLanguage(): JSX.Element {
  const { value: loaded, placeholder, reload } = useAdmin<Settings>("settings.show");
  const current = loaded?.settings.find(({ setting }) => setting === LANGUAGE);
  const save = async ({ value }: Record<string, string>): Promise<void> => {
    await admin("settings.set", { setting: LANGUAGE, value });
    toast(t("Language saved"));
  };
  return (
    <Section title={t("Search")} hint={t("A search also finds other forms of a word: “deploy” finds “deployed”.")}>
      {current ? (
        <Form submit={t("Save language")} onSubmit={(values) => save(values).finally(reload)}>
          <SelectField
            label={t("Language of messages")}
            name="value"
            options={options(current.choices)}
            initial={current.value}
            hint={t("After a change, searches may leave out older messages until they are indexed again.")}
          />
        </Form>
      ) : (
        placeholder
      )}
    </Section>
  );
}
