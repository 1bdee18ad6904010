// The threads that the user follows, with their last replies and a box for answering.

import { BellOff, Check, CheckCheck, MessagesSquare } from "lucide";
import { Fragment, type JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { Composer } from "../composer/Composer";
import type { Listing } from "../navigation/Paged";
import { conversation } from "../state/conversations";
import { api, myId } from "../state/http";
import { inboxVersion, threadsBadge } from "../state/inbox";
import { fromSlack, type SlackMessage, toTs, toUs } from "../state/message";
import { pendingIn } from "../state/pending";
import { mayPost } from "../state/rights";
import { conversationPath, type Route } from "../state/router";
import { follow, markThread } from "../state/threads";
import type { Timeline } from "../state/timeline";
import { Button, IconButton } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { Empty } from "../ui/states";
import { type Continued, Feed } from "./Feed";
import { Card, CardMessage, canWrite, filters, InboxPage, placeName, useExcerpt } from "./parts";

/** A longer thread is read in its own pane. */
const REPLIES_SHOWN_MAX = 50;
/** The server stops counting here. */
const UNREAD_MAX = 100;
const FILTERS = { all: t("All"), unread: t("Unread") };

interface Thread {
  channel: string;
  root: SlackMessage;
  latest_replies: SlackMessage[];
  unread_count: number;
  last_read: string;
}

function ReplyBox({ timeline }: { timeline: Timeline }): JSX.Element | null {
  const [card, setCard] = useState<Element | null>(null);
  // On a touch screen, the message box does not take the focus by itself.
  useLayoutEffect(() => card?.querySelector<HTMLElement>(".composer .message-input")?.focus(), [card]);
  const of = conversation(timeline.channel);
  if (!of || !canWrite(of.id) || !mayPost(of, true)) return null;
  if (card) return <Composer timeline={timeline} label={t("Reply")} canBroadcast={mayPost(of)} />;
  return (
    <button type="button" class="reply-opener" onClick={(event) => setCard(event.currentTarget.parentElement)}>
      {t("Reply…")}
    </button>
  );
}

function ThreadCard({ thread, since }: { thread: Thread; since: number }): JSX.Element {
  const { channel, root, latest_replies, last_read } = thread;
  const threadUs = toUs(root.ts);
  const list = useExcerpt(channel, threadUs, [root, ...latest_replies].map(fromSlack), since);
  const parent = list.find(threadUs);
  const replies = list.messages.filter((one) => one !== parent).slice(-REPLIES_SHOWN_MAX);
  const total = parent?.replies?.count ?? 0;
  // The user's own action shows at once, until the server lists the thread again.
  const [read, setRead] = useState<Thread>();
  const unread = read === thread ? 0 : thread.unread_count;
  const firstUnread = unread > 0 && replies.find(({ us, user }) => us > toUs(last_read) && user !== myId());
  const markRead = (): void => {
    setRead(thread);
    markThread(
      channel,
      threadUs,
      replies.findLast(({ kind }) => kind === "plain")?.us ?? toUs(root.latest_reply ?? root.ts),
    );
  };
  useEffect(() => void (list.sentCount.value > 0 && setRead(thread)), [list.sentCount.value]);
  const href = conversationPath(channel, threadUs);
  const more = tn("Show {count} more reply", "Show {count} more replies", total - replies.length);
  const news =
    unread < UNREAD_MAX
      ? tn("{count} new reply", "{count} new replies", unread)
      : t("{count}+ new replies", { count: UNREAD_MAX - 1 });
  const actions = (
    <>
      {unread > 0 && <IconButton icon={Check} label={t("Mark as read")} onClick={markRead} />}
      <IconButton icon={BellOff} label={t("Unfollow")} onClick={() => reporting(follow(channel, threadUs, false))} />
    </>
  );
  return (
    <Card title={placeName(channel)} href={href} news={unread > 0 && news} actions={actions}>
      {parent && <CardMessage timeline={list} message={parent} isLinked />}
      {total > replies.length && (
        <div class="divider replies">
          {total > REPLIES_SHOWN_MAX ? (
            <a class="text-button" href={href}>
              {more}
            </a>
          ) : (
            <button type="button" class="text-button" onClick={() => reporting(list.expand())}>
              {more}
            </button>
          )}
        </div>
      )}
      {[...replies, ...pendingIn(list)].map((message) => (
        <Fragment key={message.kind === "pending" ? message.key : message.us}>
          {message === firstUnread && unread <= replies.length && <div class="divider unread">{t("New")}</div>}
          <CardMessage timeline={list} message={message} isLinked />
        </Fragment>
      ))}
      <ReplyBox timeline={list} />
    </Card>
  );
}

export function ThreadsPage({ section }: Route): JSX.Element {
  const [filter, tabs] = filters("threads", FILTERS, section);
  // "Mark all as read" leaves out the replies that are newer than the listing.
  const [newestUs, setNewestUs] = useState(0);
  const load = async (cursor?: string): Promise<Listing<Thread>> => {
    const page = await api<Continued & { threads: Thread[] }>("subscriptions.thread.list", {
      cursor,
      unread_only: filter === "unread",
    });
    setNewestUs((before) => Math.max(before, ...page.threads.map(({ root }) => toUs(root.latest_reply ?? root.ts))));
    return { entries: page.threads, next: page.response_metadata?.next_cursor };
  };
  const markAll = (): void => reporting(api("subscriptions.thread.markAll", { ts: toTs(newestUs) }));
  const action = threadsBadge().count > 0 && newestUs > 0 && (
    <Button look="small" icon={CheckCheck} onClick={markAll}>
      {t("Mark all as read")}
    </Button>
  );
  return (
    <InboxPage title={t("Threads")} action={action}>
      {tabs}
      <Feed
        key={filter}
        load={load}
        version={inboxVersion.value}
        keyOf={({ channel, root }) => channel + root.ts}
        card={(thread, since) => <ThreadCard thread={thread} since={since} />}
        empty={
          <Empty icon={MessagesSquare} title={filter === "unread" ? t("No unread replies") : t("No threads yet")}>
            <p>{t("You follow the threads that you start, reply to or are mentioned in.")}</p>
          </Empty>
        }
      />
    </InboxPage>
  );
}
