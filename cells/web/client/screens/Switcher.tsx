// The quick switcher, which finds conversations and people and leads to the search page.

import { Search } from "lucide";
import { useMemo, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { PAGES, type Page } from "../navigation/pages";
import { UserStatus } from "../navigation/UserStatus";
import { searchPath } from "../search/query";
import { type Conversation, conversations, findChannels, title, unreadCount } from "../state/conversations";
import { conversationPath, navigate, route } from "../state/router";
import { attention } from "../state/sidebar";
import { activeUsers, displayName, type SlackUser, searchWords } from "../state/users";
import { recentVisits } from "../state/visits";
import { type Choice, ranked, useChoices } from "../ui/choices";
import { SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t, tx } from "../ui/i18n";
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
      <span class="detail">
        {one.isMember ? (unreadCount(one) ? t("{count} unread", { count: unreadCount(one) }) : "") : t("Not joined")}
      </span>
    </>
  );
  return { key: one.id, words: title(one), content, pick: () => go(conversationPath(one.id)) };
}

function personChoice(person: SlackUser): Choice & { words: string } {
  const content = (
    <>
      <Avatar id={person.id} size={20} />
      <bdi>{displayName(person.id)}</bdi>
      <UserStatus id={person.id} />
      <bdi class="detail">@{person.name}</bdi>
    </>
  );
  return { key: person.id, words: searchWords(person), content, pick: () => reporting(openDirect([person.id])) };
}

function pageChoice({ name, icon, label }: Page): Choice & { words: string } {
  const content = (
    <>
      <span class="conversation-icon">
        <Icon of={icon} size={16} />
      </span>
      {label}
    </>
  );
  return { key: `page:${name}`, words: label, content, pick: () => go(`/client/${name}`) };
}

/** Returns the conversations: the last visited ones but the open one, then the unread ones, then the active ones. */
function byRelevance(): Conversation[] {
  const visited = recentVisits()
    .filter((id) => id !== route.peek().channel)
    .reverse();
  const visit = (one: Conversation) => visited.indexOf(one.id);
  const weight = (one: Conversation) =>
    Number(one.isMember) + Math.sign(attention(one).unread) + Math.sign(attention(one).mentions);
  return conversations().sort((a, b) => visit(b) - visit(a) || weight(b) - weight(a) || b.latestUs - a.latestUs);
}

export function Switcher() {
  const [query, setQuery] = useState("");
  const typed = query.replace(/^[#@]/, "");
  findChannels(typed);
  // A message that arrives meanwhile must not change the choice that Enter opens.
  const all = useMemo(byRelevance, [conversations().length]);
  const known = all.filter((one) => !one.info?.is_archived && !(query && one.info?.is_im));
  const candidates = [...known.map(conversationChoice), ...(query ? activeUsers(typed).map(personChoice) : [])];
  if (typed === query) candidates.push(...PAGES.map(pageChoice));
  const choices: Choice[] = ranked(candidates, typed, ({ words }) => words, RESULTS_MAX);
  if (query.trim()) {
    const content = (
      <>
        <span class="conversation-icon">
          <Icon of={Search} size={16} />
        </span>
        <span class="grow">{tx("Search messages for “{query}”", { query: <bdi>{query}</bdi> })}</span>
      </>
    );
    choices.push({ key: "search", content, pick: () => go(searchPath(query)) });
  }
  const { list, aria, onKey } = useChoices(t("Results"), choices, query);
  return (
    <Layer label={t("Quick switcher")} look="switcher">
      <SearchField label={t("Jump to a conversation, or search")} onText={setQuery} onKeyDown={onKey} {...aria} />
      {list}
      <p class="keys">
        <kbd>↑</kbd> <kbd>↓</kbd> {t("to move")} <kbd>Enter</kbd> {t("to open")} <kbd>Esc</kbd> {t("to close")}
      </p>
    </Layer>
  );
}
