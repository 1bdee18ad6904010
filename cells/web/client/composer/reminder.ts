// Says how the server has understood the time of a `/remind` command.

import { dateAndTime } from "../ui/format";
import { language, t, tn } from "../ui/i18n";

interface Recurrence {
  frequency: "daily" | "weekly" | "monthly" | "yearly";
  interval?: number;
  weekdays?: string[];
}

export interface Reminder {
  time: number;
  recurrence?: Recurrence;
}

const WEEKDAYS = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/** The year 2024 began on a Monday. */
const weekdayName = (day: string): string =>
  new Date(2024, 0, 1 + WEEKDAYS.indexOf(day)).toLocaleDateString(language, { weekday: "long" });

function rule({ frequency, interval = 1, weekdays }: Recurrence): string {
  if (weekdays) return t("every {days}", { days: new Intl.ListFormat(language).format(weekdays.map(weekdayName)) });
  return {
    daily: tn("every day", "every {count} days", interval),
    weekly: tn("every week", "every {count} weeks", interval),
    monthly: tn("every month", "every {count} months", interval),
    yearly: t("every year"),
  }[frequency];
}

export function confirmation({ time: seconds, recurrence }: Reminder): string {
  const time = dateAndTime(seconds * 1e6);
  return recurrence
    ? t("The reminder repeats {rule}, starting {time}.", { rule: rule(recurrence), time })
    : t("Reminder set for {time}.", { time });
}
