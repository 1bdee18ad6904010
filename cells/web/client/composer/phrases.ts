// Reads the English arguments of the built-in commands.

const AMOUNT = String.raw`(\d+(?:\.\d+)? ?|an? )(s|sec|second|m|min|minute|h|hr|hour|d|day|w|week)s?`;
const UNIT_SECONDS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };

function seconds(phrase: string): number | undefined {
  const [, count, unit = ""] = phrase.match(`^(?:in |for )?${AMOUNT}$`) ?? [];
  return count
    ? Math.ceil((count.startsWith("a") ? 1 : Number(count)) * (UNIT_SECONDS[unit.charAt(0)] ?? 0))
    : undefined;
}

/** Returns the minutes in `30`, `for 2 hours`, `until 5pm` or `until tomorrow`, or 0 for anything else. */
export function pauseMinutes(typed: string, now = new Date()): number {
  const phrase = typed
    .toLowerCase()
    .replace("noon", "12pm")
    .replace("midnight", "12am")
    .replace(/tomorrow$/, "$& at 9");
  const [, tomorrow, hour, minute = 0, half] =
    phrase.match(/^until (tomorrow (?:at )?)?(\d\d?)(?::([0-5]\d))? ?([ap]m)?$/) ?? [];
  if (!hour) return /^\d+$/.test(phrase) ? Number(phrase) : Math.ceil((seconds(phrase) ?? 0) / 60);
  if (Number(hour) > (half ? 12 : 23)) return 0;
  const end = new Date(now);
  end.setHours(half ? (Number(hour) % 12) + (half === "pm" ? 12 : 0) : Number(hour), Number(minute), 0, 0);
  if (tomorrow || end <= now) end.setDate(end.getDate() + 1);
  return Math.ceil((end.getTime() - now.getTime()) / 60_000);
}
