// Reports the browser's time zone to the profile. A device reports when its own zone has changed, not whenever it
// differs from the profile's, so two devices in different zones do not keep overwriting each other.

import { prefs, savePrefs } from "./prefs";
import { load, save } from "./storage";

const REPORTED = "reported-zone";

export const browserZone = (): string => new Intl.DateTimeFormat().resolvedOptions().timeZone;
export const isZoneAutomatic = (): boolean => String(prefs.value?.tz_automatic) !== "false";

/** Browsers know some zones by an older name, such as Asia/Calcutta. */
function canonical(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;
  } catch {
    return timeZone;
  }
}

export async function reportZone(): Promise<void> {
  const [values, tz] = [prefs.peek(), browserZone()];
  if (!values || !isZoneAutomatic() || load(REPORTED) === tz) return;
  // Setting the zone also removes the fixed offset that earlier clients stored.
  const isChanged = canonical(String(values.tz ?? "UTC")) !== tz || values.dnd_tz_offset !== undefined;
  save(REPORTED, tz);
  // A browser that hides its zone says UTC. Such a device does not replace a known zone.
  if (isChanged && !(tz === "UTC" && values.tz)) {
    await savePrefs({ tz }).catch((error) => error.code === "invalid_prefs" || save(REPORTED, undefined));
  }
}
