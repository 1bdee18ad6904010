// Suggestions for the word at the caret: people, channels, emoji and slash commands.

import { AtSign, Hash, Lock } from "lucide";
import type { ComponentChildren } from "preact";
import { Avatar } from "../messages/Avatar";
import { offers } from "../state/apps";
import { conversations, findChannels, isDirect, title } from "../state/conversations";
import { allEmoji } from "../state/emoji";
import { myId } from "../state/http";
import { may } from "../state/rights";
import { activeUsers, displayName, searchWords } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { ranked } from "../ui/choices";
import { Icon } from "../ui/Icon";

const SUGGESTIONS_MAX = 8;
const EVERYONE = { here: "Notify everyone who is online", channel: "Notify everyone in this conversation" };

interface Suggestion {
  /** The text that replaces the word. */
  text: string;
  content: ComponentChildren;
}

function suggestion(text: string, picture: ComponentChildren, name: string, detail = ""): Suggestion {
  const content = (
    <>
      {picture}
      <bdi>{name}</bdi>
      <bdi class="detail">{detail}</bdi>
    </>
  );
  return { text, content };
}

function people(query: string): Suggestion[] {
  const all = activeUsers(query).sort((a, b) => Number(a.id === myId()) - Number(b.id === myId()));
  const found = ranked(all, query, searchWords, SUGGESTIONS_MAX).map(({ id, name }) =>
    suggestion(`@${name}`, <Avatar id={id} size={22} />, displayName(id), `@${name}`),
  );
  const everyone = Object.entries(EVERYONE)
    .filter(([name]) => name.startsWith(query) && may("mention_everyone"))
    .map(([name, detail]) => suggestion(`@${name}`, <Icon of={AtSign} />, name, detail));
  return [...found, ...everyone].slice(0, SUGGESTIONS_MAX);
}

function channels(query: string): Suggestion[] {
  findChannels(query);
  const all = conversations().filter((one) => !isDirect(one) && !one.info?.is_archived);
  return ranked(all, query, title, SUGGESTIONS_MAX).map((one) =>
    suggestion(`#${title(one)}`, <Icon of={one.info?.is_private ? Lock : Hash} />, title(one)),
  );
}

function emoji(query: string): Suggestion[] {
  return ranked(allEmoji(), query, ({ words }) => words, SUGGESTIONS_MAX).map(({ name }) =>
    suggestion(`:${name}:`, <EmojiGlyph name={name} />, `:${name}:`),
  );
}

function commands(query: string): Suggestion[] {
  const all = [...offers.value.commands, { name: "/me", desc: "Describe what you are doing", usage: "" }];
  return ranked(all, query, ({ name }) => name.slice(1), SUGGESTIONS_MAX).map(({ name, usage, desc }) =>
    suggestion(name, null, `${name} ${usage ?? ""}`, desc),
  );
}

/** Returns the word that ends the text before the caret, and what may replace it. */
export function complete(before: string): { word: string; suggestions: Suggestion[] } {
  const word = before.slice(-100).match(/(?<=^|[\s(])(?:[@#][^\s@#]*|:[a-z+-][\w+-]+|:\d\d\d)$|^\/[^\s/]*$/)?.[0] ?? "";
  const source = { "@": people, "#": channels, ":": emoji, "/": commands }[word.charAt(0)];
  return { word, suggestions: source?.(word.slice(1)) ?? [] };
}
