// The choice between the device's time zone and a fixed one.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { SelectField } from "../navigation/SelectField";
import { prefs, savePrefs } from "../state/prefs";
import { browserZone, isZoneAutomatic } from "../state/timeZone";
import { t } from "../ui/i18n";
import { reporting } from "../ui/overlay";

/** The arrow keys select every zone that they pass, and each stored zone moves reminders. */
const SAVE_DELAY_MS = 800;
let timer: ReturnType<typeof setTimeout> | undefined;

const spaced = (zone: string): string => zone.replaceAll("_", " ");

export function TimeZoneSetting(): JSX.Element | null {
  const [chosen, setChosen] = useState<string>();
  const choose = (zone: string): void => {
    setChosen(zone);
    clearTimeout(timer);
    timer = setTimeout(() => {
      reporting(savePrefs({ tz: zone || browserZone(), tz_automatic: !zone }));
      setChosen(undefined);
    }, SAVE_DELAY_MS);
  };
  if (!prefs.value) return null;
  const current = String(prefs.value.tz || "UTC");
  const zones = [...new Set([...Intl.supportedValuesOf("timeZone"), "UTC", current])].sort();
  const automatic = t("Automatic ({zone})", { zone: spaced(isZoneAutomatic() ? current : browserZone()) });
  return (
    <div class="field">
      <SelectField
        label={t("Time zone")}
        options={[["", automatic], ...zones.map((zone): [string, string] => [zone, spaced(zone)])]}
        value={chosen ?? (isZoneAutomatic() ? "" : current)}
        onSelect={choose}
      />
      <small class="muted">{t("Reminders, Do Not Disturb, search dates and emails follow it.")}</small>
    </div>
  );
}
