// The unread messages of all conversations that are not muted. Looking at them here does not mark them as read.

import { computed } from "@preact/signals";
import { Check, CheckCheck } from "lucide";
import { Fragment, type JSX } from "preact";
import { useMemo } from "preact/hooks";
import { rowsOf } from "../messages/rows";
import { type Conversation, ensureConversation, label, unreadConversations, unreadCount } from "../state/conversations";
import { myId } from "../state/http";
import { threadsBadge } from "../state/inbox";
import { markAllRead, markRead } from "../state/marks";
import { conversationPath } from "../state/router";
import { seenUs } from "../state/seen";
import { attention, listedConversations } from "../state/sidebar";
import { timeline } from "../state/timeline";
import { Button, IconButton } from "../ui/controls";
import { dayName } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { Empty, Failure, Skeleton } from "../ui/states";
import { Feed, pageOf } from "./Feed";
import { Card, CardMessage, InboxPage } from "./parts";

const PAGE_CONVERSATIONS = 10;
const MESSAGES_SHOWN_MAX = 20;

const isUnread = (one: Conversation): boolean => attention(one).unread > 0;
/** A string, so that a further message in an unread conversation does not render the page again. */
const unreadIds = computed(() =>
  unreadConversations()
    .filter(isUnread)
    .map(({ id }) => id)
    .join(),
);

function UnreadCard({ of }: { of: Conversation }): JSX.Element {
  const list = timeline(of.id);
  useMemo(() => (!list.isLoaded || list.hasNewer) && list.open(), [list]);
  list.changes.track();
  const count = unreadCount(of);
  const isReady = list.isLoaded && !list.hasNewer;
  const later = isReady
    ? rowsOf(list, [], undefined).filter(({ message }) => message?.kind === "plain" && message.us > seenUs(of))
    : [];
  const ofOthers = later.filter(({ message }) => message?.user !== myId());
  // The count includes the user's own messages only after "Mark unread".
  const all = ofOthers.length >= count ? ofOthers : later;
  const rows = all.slice(Math.max(0, all.length - Math.min(count, MESSAGES_SHOWN_MAX)));
  const [first, last] = [rows[0]?.message, rows.at(-1)?.message];
  const read = (): void => (last ? markRead(of, last.us) : reporting(markAllRead([of])));
  const href = conversationPath(of.id);
  return (
    <Card
      title={label(of)}
      href={href}
      detail={first && dayName(first.us)}
      news={tn("{count} new message", "{count} new messages", count)}
      actions={<IconButton icon={Check} label={t("Mark as read")} onClick={read} />}
    >
      {!isReady && (list.error ? <Failure error={list.error} retry={() => list.open()} /> : <Skeleton />)}
      {isReady && count > rows.length && (
        <div class="divider replies">
          <a class="text-button" href={href}>
            {tn("Show {count} earlier message", "Show {count} earlier messages", count - rows.length)}
          </a>
        </div>
      )}
      {rows.map(
        ({ key, message, startsDay, isContinued }, index) =>
          message && (
            <Fragment key={key}>
              {index > 0 && startsDay && <div class="divider day">{dayName(message.us)}</div>}
              <CardMessage timeline={list} message={message} isContinued={index > 0 && isContinued} />
            </Fragment>
          ),
      )}
    </Card>
  );
}

export function UnreadsPage(): JSX.Element {
  const ids = unreadIds.value;
  const markAll = (): void => reporting(markAllRead(ids.split(",").map(ensureConversation)));
  return (
    <InboxPage
      title={t("Unreads")}
      action={
        ids && (
          <Button look="small" icon={CheckCheck} onClick={markAll}>
            {t("Mark all as read")}
          </Button>
        )
      }
    >
      <Feed
        key={Boolean(ids)}
        load={async (cursor) => pageOf(listedConversations().filter(isUnread), PAGE_CONVERSATIONS, cursor)}
        version={ids}
        keyOf={({ id }) => id}
        card={(of) => <UnreadCard of={of} />}
        empty={
          <Empty icon={CheckCheck} title={t("No unread messages")}>
            <p>{t("Muted conversations are not listed here.")}</p>
            {threadsBadge().count > 0 && (
              <a class="button" href="/client/threads/unread">
                {t("Show unread threads")}
              </a>
            )}
          </Empty>
        }
      />
    </InboxPage>
  );
}
