// Says above a conversation that it has new messages outside the viewport.

import { ArrowDown, ArrowUp } from "lucide";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { isLooking } from "../inbox/reading";
import { myId } from "../state/http";
import { navigate, permalink } from "../state/router";
import type { Timeline } from "../state/timeline";
import { shortTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t, tn } from "../ui/i18n";
import type { Row } from "./rows";

/** What is unread in a conversation now. */
export interface News {
  count: number;
  afterUs: number;
  markRead(): void;
}

interface Props {
  timeline: Timeline;
  rows: Row[];
  /** The rows in the viewport. */
  range: { startIndex: number; endIndex: number };
  news: News;
  /** Where the line above new messages is. It stays when they have been marked as read. */
  lineAfterUs?: number;
  isAtEnd: boolean;
  scrollTo(index: number): void;
}

export function NewMessagesBar(props: Props): JSX.Element | null {
  const { timeline, rows, range, news, lineAfterUs, isAtEnd, scrollTo } = props;
  const lineIndex = rows.findIndex(({ startsUnread }) => startsUnread);
  const isVisible = (index: number): boolean => index >= range.startIndex && index <= range.endIndex;
  // Messages that arrive while the user is away push the line out of the viewport, and count as read on their return.
  const seenLineUs = useRef<number | undefined>(undefined);
  const [dismissedUs, setDismissedUs] = useState<number>();
  if (isVisible(lineIndex) && isLooking()) seenLineUs.current = lineAfterUs;
  const isLineMissed = lineIndex >= 0 && lineAfterUs !== seenLineUs.current && lineAfterUs !== dismissedUs;
  const isBehind = news.count > 0 && !isAtEnd;
  const afterUs = isBehind ? news.afterUs : isLineMissed ? lineAfterUs : undefined;
  if (afterUs === undefined) return null;
  const isNew = ({ message }: Row): boolean =>
    message?.kind === "plain" && message.us > afterUs && message.user !== myId();
  const index = rows.findIndex(isNew);
  // The messages that are loaded may all be older than the first new one, or all newer.
  const isLoaded = index > 0;
  if (isVisible(index) || (index < 0 && !timeline.hasNewer)) return null;
  const count = isBehind ? news.count : rows.filter(isNew).length;
  const sinceUs = isLoaded ? rows[index]?.message?.us : afterUs;
  const dismiss = (): void => {
    setDismissedUs(lineAfterUs);
    news.markRead();
  };
  return (
    <p class="new-messages">
      <button
        type="button"
        class="grow"
        onClick={() => (isLoaded ? scrollTo(index) : navigate(permalink(timeline.channel, afterUs + 1)))}
      >
        <Icon of={index >= 0 && index < range.startIndex ? ArrowUp : ArrowDown} size={14} />{" "}
        {sinceUs
          ? tn("{count} unread message since {time}", "{count} unread messages since {time}", count, {
              time: shortTime(sinceUs),
            })
          : tn("{count} unread message", "{count} unread messages", count)}
      </button>
      <button type="button" onClick={dismiss}>
        {t("Mark as read")}
      </button>
    </p>
  );
}
