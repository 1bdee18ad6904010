// Readers for JSON that nobody has validated. The native protocol stores blocks as they were sent.

export type Json = Record<string, unknown>;

/** The entries that are read from one list. */
const ENTRIES_MAX = 200;

export const object = (value: unknown): Json => (typeof value === "object" && value ? (value as Json) : {});
export const array = (value: unknown): unknown[] => (Array.isArray(value) ? value.slice(0, ENTRIES_MAX) : []);
export const objects = (value: unknown): Json[] => array(value).map(object);
export const string = (value: unknown): string =>
  typeof value === "string" || typeof value === "number" ? String(value) : "";
/** Returns the words of a text object, or of a bare string. */
export const words = (value: unknown): string => string(value) || string(object(value).text);
