// Local storage, separate for each user. Each entry has its own key, so tabs do not overwrite each other's.

import { attempt, forgetCopies, forgetCopy } from "./copies";
import { session } from "./http";

export const storagePrefix = (): string => `waggle:${session.peek()?.team.id}:${session.peek()?.user.id}:`;

export function load<Value>(name: string): Value | undefined {
  return attempt(() => JSON.parse(localStorage.getItem(storagePrefix() + name) ?? "null") ?? undefined);
}

/** Stores a value, or removes it if it is undefined. */
export function save(name: string, value: unknown): void {
  const key = storagePrefix() + name;
  const write = (): boolean => {
    if (value === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, JSON.stringify(value));
    return true;
  };
  if (attempt(write)) return;
  // What the user has written matters more than what the server can send again.
  forgetCopies();
  attempt(write);
}

export function namesStartingWith(start: string): string[] {
  const keys = attempt(() => Object.keys(localStorage)) ?? [];
  return keys.filter((key) => key.startsWith(storagePrefix() + start)).map((key) => key.slice(storagePrefix().length));
}

export function clearStorage(): void {
  forgetCopy(session.peek()?.team.id);
  for (const name of namesStartingWith("")) save(name, undefined);
}

/** Returns whether any of this browser's accounts has stored a value under this name. */
export function isSavedByAnyone(name: string): boolean {
  const keys = attempt(() => Object.keys(localStorage)) ?? [];
  return keys.some((key) => key.startsWith("waggle:") && key.endsWith(`:${name}`));
}
