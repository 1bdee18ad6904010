// The search page.

import { Search, SearchX } from "lucide";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { MessageBody } from "../messages/MessageBody";
import { authorName } from "../messages/MessageRow";
import { Filters } from "../search/Filters";
import { Names } from "../search/Names";
import { searchPath, withIsoDates } from "../search/query";
import { SearchBox } from "../search/SearchBox";
import { conversation, label } from "../state/conversations";
import { api, RequestError } from "../state/http";
import { fromSlack, type Message, type SlackMessage, toUs } from "../state/message";
import { pagePositions } from "../state/positions";
import { address, navigate, permalink, type Route } from "../state/router";
import { Button, Tabs } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { language, locale, t, tn, tx } from "../ui/i18n";
import { closeOverlay } from "../ui/overlay";
import { Empty, useLoaded } from "../ui/states";
import { PageHeader } from "./PageHeader";

const PAGE_RESULTS = 20;
const HIGHLIGHTS_MAX = 500;
/** A match in a message's text, between the server's two marks. */
const MARKED = /\ue000([^\ue001]*)\ue001/g;
const SORTS = { timestamp: t("Newest"), score: t("Most relevant") };
const EXAMPLES = ["in:general", "from:ada", "with:ada", "has:file", "after:yesterday", "-word", "start*", '"a phrase"'];
type Sort = keyof typeof SORTS;

interface Results {
  total: number;
  partial?: boolean;
  matches: (SlackMessage & { permalink: string; channel: { id: string; name?: string } })[];
}

interface Reply {
  messages: Results;
  warning?: string;
  response_metadata?: { messages?: string[]; next_cursor?: string };
}

/** The server explains a filter that it does not understand only in English. */
function withTranslation(error: unknown): unknown {
  const term = error instanceof RequestError && error.sentence?.match(/^"(.*)" is not understood/)?.[1];
  if (!term || language === "en") return error;
  return new RequestError(
    "invalid_query",
    t("“{term}” is not understood. Write a date as 2026-12-21, and put text in quotes.", { term }),
  );
}

/** Reads a page of results, which takes several calls if its messages are large. */
async function readPage(args: object): Promise<Reply> {
  const matches: Results["matches"] = [];
  for (let cursor: string | undefined; ;) {
    const reply = await api<Reply>("search.messages", { ...args, cursor }).catch((error) =>
      Promise.reject(withTranslation(error)),
    );
    matches.push(...reply.messages.matches);
    cursor = reply.response_metadata?.next_cursor;
    if (!cursor) return { ...reply, messages: { ...reply.messages, matches } };
  }
}

/** Returns whether a click on a card opens it. One that is for a control or ends a selection does not. */
export const opensCard = ({ target }: MouseEvent): boolean =>
  !(target as Element).closest("a, button, input, label, select, audio, video, .editor") &&
  getSelection()?.isCollapsed !== false;

function followLink(event: MouseEvent): void {
  if (opensCard(event)) (event.currentTarget as Element).querySelector<HTMLElement>(".message-header > a")?.click();
}

/** A message outside its list, with a link to it. */
export function MessageCard({ channel, message, place }: { channel: string; message: Message; place?: string }) {
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the link does the same for keyboards.
    <article class="message card linked" onClick={followLink}>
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
            {t("View")}
          </a>
        </div>
        <MessageBody channel={channel} message={message} />
      </div>
    </article>
  );
}

/** Marks the matches without changing the document. The server marks only plain text, so the query covers blocks. */
function highlight(root: HTMLElement, query: string, results: Results): void {
  const typed = query.split(/[\s"*]+/).filter((word) => word && !/^-|:/.test(word));
  const marked = results.matches.flatMap((match) => [...(match.text ?? "").matchAll(MARKED)].map((found) => found[1]));
  const words = [...new Set([...marked, ...typed])].filter((word): word is string => !!word);
  words.sort((a, b) => b.length - a.length);
  CSS.highlights?.delete("match");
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

interface Asked {
  query: string;
  sort: Sort;
  page: number;
}

function pathOf({ query, sort, page }: Asked): string {
  return searchPath(query) + (sort === "score" ? "&sort=score" : "") + (page > 1 ? `&page=${page}` : "");
}

function ResultPage(asked: Asked) {
  const { query, sort, page } = asked;
  const root = useRef<HTMLDivElement>(null);
  const onPage = (wanted: number): void => navigate(pathOf({ ...asked, page: wanted }), true);
  const dated = withIsoDates(query, locale ?? navigator.language);
  const args = { query: dated, page, count: PAGE_RESULTS, sort, highlight: true, include_public: true };
  const { value, placeholder } = useLoaded(() => readPage(args), []);
  useLayoutEffect(() => void (root.current && value && highlight(root.current, query, value.messages)));
  useLayoutEffect(() => {
    const scroller = root.current?.closest(".page");
    if (!scroller) return;
    scroller.scrollTop = pagePositions.onReturn("search") ?? 0;
    const save = (): void => pagePositions.save("search", scroller.scrollTop);
    scroller.addEventListener("scroll", save);
    return () => scroller.removeEventListener("scroll", save);
  }, [Boolean(value)]);
  if (!value) return placeholder;
  const { total, matches, partial } = value.messages;
  const notes = value.warning ? (value.response_metadata?.messages ?? []) : [];
  return (
    <div ref={root}>
      {notes.map((note) => (
        <p key={note} class="note" role="alert">
          {note.replace(/^\[WARN\] /, "")}
        </p>
      ))}
      {total > 0 ? (
        <p class="note" role="status">
          {partial
            ? tn("At least {count} message", "At least {count} messages", total)
            : tn("{count} message", "{count} messages", total)}
        </p>
      ) : (
        <Empty icon={SearchX} title={t("No messages match")}>
          <p>{t("Try fewer or different words.")}</p>
        </Empty>
      )}
      {matches.map((match) => {
        const threadUs = toUs(match.permalink.match(/thread_ts=([\d.]+)/)?.[1] ?? "0") || undefined;
        const known = conversation(match.channel.id);
        const place = known?.info ? label(known) : `#${match.channel.name}`;
        const message = { ...fromSlack({ ...match, text: match.text?.replace(MARKED, "$1") }), threadUs };
        return <MessageCard key={match.permalink} channel={match.channel.id} message={message} place={place} />;
      })}
      <div class="dialog-actions">
        {page > 1 && <Button onClick={() => onPage(page - 1)}>{t("Previous")}</Button>}
        {page * PAGE_RESULTS < total && <Button onClick={() => onPage(page + 1)}>{t("Next")}</Button>}
      </div>
    </div>
  );
}

export function SearchPage({ query = "" }: Route) {
  const [round, setRound] = useState(0);
  // The address has the order and the page too, so that Back and a reload keep them.
  const { searchParams } = address.value;
  const sort = searchParams.get("sort") === "score" ? "score" : "timestamp";
  const page = Math.max(1, Math.trunc(Number(searchParams.get("page"))) || 1);
  const setSort = (wanted: Sort): void => navigate(pathOf({ query, sort: wanted, page: 1 }), true);
  const search = (text: string): void => {
    setRound(round + 1);
    navigate(pathOf({ query: text, sort, page: 1 }));
  };
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Search")}</h1>
      </PageHeader>
      <div class="page">
        <SearchBox query={query} onSearch={search} />
        <Filters query={query} search={search} />
        <Names query={query} />
        {query.trim() ? (
          <>
            <Tabs names={Object.keys(SORTS) as Sort[]} labels={SORTS} current={sort} onSelect={setSort} />
            <ResultPage key={`${round}/${sort}/${page}/${query}`} {...{ query, sort, page }} />
          </>
        ) : (
          <Empty icon={Search} title={t("Search messages, people and channels")}>
            <p class="prose">
              {tx("Narrow a search with these: {examples}", {
                examples: EXAMPLES.map((one) => [<code key={one}>{one}</code>, " "]),
              })}
            </p>
          </Empty>
        )}
      </div>
    </div>
  );
}
