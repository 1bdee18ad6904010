// Suggestions for the word at the caret: people, groups, channels, emoji and slash commands.

import { AtSign, Hash, Lock, Users } from "lucide";
import type { ComponentChildren } from "preact";
import { Avatar } from "../messages/Avatar";
import { conversations, findChannels, isDirect, title } from "../state/conversations";
import { withSkinTone } from "../state/emoji";
import { searchEmoji } from "../state/emojiSearch";
import { myId } from "../state/http";
import { knownMembers } from "../state/members";
import { may } from "../state/rights";
import { usergroups } from "../state/usergroups";
import { activeUsers, displayName, type SlackUser, searchWords } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { asHandle, folded, UNSPACED, withFullName } from "../text/names";
import { ranked } from "../ui/choices";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { allCommands } from "./commands";

const SUGGESTIONS_MAX = 8;
const GROUPS_MAX = 3;
const COMMANDS_MAX = 50;
const EVERYONE = { here: t("Notify everyone who is online"), channel: t("Notify everyone in this conversation") };

export interface Suggestion {
  /** The text that replaces the word. */
  text: string;
  content: ComponentChildren;
}

export function suggestion(text: string, picture: ComponentChildren, name: string, detail = ""): Suggestion {
  const content = (
    <>
      {picture}
      <bdi>{name}</bdi>
      <bdi class="detail">{detail}</bdi>
    </>
  );
  return { text, content };
}

/** Members come first, but a complete handle yields only to a member who has that word as a name. */
function matchingPeople(query: string, channel?: string): SlackUser[] {
  const members = channel ? knownMembers(channel) : undefined;
  const named = query ? withFullName(query) : [];
  // The server is asked for two words at most, so that the rest of a sentence causes no queries.
  const all = activeUsers(query.split(/\s/, 2).join(" ").trim());
  const found = /\s/.test(query) ? named : new Set([...ranked(all, query, searchWords, Infinity), ...named]);
  const start = ` ${folded(query).trim()}`;
  const rank = (one: SlackUser): number => {
    const words = members?.has(one.id) && one.id !== myId() ? ` ${folded(searchWords(one))} ` : "";
    const isHandle = one.name === query.trim();
    const reasons = [words && isHandle, query && words.includes(`${start} `), isHandle, words.includes(start)];
    return [...reasons, one.id !== myId(), true].findIndex(Boolean);
  };
  return [...found]
    .map((one) => ({ one, rank: rank(one) }))
    .sort((a, b) => a.rank - b.rank)
    .slice(0, SUGGESTIONS_MAX)
    .map(({ one }) => one);
}

function people(query: string, channel?: string): Suggestion[] {
  const found = matchingPeople(query, channel).map(({ id, name }) =>
    suggestion(`@${name}`, <Avatar id={id} size={22} />, displayName(id), `@${name}`),
  );
  if (/\s/.test(query)) return found;
  const everyone = Object.entries(EVERYONE)
    .filter(([name]) => name.startsWith(query) && may("mention_everyone"))
    .map(([name, detail]) => suggestion(`@${name}`, <Icon of={AtSign} />, name, detail));
  const groups = ranked(usergroups(), query, ({ handle, name }) => `${handle} ${name}`, GROUPS_MAX).map(
    ({ handle, name }) => suggestion(`@${handle}`, <Icon of={Users} />, name, `@${handle}`),
  );
  const others = [...groups, ...everyone];
  const isExact = (one: Suggestion): number => Number(others.includes(one) && one.text === `@${query}`);
  return [...found.slice(0, SUGGESTIONS_MAX - others.length), ...others].sort((a, b) => isExact(b) - isExact(a));
}

export function channels(query: string): Suggestion[] {
  findChannels(query);
  const all = conversations().filter((one) => !isDirect(one) && !one.info?.is_archived);
  return ranked(all, query, title, SUGGESTIONS_MAX).map((one) =>
    suggestion(`#${title(one)}`, <Icon of={one.info?.is_private ? Lock : Hash} />, title(one)),
  );
}

function emoji(query: string): Suggestion[] {
  return searchEmoji(query, SUGGESTIONS_MAX).map(({ name }) =>
    suggestion(`:${withSkinTone(name)}:`, <EmojiGlyph name={withSkinTone(name)} />, `:${name}:`),
  );
}

function commands(query: string): Suggestion[] {
  return ranked(allCommands(), query, ({ name }) => name.slice(1), COMMANDS_MAX).map(({ name, usage, desc }) =>
    suggestion(name, null, `${name} ${usage ?? ""}`, desc),
  );
}

/** An emoticon such as `:-P` is not the start of an emoji's name. One ideograph is a whole word. */
const WORD =
  /(?<=^\+?|[\s(])[:：](?:[\p{Ll}\p{Lo}][\p{L}\p{M}\d_+-]+|\p{Lu}\p{Ll}{2,}|\p{sc=Han}|[+＋-][1１]|\d\d\d)$|^\/[^\s/]*$/u;
const NAME_LETTER = String.raw`[^\s@＠#＃]`;
/** A person's name may have five words. It may follow the letters and punctuation of text without spaces. */
const NAME = new RegExp(
  String.raw`(?<=^|[\s(\u3001-\u303f！（），：；？]|${UNSPACED})(?:[#＃]${NAME_LETTER}*|[@＠](?:${NAME_LETTER}+[^\S\n]){0,4}${NAME_LETTER}*)$`,
  "u",
);

/** Returns the word or name that ends the text before the caret, and what may replace it in this channel. */
export function complete(
  before: string,
  hasCommands: boolean,
  channel?: string,
): { word: string; suggestions: Suggestion[] } {
  const end = before.slice(-100);
  const word = (end.match(WORD) ?? end.match(NAME))?.[0] ?? "";
  if (/^[@＠]/.test(word)) return { word, suggestions: people(asHandle(word.slice(1)), channel) };
  // An input method writes wide signs and letters.
  const plain = word.normalize("NFKC");
  // In “PR #12”, the number is no channel.
  if (/^#\d+$/.test(plain)) return { word, suggestions: [] };
  const source = { "#": channels, ":": emoji, "/": hasCommands ? commands : undefined }[plain.charAt(0)];
  return { word, suggestions: source?.(plain.slice(1)) ?? [] };
}
