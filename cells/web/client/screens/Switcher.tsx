// The quick switcher, which finds conversations and people and leads to the search page.

import { Search } from "lucide";
import { useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import {
  type Conversation,
  conversations,
  findChannels,
  mentionCount,
  title,
  unreadCount,
} from "../state/conversations";
import { conversationPath, navigate } from "../state/router";
import { activeUsers, displayName, type SlackUser, searchWords } from "../state/users";
import { type Choice, ranked, useChoices } from "../ui/choices";
import { SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { closeOverlay, Layer, reporting } from "../ui/overlay";
import { ConversationIcon } from "./ConversationIcon";
import { openDirect } from "./people";

const RESULTS_MAX = 9;

function go(path: string): void {
  closeOverlay();
  navigate(path);
}

function conversationChoice(one: Conversation): Choice & { words: string } {
  const content = (
    <>
      <ConversationIcon of={one} />
      <bdi>{title(one)}</bdi>
      <span class="detail">{one.isMember ? (unreadCount(one) ? `${unreadCount(one)} unread` : "") : "Not joined"}</span>
    </>
  );
  return { key: one.id, words: title(one), content, pick: () => go(conversationPath(one.id)) };
}

function personChoice(person: SlackUser): Choice & { words: string } {
  const content = (
    <>
      <Avatar id={person.id} size={20} />
      <bdi>{displayName(person.id)}</bdi>
      <bdi class="detail">@{person.name}</bdi>
    </>
  );
  return { key: person.id, words: searchWords(person), content, pick: () => reporting(openDirect([person.id])) };
}

export function Switcher() {
  const [query, setQuery] = useState("");
  const typed = query.replace(/^[#@]/, "");
  findChannels(typed);
  const weight = (one: Conversation) =>
    Number(one.isMember) + Math.sign(unreadCount(one)) + Math.sign(mentionCount(one));
  const known = conversations()
    .filter((one) => !one.info?.is_archived && !(query && one.info?.is_im))
    .sort((a, b) => weight(b) - weight(a));
  const candidates = [...known.map(conversationChoice), ...(query ? activeUsers(typed).map(personChoice) : [])];
  const choices: Choice[] = ranked(candidates, typed, ({ words }) => words, RESULTS_MAX);
  if (query.trim()) {
    const content = (
      <>
        <span class="conversation-icon">
          <Icon of={Search} size={16} />
        </span>
        <span class="grow">
          Search messages for “<bdi>{query}</bdi>”
        </span>
      </>
    );
    choices.push({ key: "search", content, pick: () => go(`/client/search?q=${encodeURIComponent(query)}`) });
  }
  const { list, aria, onKey } = useChoices("Results", choices, query);
  return (
    <Layer label="Quick switcher" look="switcher">
      <SearchField label="Jump to a conversation, or search" onText={setQuery} onKeyDown={onKey} {...aria} />
      {list}
      <p class="keys">
        <kbd>↑</kbd> <kbd>↓</kbd> to move <kbd>Enter</kbd> to open <kbd>Esc</kbd> to close
      </p>
    </Layer>
  );
}
