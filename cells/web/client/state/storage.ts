// Local storage, separate for each user. Each entry has its own key, so tabs do not overwrite each other's.

import { session } from "./http";

const prefix = () => `waggle:${session.peek()?.team.id}:${session.peek()?.user.id}:`;

/** Storage may be full or forbidden. The client then works without it. */
function attempt<Result>(access: () => Result): Result | undefined {
  try {
    return access();
  } catch {
    return undefined;
  }
}

export function load<Value>(name: string): Value | undefined {
  return attempt(() => JSON.parse(localStorage.getItem(prefix() + name) ?? "null") ?? undefined);
}

/** Stores a value, or removes it if it is undefined. */
export function save(name: string, value: unknown): void {
  const key = prefix() + name;
  attempt(() =>
    value === undefined ? localStorage.removeItem(key) : localStorage.setItem(key, JSON.stringify(value)),
  );
}

export function namesStartingWith(start: string): string[] {
  const keys = attempt(() => Object.keys(localStorage)) ?? [];
  return keys.filter((key) => key.startsWith(prefix() + start)).map((key) => key.slice(prefix().length));
}

export function clearStorage(): void {
  for (const name of namesStartingWith("")) save(name, undefined);
}

/** Returns whether any of this browser's accounts has stored a value under this name. */
export function isSavedByAnyone(name: string): boolean {
  const keys = attempt(() => Object.keys(localStorage)) ?? [];
  return keys.some((key) => key.startsWith("waggle:") && key.endsWith(`:${name}`));
}
