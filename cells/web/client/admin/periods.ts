// The server's periods, such as `90d`, in words.

import { language, t } from "../ui/i18n";

const UNITS: Record<string, string> = {
  s: "second",
  m: "minute",
  min: "minute",
  h: "hour",
  d: "day",
  w: "week",
  y: "year",
};

/** Returns any other text as it is. */
export function periodInWords(period: string): string {
  const [, count, unit = ""] = period.match(/^(\d+)(s|m|min|h|d|w|y)$/) ?? [];
  if (!count) return period === "forever" ? t("forever") : period;
  return Number(count).toLocaleString(language, { style: "unit", unit: UNITS[unit], unitDisplay: "long" });
}
