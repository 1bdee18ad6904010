// Times and quantities in the user's locale.

import { computed } from "@preact/signals";
import { localDay, localZone } from "../state/clock";
import { prefs } from "../state/prefs";
import { locale, t } from "./i18n";

const DAY_MS = 86_400_000;

/** The user's choice of clock, stored under Slack's name. Undefined leaves it to the locale. */
export const hourCycle = computed(() => {
  const is24 = String(prefs.value?.time24);
  return is24 === "true" ? "h23" : is24 === "false" ? "h12" : undefined;
});

/** Creating a format is slow, so each is created on its first use, and again for another time zone. */
function formatter(options: Intl.DateTimeFormatOptions) {
  const format = computed(() => {
    void localZone.value;
    return new Intl.DateTimeFormat(locale, { ...options, hourCycle: hourCycle.value });
  });
  return (us: number) => format.value.format(us / 1000);
}

export const timeOfDay = formatter({ hour: "numeric", minute: "2-digit" });
const thisYear = formatter({ weekday: "long", month: "long", day: "numeric" });
const otherYear = formatter({ dateStyle: "long" });
export const dateAndTime = formatter({ dateStyle: "medium", timeStyle: "short" });

/** Returns the start of the local day in milliseconds. */
const dayOf = (us: number) => new Date(us / 1000).setHours(0, 0, 0, 0);

export function dayName(us: number): string {
  // The caller renders again when either changes.
  void [localDay.value, localZone.value];

  const daysAgo = Math.round((dayOf(Date.now() * 1000) - dayOf(us)) / DAY_MS);
  const isThisYear = new Date(us / 1000).getFullYear() === new Date().getFullYear();
  return [t("Today"), t("Yesterday")][daysAgo] ?? (isThisYear ? thisYear : otherYear)(us);
}

/** Returns the time for today, and otherwise the date too. */
export const shortTime = (us: number) => (dayName(us) === t("Today") ? timeOfDay(us) : dateAndTime(us));

export function fileSize(bytes: number): string {
  // Each limit is the smallest size that would be rounded to 1000 of the smaller unit.
  const power = [1000, 999_950, 999_950_000].filter((limit) => bytes >= limit).length;
  const size = Number((bytes / 1000 ** power).toFixed(1));
  return `${size.toLocaleString()} ${[t("B"), t("kB"), t("MB"), t("GB")][power]}`;
}
