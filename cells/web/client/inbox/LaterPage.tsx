// The user's saved messages and reminders.

import { AlarmClock, Bookmark, BookmarkX, Check, Plus, Trash } from "lucide";
import type { JSX } from "preact";
import { MessageBody } from "../messages/MessageBody";
import { LinkedMessages } from "../messages/Previews";
import type { Listing } from "../navigation/Paged";
import { useNow } from "../state/clock";
import { conversation, refreshConversation } from "../state/conversations";
import { api, apiList } from "../state/http";
import { laterVersion, setSaved } from "../state/later";
import { fromSlack, type SlackMessage } from "../state/message";
import { permalink, type Route } from "../state/router";
import { Button, IconButton } from "../ui/controls";
import { dateAndTime, dayName } from "../ui/format";
import { t } from "../ui/i18n";
import { reporting, show } from "../ui/overlay";
import { Empty } from "../ui/states";
import { type Continued, Feed, pageOf } from "./Feed";
import { Card, filters, InboxPage, placeName, SingleMessage } from "./parts";
import { ReminderDialog } from "./ReminderDialog";

const PAGE_ENTRIES = 20;
const FILTERS = { saved: t("Saved"), reminders: t("Reminders"), completed: t("Completed") };

interface Saved {
  channel: string;
  message: SlackMessage;
}

interface Reminder {
  id: string;
  text: string;
  time: number;
  recurring: boolean;
  complete_ts?: number;
  channel?: string;
}

/** A position is a page's number, and a cursor within it if its messages are large. */
async function loadSaved(position = "1"): Promise<Listing<Saved>> {
  const [page, cursor] = position.split(" ");
  const answer = await api<Continued & { items: Saved[]; paging: { pages: number } }>("stars.list", {
    count: PAGE_ENTRIES,
    page,
    cursor,
  });
  const rest = answer.response_metadata?.next_cursor;
  const next = rest ? `${page} ${rest}` : Number(page) < answer.paging.pages ? String(Number(page) + 1) : undefined;
  // Starred conversations are in the same list.
  const entries = answer.items.filter(({ message }) => message);
  for (const id of new Set(entries.map(({ channel }) => channel)))
    if (!conversation(id)?.info) refreshConversation(id).catch(() => {});
  return entries.length === 0 && next ? loadSaved(next) : { entries, next };
}

function savedCard({ channel, message: stored }: Saved, since: number): JSX.Element {
  const message = fromSlack(stored);
  const remove = (
    <IconButton
      icon={BookmarkX}
      label={t("Remove from Later")}
      onClick={() => reporting(setSaved(channel, message.us, false))}
    />
  );
  return (
    <Card
      title={placeName(channel)}
      href={permalink(channel, message.us, message.threadUs)}
      detail={dayName(message.us)}
      actions={remove}
    >
      <SingleMessage {...{ channel, message, since }} />
    </Card>
  );
}

async function loadReminders(isComplete: boolean, cursor?: string): Promise<Listing<Reminder>> {
  const all = await apiList<Reminder>("reminders.list", "reminders");
  const wanted = all.filter(({ complete_ts }) => Boolean(complete_ts) === isComplete);
  return pageOf(
    wanted.sort((a, b) => (b.complete_ts ?? 0) - (a.complete_ts ?? 0) || a.time - b.time),
    PAGE_ENTRIES,
    cursor,
  );
}

function ReminderCard({ id, text, time, recurring, complete_ts, channel }: Reminder): JSX.Element {
  const isOpen = !recurring && !complete_ts;
  const isDue = useNow(time * 1000) >= time * 1000 && isOpen;
  const isOnlyLink = /^<\/archives\/\w+\/p\d+[^\s|>]*>$/.test(text.replace(location.origin, ""));
  const call = (method: string): void => reporting(api(method, { reminder: id }));
  const actions = (
    <>
      {isOpen && <IconButton icon={Check} label={t("Mark as complete")} onClick={() => call("reminders.complete")} />}
      {!recurring && !channel && (
        <IconButton
          icon={AlarmClock}
          label={t("Change the time")}
          onClick={() => show(<ReminderDialog text={text} replaces={id} />)}
        />
      )}
      <IconButton icon={Trash} label={t("Delete reminder")} onClick={() => call("reminders.delete")} />
    </>
  );
  const detail = [recurring && t("Repeats"), channel && placeName(channel)].filter(Boolean).join(" · ");
  return (
    <Card title={dateAndTime(time * 1e6)} detail={detail} news={isDue && t("Due")} actions={actions}>
      <div class="card-text">
        {isOnlyLink ? (
          <LinkedMessages text={text} />
        ) : (
          <MessageBody channel={channel ?? ""} message={{ us: 0, user: "", kind: "plain", text }} />
        )}
      </div>
    </Card>
  );
}

export function LaterPage({ section }: Route): JSX.Element {
  const [filter, tabs] = filters("later", FILTERS, section);
  const version = laterVersion.value;
  return (
    <InboxPage
      title={t("Later")}
      action={
        <Button look="small" icon={Plus} onClick={() => show(<ReminderDialog />)}>
          {t("New reminder")}
        </Button>
      }
    >
      {tabs}
      {filter === "saved" ? (
        <div class="saved-list">
          <Feed
            load={loadSaved}
            version={version}
            keyOf={({ channel, message }) => channel + message.ts}
            card={savedCard}
            empty={
              <Empty icon={Bookmark} title={t("No saved messages")}>
                <p>{t("Choose “Save for later” in the menu of a message.")}</p>
              </Empty>
            }
          />
        </div>
      ) : (
        <Feed
          key={filter}
          load={(cursor) => loadReminders(filter === "completed", cursor)}
          version={version}
          keyOf={({ id }) => id}
          card={(reminder) => <ReminderCard {...reminder} />}
          empty={
            <Empty icon={AlarmClock} title={t("No reminders")}>
              <p>{t("Choose “Remind me” in the menu of a message, or use /remind.")}</p>
            </Empty>
          }
        />
      )}
    </InboxPage>
  );
}
