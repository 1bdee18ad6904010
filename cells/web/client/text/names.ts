// Finds the person, group or channel that the text after a typed `@` or `#` names. The longest name counts.

import type { Query } from "@waggle/client";
import { onlineClient } from "../state/connection";
import { addFoundChannels, conversations, isDirect } from "../state/conversations";
import { usergroups } from "../state/usergroups";
import { addFoundUsers, knownUsers, knowsAllUsers, RESULTS_MAX, type SlackUser } from "../state/users";

export const EVERYONE = ["here", "channel", "everyone"];
/** A message waits this long for the names in it to be looked up. Unknown names then stay plain text. */
const LOOK_UP_TIMEOUT_MS = 3000;
/** Each possible full name takes one query. */
const SEARCHES_MAX = 10;
const SEARCH_FRESH_MS = 300_000;
const REMEMBERED_MAX = 500;

const SCRIPTS = ["Han", "Hiragana", "Katakana", "Hangul", "Thai", "Lao", "Khmer", "Myanmar"];
/** A letter of a script that puts no space between a name and the words around it. */
export const UNSPACED = `[ー${SCRIPTS.map((name) => `\\p{sc=${name}}`).join("")}]`;
/** A letter or digit of any other script. */
export const SPACED = String.raw`(?:(?!${UNSPACED})[\p{L}\p{N}])`;
const HANDLE = /^[\p{L}\p{M}\p{N}._-]+/u;
const HANDLE_END = new RegExp(String.raw`$|(?<![._-])(?=[._-]+$)|(?=${UNSPACED})(?!\p{M})`, "gu");
const NAME_END = new RegExp(String.raw`(?<=\S)(?!\p{M})(?:(?!${SPACED})|(?<=${UNSPACED}))`, "gu");
const FULL_NAME = new RegExp(`. .|${UNSPACED}{2}`, "u");
const FULL_NAME_START = new RegExp(String.raw`^(?:${UNSPACED}\s?${UNSPACED}|\S+\s(?:${SPACED}\p{M}*)+)`, "u");
const OPTIONAL_SPACE = new RegExp(`(?<=${UNSPACED}) (?=${UNSPACED})`, "gu");
const ONE_LETTER = new RegExp(`^${UNSPACED}$`, "u");

/** Returns the form in which full names are compared: without case, accents or differences of width. */
export const folded = (name: string): string =>
  name
    .normalize("NFKD")
    .replace(/[\u0300-\u036f\p{Cf}]/gu, "")
    .normalize("NFC")
    .replaceAll("’", "'")
    .replace(/\s+/g, " ")
    .replace(OPTIONAL_SPACE, "")
    .toLowerCase();

const namesChannel = (typed: string): boolean => /^[#＃]/.test(typed);

interface Directory {
  people: SlackUser[];
  byHandle: Map<string, SlackUser>;
  /** It has deactivated people too, so that their names do not mention someone with the same first name. */
  byFullName: Map<string, SlackUser[]>;
}

let cached: Directory | undefined;

function directory(): Directory {
  const people = knownUsers();
  if (cached?.people === people) return cached;
  cached = { people, byHandle: new Map(), byFullName: new Map() };
  for (const one of people) {
    if (!one.deleted) cached.byHandle.set(one.name, one);
    const names = [one.profile?.display_name, one.profile?.real_name || one.real_name];
    for (const name of new Set(names.map((name) => folded(name ?? "").trim()))) {
      if (FULL_NAME.test(name)) cached.byFullName.set(name, [...(cached.byFullName.get(name) ?? []), one]);
    }
  }
  return cached;
}

/** Returns the active people whose full name has this text, from the start of one of its words. */
export function withFullName(text: string): SlackUser[] {
  const start = ` ${folded(text)}`;
  const found = [...directory().byFullName].flatMap(([name, people]) => (` ${name}`.includes(start) ? people : []));
  return [...new Set(found)].filter(({ deleted }) => !deleted);
}

/** Returns the starts of a text that end where the pattern matches, longest first. */
const starts = (text: string, end: RegExp): string[] =>
  [...text.matchAll(end)].flatMap(({ index }) => text.slice(0, index) || []).reverse();

/** Punctuation after a handle is not part of it. A single ideograph starts too many other names to count. */
const handlesIn = (typed: string): string[] =>
  starts(typed.slice(1).match(HANDLE)?.[0] ?? "", HANDLE_END).filter((one, at) => at === 0 || !ONE_LETTER.test(one));

/** An input method that writes `＠` also writes wide Latin letters. */
export const asHandle = (text: string): string =>
  text.replace(/[！-～]/g, (wide) => wide.normalize("NFKC")).toLowerCase();

function reference(isChannel: boolean, name: string): string | undefined {
  if (isChannel) {
    const found = conversations().find((one) => !isDirect(one) && one.info?.name === name);
    return found && `<#${found.id}|${name}>`;
  }
  if (EVERYONE.includes(name)) return `<!${name}>`;
  const found = directory().byHandle.get(name);
  const group = usergroups().find(({ handle }) => handle === name);
  return found ? `<@${found.id}>` : group && `<!subteam^${group.id}|@${name}>`;
}

interface Known {
  markup: string;
  /** The number of characters that the markup replaces. */
  length: number;
}

function knownHandle(typed: string): Known | undefined {
  const isChannel = namesChannel(typed);
  for (const handle of handlesIn(typed)) {
    const markup = reference(isChannel, handle.toLowerCase()) ?? reference(isChannel, asHandle(handle));
    if (markup) return { markup, length: 1 + handle.length };
  }
  return undefined;
}

const mayBePerson = (typed: string): boolean =>
  !namesChannel(typed) && !EVERYONE.includes(asHandle(handlesIn(typed)[0] ?? ""));

/** Returns the reference for text that starts with `@`, `＠` or `#`. A full name that people share names nobody. */
export function knownName(typed: string): Known | undefined {
  const [handle, { byFullName }] = [knownHandle(typed), directory()];
  const name = mayBePerson(typed) && starts(typed.slice(1), NAME_END).find((one) => byFullName.has(folded(one)));
  if (!name || name.length < (handle?.length ?? 0)) return handle;
  const [person, namesake] = byFullName.get(folded(name))?.filter(({ deleted }) => !deleted) ?? [];
  return person && !namesake ? { markup: `<@${person.id}>`, length: 1 + name.length } : undefined;
}

const searchedMs = new Map<string, number>();

/** Returns the first two words after an `@`, if they could start the name of someone whom the page does not know. */
function searchFor(typed: string): string | undefined {
  const text = !knowsAllUsers() && mayBePerson(typed) && typed.slice(1).match(FULL_NAME_START)?.[0];
  return text && Date.now() - (searchedMs.get(text) ?? 0) > SEARCH_FRESH_MS ? text : undefined;
}

/** Returns whether further words, or the server, may still change whom text that ends in a space names. */
export function mayContinue(typed: string): boolean {
  if (!mayBePerson(typed)) return false;
  if (searchFor(typed) || (!knowsAllUsers() && !/\s\S/.test(typed))) return true;
  const start = folded(typed.slice(1));
  const joined = new RegExp(`${UNSPACED} $`, "u").test(start) ? start.trimEnd() : start;
  return [...directory().byFullName.keys()].some((name) => name.startsWith(joined));
}

/** Returns the queries for what the page does not know about these texts, which each start with a sigil. */
export function queriesFor(all: string[]): Query[] {
  const handles = all.flatMap((typed) => {
    const sigil = namesChannel(typed) ? "#" : "@";
    if (sigil === "@" && knowsAllUsers()) return [];
    const known = typed.slice(1, knownName(typed)?.length ?? 1);
    const longer = handlesIn(typed).filter((one) => one.replace(/[._-]+$/, "").length > known.length);
    return longer.map((one) => sigil + asHandle(one));
  });
  // In text without spaces, each letter may end a handle. The short candidates are the likely ones.
  const names = [...new Set(handles)].sort((a, b) => a.length - b.length).slice(0, RESULTS_MAX);
  const texts = [...new Set(all.flatMap((typed) => searchFor(typed) ?? []))].slice(0, SEARCHES_MAX);
  return [...(names.length > 0 ? [{ names }] : []), ...texts.map((text) => ({ text, users: RESULTS_MAX }))];
}

/** Adds the results of these queries to the page. Returns nothing if there is nothing to wait for. */
export function lookUp(queries: Query[]): Promise<unknown> | undefined {
  const client = onlineClient();
  if (queries.length === 0 || !client) return undefined;
  if (searchedMs.size >= REMEMBERED_MAX) searchedMs.clear();
  const added = queries.map(async (query) => {
    const { users, channels } = await client.query(query);
    if (query.text) searchedMs.set(query.text, Date.now());
    addFoundUsers(users);
    addFoundChannels(channels);
  });
  return Promise.race([Promise.allSettled(added), new Promise((resolve) => setTimeout(resolve, LOOK_UP_TIMEOUT_MS))]);
}
