// The messages that mention the user, and the reactions to the user's own.

import { Bell } from "lucide";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { names } from "../messages/footers";
import type { Listing } from "../navigation/Paged";
import { api, myId } from "../state/http";
import { inboxVersion } from "../state/inbox";
import { fromSlack, type SlackMessage, toUs } from "../state/message";
import { permalink, type Route } from "../state/router";
import { dayName } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { Empty } from "../ui/states";
import { type Continued, Feed } from "./Feed";
import { Card, filters, InboxPage, placeName, SingleMessage } from "./parts";
import { isLooking } from "./reading";

const NAMES_MAX = 3;
const FILTERS = {
  all: t("All"),
  mention: t("Mentions"),
  broadcast: "@channel",
  usergroup: t("Groups"),
  keyword: t("Keywords"),
  reaction: t("Reactions"),
};
const REASONS: Record<string, string> = {
  mention: t("Mentions you"),
  broadcast: t("Mentions everyone"),
  usergroup: t("Mentions your group"),
  keyword: t("Has your keyword"),
};

interface Item {
  type: string;
  channel: string;
  ts: string;
  is_unread: boolean;
  message: SlackMessage;
}

const keyOf = ({ type, channel, message }: Item): string => type + channel + message.ts;

function reason({ type, message }: Item): string {
  if (type !== "reaction") return REASONS[type] ?? t("Activity");
  const people = [...new Set(message.reactions?.flatMap(({ users }) => users))].filter((id) => id !== myId());
  return people.length > NAMES_MAX
    ? tn("{count} person reacted", "{count} people reacted", people.length)
    : t("Reaction from {people}", { people: names(people) });
}

function card(item: Item, since: number): JSX.Element {
  const { channel } = item;
  const message = fromSlack(item.message);
  return (
    <Card
      title={placeName(channel)}
      href={permalink(channel, message.us, message.threadUs)}
      detail={`${reason(item)} · ${dayName(message.us)}`}
      news={item.is_unread && t("New")}
    >
      <SingleMessage {...{ channel, message, since }} />
    </Card>
  );
}

export function ActivityPage({ section }: Route): JSX.Element {
  const [filter, tabs] = filters("activity", FILTERS, section);
  // Opening the page reads its items. They keep their badge until the user leaves.
  const visit = useRef({ readUs: Infinity, readElsewhere: new Set<string>() }).current;
  const [unmarked, setUnmarked] = useState<Item>();
  const isReading = isLooking() && filter === "all";
  useEffect(() => {
    // After a failure, the next listing tries again.
    if (unmarked && isReading) api("activity.mark", { ts: unmarked.ts }).catch(() => {});
  }, [unmarked, isReading]);
  const load = async (cursor?: string): Promise<Listing<Item>> => {
    const types = filter === "all" ? undefined : filter;
    const page = await api<Continued & { items: Item[]; last_read: string }>("activity.list", { cursor, types });
    const fresh = page.items.filter(({ ts }) => toUs(ts) > toUs(page.last_read));
    visit.readUs = Math.min(visit.readUs, toUs(page.last_read));
    for (const item of fresh) if (!item.is_unread) visit.readElsewhere.add(keyOf(item));
    setUnmarked(
      cursor || types || !(fresh[0] || page.items.some((item) => item.is_unread)) ? undefined : page.items[0],
    );
    const isNew = (item: Item): boolean =>
      item.is_unread || (toUs(item.ts) > visit.readUs && !visit.readElsewhere.has(keyOf(item)));
    return {
      entries: page.items.map((item) => ({ ...item, is_unread: isNew(item) })),
      next: page.response_metadata?.next_cursor,
    };
  };
  const empty = (
    <Empty icon={Bell} title={t("No activity yet")}>
      <p>{t("Mentions, your keywords and reactions to your messages appear here.")}</p>
    </Empty>
  );
  return (
    <InboxPage title={t("Activity")}>
      {tabs}
      <Feed key={filter} version={inboxVersion.value} {...{ load, keyOf, card, empty }} />
    </InboxPage>
  );
}
