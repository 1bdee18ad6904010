// The server's periods, such as `90d`, in words.

import { plural } from "../ui/format";

const UNITS: Record<string, string> = {
  s: "second",
  m: "minute",
  min: "minute",
  h: "hour",
  d: "day",
  w: "week",
  y: "year",
};

/** Returns any other text, such as `forever`, as it is. */
export function periodInWords(period: string): string {
  const [, count, unit = ""] = period.match(/^(\d+)(s|m|min|h|d|w|y)$/) ?? [];
  return count ? plural(Number(count), UNITS[unit] ?? unit) : period;
}
