// The search page, and the list of the user's mentions, which is a fixed search.

import { AtSign, Search, SearchX } from "lucide";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { MessageBody } from "../messages/MessageBody";
import { authorName } from "../messages/MessageRow";
import { conversation, label } from "../state/conversations";
import { api, myId } from "../state/http";
import { fromSlack, type Message, type SlackMessage, toUs } from "../state/message";
import { navigate, permalink } from "../state/router";
import { activeUsers } from "../state/users";
import { Button, SearchField } from "../ui/controls";
import { dateAndTime, plural } from "../ui/format";
import { closeOverlay } from "../ui/overlay";
import { Empty, useLoaded } from "../ui/states";
import { PageHeader } from "./PageHeader";

const PAGE_RESULTS = 20;
const HIGHLIGHTS_MAX = 500;

interface Results {
  total: number;
  matches: (SlackMessage & { permalink: string; channel: { id: string; name?: string } })[];
}

/** A message outside its list, with a link to it. */
export function MessageCard({ channel, message, place }: { channel: string; message: Message; place?: string }) {
  return (
    <article class="message card">
      <Avatar id={message.user} />
      <div class="message-main">
        <div class="message-header">
          <bdi class="author">{authorName(message)}</bdi>
          <span class="time grow">
            {place && (
              <>
                <bdi>{place}</bdi> ·{" "}
              </>
            )}
            {dateAndTime(message.us)}
          </span>
          <a class="text-button" href={permalink(channel, message.us, message.threadUs)} onClick={closeOverlay}>
            View
          </a>
        </div>
        <MessageBody channel={channel} message={message} />
      </div>
    </article>
  );
}

/** Marks the query's words in the results without changing the document. */
function highlight(root: HTMLElement, query: string): void {
  const words = query.split(/[\s"]+/).filter((word) => word && !/^-|:/.test(word));
  if (words.length === 0) return;
  const pattern = new RegExp(words.map((word) => word.replace(/[.*+?^${}()|[\]\\]/g, "\\$&")).join("|"), "gi");
  const ranges: Range[] = [];
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    if (!node.parentElement?.closest(".message-text")) continue;
    for (const match of node.textContent?.matchAll(pattern) ?? []) {
      if (ranges.length >= HIGHLIGHTS_MAX) break;
      const range = new Range();
      range.setStart(node, match.index);
      range.setEnd(node, match.index + match[0].length);
      ranges.push(range);
    }
  }
  CSS.highlights?.set("match", new Highlight(...ranges));
}

/** Replaces the user name after `from:` by the id that the server expects. */
function withUserIds(query: string): string {
  return query.replace(/\bfrom:@?(\S+)/g, (whole, name) => {
    const found = activeUsers().find((user) => user.name === name.toLowerCase());
    return found ? `from:<@${found.id}>` : whole;
  });
}

function ResultPage({
  query,
  page,
  isMentions,
  onPage,
}: {
  query: string;
  page: number;
  isMentions?: boolean;
  onPage(page: number): void;
}) {
  const root = useRef<HTMLDivElement>(null);
  const args = { query: withUserIds(query), page, count: PAGE_RESULTS };
  const { value, placeholder } = useLoaded(() => api<{ messages: Results }>("search.messages", args), []);
  useLayoutEffect(() => void (root.current && highlight(root.current, query)));
  if (!value) return placeholder;
  const { total, matches } = value.messages;
  if (total === 0 && isMentions)
    return (
      <Empty icon={AtSign} title="No mentions yet">
        <p>Messages that mention you will be listed here.</p>
      </Empty>
    );
  if (total === 0)
    return (
      <Empty icon={SearchX} title="No messages match">
        <p>Try fewer or different words. Search covers recent messages.</p>
      </Empty>
    );
  return (
    <div ref={root}>
      <p class="note" role="status">
        {plural(total, "message")}, newest first
      </p>
      {matches.map((match) => {
        const threadUs = toUs(match.permalink.match(/thread_ts=([\d.]+)/)?.[1] ?? "0") || undefined;
        const known = conversation(match.channel.id);
        const place = known?.info ? label(known) : `#${match.channel.name}`;
        return (
          <MessageCard
            key={match.permalink}
            channel={match.channel.id}
            message={{ ...fromSlack(match), threadUs }}
            place={place}
          />
        );
      })}
      <div class="dialog-actions">
        {page > 1 && <Button onClick={() => onPage(page - 1)}>Newer</Button>}
        {page * PAGE_RESULTS < total && <Button onClick={() => onPage(page + 1)}>Older</Button>}
      </div>
    </div>
  );
}

function ResultPages(props: { query: string; isMentions?: boolean }) {
  const [page, setPage] = useState(1);
  return <ResultPage key={page} {...props} page={page} onPage={setPage} />;
}

export function SearchPage({ query }: { query: string }) {
  const [round, setRound] = useState(0);
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => {
    const input = form.current?.querySelector("input");
    if (input) input.value = query;
    if (!query) input?.focus();
  }, [query]);
  const submit = (event: Event) => {
    event.preventDefault();
    setRound(round + 1);
    navigate(`/client/search?q=${encodeURIComponent(form.current?.querySelector("input")?.value ?? "")}`);
  };
  return (
    <div class="pane">
      <PageHeader>
        <h1>Search</h1>
      </PageHeader>
      <div class="page">
        <form ref={form} onSubmit={submit}>
          <SearchField label="Search messages" enterkeyhint="search" />
        </form>
        {query.trim() ? (
          <ResultPages key={`${round}/${query}`} query={query} />
        ) : (
          <Empty icon={Search} title="Search your conversations">
            <p class="prose">
              Narrow a search with <code>in:general</code>, <code>from:ada</code>, <code>has:file</code> or{" "}
              <code>"an exact phrase"</code>.
            </p>
          </Empty>
        )}
      </div>
    </div>
  );
}

export function MentionsPage() {
  return (
    <div class="pane">
      <PageHeader>
        <h1>Mentions</h1>
      </PageHeader>
      <div class="page">
        <ResultPages query={`<@${myId()}>`} isMentions />
      </div>
    </div>
  );
}
