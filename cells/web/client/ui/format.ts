// Times and quantities in the browser's locale.

const DAY_MS = 86_400_000;
const clock = new Intl.DateTimeFormat(undefined, { hour: "numeric", minute: "2-digit" });
const thisYear = new Intl.DateTimeFormat(undefined, { weekday: "long", month: "long", day: "numeric" });
const otherYear = new Intl.DateTimeFormat(undefined, { dateStyle: "long" });
const full = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

export const timeOfDay = (us: number) => clock.format(us / 1000);
export const dateAndTime = (us: number) => full.format(us / 1000);
/** Returns the start of the local day in milliseconds. */
export const dayOf = (us: number) => new Date(us / 1000).setHours(0, 0, 0, 0);

export function dayName(us: number): string {
  const daysAgo = Math.round((dayOf(Date.now() * 1000) - dayOf(us)) / DAY_MS);
  const isThisYear = new Date(us / 1000).getFullYear() === new Date().getFullYear();
  return ["Today", "Yesterday"][daysAgo] ?? (isThisYear ? thisYear : otherYear).format(us / 1000);
}

/** Returns the time for today, and otherwise the date too. */
export const shortTime = (us: number) => (dayName(us) === "Today" ? timeOfDay(us) : dateAndTime(us));

export const plural = (count: number, one: string, many = `${one}s`) =>
  `${count.toLocaleString()} ${count === 1 ? one : many}`;

export function fileSize(bytes: number): string {
  const power = Math.min(3, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${Number((bytes / 1000 ** power).toFixed(1))} ${["B", "kB", "MB", "GB"][power]}`;
}
