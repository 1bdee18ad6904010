// Quantities and times as the console shows them. Times are in UTC, like those of the logs and the command line.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const NONE = "–";

export const count = (value: number | undefined) =>
  value === undefined
    ? NONE
    : value < 10_000
      ? Number(value.toFixed(value < 10 ? 1 : 0)).toLocaleString("en")
      : compact.format(value);

export function duration(us: number | undefined): string {
  if (us === undefined) return NONE;
  const [value, unit] = us >= 1e6 ? [us / 1e6, "s"] : [us / 1e3, "ms"];
  return `${Number(value.toFixed(value < 1 ? 2 : value < 100 ? 1 : 0))} ${unit}`;
}

export function uptime(ms: number): string {
  const units = [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
  ] as const;
  const [size, unit] = units.find(([size]) => ms >= size) ?? [1000, "s"];
  return `${Math.floor(ms / size)} ${unit}`;
}

export const utc = (us: number) => (us > 0 ? new Date(us / 1000).toISOString().slice(0, 19).replace("T", " ") : NONE);
export const clock = (ms: number) => new Date(ms).toISOString().slice(11, 19);

export const plural = (value: number, one: string, many = `${one}s`): string =>
  `${value.toLocaleString("en")} ${value === 1 ? one : many}`;
