// The quick switcher, which finds conversations and people and leads to the search page.

import { Search } from "lucide";
import { useMemo, useRef, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { bestMatch, MATCH } from "../navigation/matching";
import { PAGES, type Page } from "../navigation/pages";
import { UserStatus } from "../navigation/UserStatus";
import { searchPath } from "../search/query";
import { type Conversation, conversations, findChannels, isDirect, title, unreadCount } from "../state/conversations";
import { addToDraft, draftKey } from "../state/drafts";
import { isCompleting } from "../state/queries";
import { conversationPath, navigate, route } from "../state/router";
import { attention } from "../state/sidebar";
import { activeUsers, displayName, type SlackUser } from "../state/users";
import { recentVisits } from "../state/visits";
import { type Choice, useChoices } from "../ui/choices";
import { SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t, tx } from "../ui/i18n";
import { closeOverlay, closer, Layer, reporting } from "../ui/overlay";
import { ConversationIcon } from "./ConversationIcon";
import { directChannel } from "./people";

const RESULTS_MAX = 9;

/** How far a group conversation ranks behind an equally good match, because a person's name asks for that person. */
const GROUP_PENALTY = 0.5;

interface Candidate {
  names: string[];
  isGroup?: boolean;
  choice(): Choice;
}

function go(path: string): void {
  closeOverlay();
  navigate(path);
}

function conversationChoice(one: Conversation): Choice {
  const content = (
    <>
      <ConversationIcon of={one} />
      <bdi>{title(one)}</bdi>
      <span class="detail">
        {one.isMember ? (unreadCount(one) ? t("{count} unread", { count: unreadCount(one) }) : "") : t("Not joined")}
      </span>
    </>
  );
  return { key: one.id, content, pick: () => go(conversationPath(one.id)) };
}

function personChoice(person: SlackUser, choose: (id: string) => void): Choice {
  const content = (
    <>
      <Avatar id={person.id} size={20} />
      <bdi>{displayName(person.id)}</bdi>
      <UserStatus id={person.id} />
      <bdi class="detail">@{person.name}</bdi>
    </>
  );
  return { key: person.id, content, pick: () => choose(person.id) };
}

function pageChoice({ name, icon, label }: Page): Choice {
  const content = (
    <>
      <span class="conversation-icon">
        <Icon of={icon} size={16} />
      </span>
      {label}
    </>
  );
  return { key: `page:${name}`, content, pick: () => go(`/client/${name}`) };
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

/** Returns what the query may mean, the most relevant first. A person stands for their direct conversation. */
function candidates(all: Conversation[], query: string, typed: string, choose: (id: string) => void): Candidate[] {
  const people = new Map(query && !query.startsWith("#") ? activeUsers(typed).map((one) => [one.id, one]) : []);
  const ofPerson = (person: SlackUser): Candidate => ({
    names: [person.name, displayName(person.id), person.real_name ?? ""],
    choice: () => personChoice(person, choose),
  });
  const known = all.flatMap((one): Candidate | [] => {
    const partner = one.info?.is_im ? people.get(one.others[0] ?? "") : undefined;
    if (partner && people.delete(partner.id)) return ofPerson(partner);
    if (one.info?.is_archived || (query && one.info?.is_im) || (query.startsWith("@") && !isDirect(one))) return [];
    return { names: [title(one)], isGroup: Boolean(query) && isDirect(one), choice: () => conversationChoice(one) };
  });
  const pages = typed === query ? PAGES : [];
  return [
    ...known,
    ...[...people.values()].map(ofPerson),
    ...pages.map((page) => ({ names: [page.label], choice: () => pageChoice(page) })),
  ];
}

export function Switcher() {
  const [query, setQuery] = useState("");
  // An input method writes wide Latin letters and signs, or narrow kana.
  const plain = query.normalize("NFKC");
  const typed = plain.replace(/^[#@]/, "");
  // While the server creates the conversation with this person, the field takes the start of the message.
  const [recipient, setRecipient] = useState("");
  const start = useRef("");
  const choose = (id: string): void => {
    const close = closer();
    const open = (channel: string): void => {
      if (start.current) addToDraft(draftKey(channel), start.current);
      if (close()) navigate(conversationPath(channel));
    };
    setRecipient(id);
    reporting(
      directChannel([id])
        .then(open)
        .finally(() => setRecipient("")),
    );
  };
  const onText = (text: string): void => {
    if (recipient) start.current = text;
    else setQuery(text);
  };
  findChannels(typed);
  // A message that arrives meanwhile must not change the choice that Enter opens.
  const all = useMemo(byRelevance, [conversations().length]);
  const matches = candidates(all, plain, typed, choose)
    .map(({ names, isGroup, choice }) => ({ choice, rank: bestMatch(names, typed) + (isGroup ? GROUP_PENALTY : 0) }))
    .filter(({ rank }) => rank < Infinity)
    .sort((a, b) => a.rank - b.rank)
    .slice(0, RESULTS_MAX);
  // Until the server has answered, the name may be that of a person or channel that the page does not know yet.
  const isCertain = ({ rank }: { rank: number }): boolean => rank < MATCH.typo || !isCompleting(typed);
  const choices = matches.filter(isCertain).map(({ choice }) => choice());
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
      {recipient ? (
        <>
          <SearchField
            label={t("Message {name}", { name: displayName(recipient) })}
            value={start.current}
            onText={onText}
          />
          <p class="note" role="status">
            {t("Opening the conversation…")}
          </p>
        </>
      ) : (
        <>
          <SearchField
            label={t("Jump to a conversation, or search")}
            value={query}
            onText={onText}
            onKeyDown={onKey}
            {...aria}
          />
          {list}
        </>
      )}
      <p class="keys">
        <kbd>↑</kbd> <kbd>↓</kbd> {t("to move")} <kbd>Enter</kbd> {t("to open")} <kbd>Esc</kbd> {t("to close")}
      </p>
    </Layer>
  );
}
