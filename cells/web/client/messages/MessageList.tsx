// The scrolling list of a conversation or thread. Only the rows near the viewport are in the document.

import { ArrowDown } from "lucide";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { boxShiftMaxPx } from "../composer/changing";
import { Receipts } from "../inbox/Receipts";
import { DayButton } from "../navigation/JumpToDate";
import { localZone } from "../state/clock";
import { hasBooted, myId } from "../state/http";
import { pending, pendingIn } from "../state/pending";
import { listName, type ReadingPosition, readingPositions } from "../state/positions";
import type { Timeline } from "../state/timeline";
import { Button } from "../ui/controls";
import { dayName } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { memo } from "../ui/memo";
import { Failure, Skeleton } from "../ui/states";
import { editing } from "./actions";
import { onMessageKey, useRowFocus } from "./keys";
import { MessageRow } from "./MessageRow";
import { NewMessagesBar, type News } from "./NewMessagesBar";
import { type Row, rowsOf } from "./rows";
import { useSelectedRows } from "./useSelectedRows";
import { useVirtualList } from "./useVirtualList";

/** The next page is requested when the viewport is this close to an end of the window. */
const PREFETCH_ROWS = 20;
/** With a longer selection, no further page is loaded. The window would drop the messages at the selection's start. */
const SELECTED_ROWS_MAX = 600;
const AT_END_PX = 4;

interface ListProps {
  timeline: Timeline;
  label: string;
  canAct: boolean;
  /** The message to scroll to and highlight. */
  targetUs?: number;
  /** The message to highlight without a target, when the reader returns to a link. */
  linkedUs?: number;
  /** Where the reader has left the list. A target overrides it. */
  position?: ReadingPosition;
  unreadAfterUs?: number;
  news?: News;
  introduction?: ComponentChildren;
  /** Called while the newest message is on screen. */
  onCaughtUp?(): void;
  /** Present while the user keeps messages unread. */
  onMarkRead?(): void;
}

const StableRow = memo(MessageRow);

function RowContent({ row, timeline, canAct, targetUs, linkedUs, introduction }: ListProps & { row: Row }) {
  const { message, isContinued = false } = row;
  if (!message) return <>{introduction}</>;
  const replyCount = message.us === timeline.threadUs ? message.replies?.count : undefined;
  return (
    <>
      {row.startsDay && (
        <div class="divider day">
          {timeline.threadUs ? dayName(message.us) : <DayButton channel={timeline.channel} us={message.us} />}
        </div>
      )}
      {row.startsUnread && (
        <div class="divider unread">
          <span>{t("New messages")}</span>
        </div>
      )}
      <StableRow {...{ timeline, message, isContinued, canAct }} isTarget={message.us === (targetUs ?? linkedUs)} />
      {replyCount && (
        <div class="divider replies">
          <span>{tn("{count} reply", "{count} replies", replyCount)}</span>
        </div>
      )}
    </>
  );
}

/** Keeps the list at its end while the reader is there, however its content or its box changes. */
function useFollowing(timeline: Timeline, startsAtEnd: boolean) {
  const scroller = useRef<HTMLElement>(null);
  const [isAtEnd, setAtEnd] = useState(startsAtEnd);
  const seen = useRef({ top: 0, width: 0, size: "", isAtEnd: startsAtEnd }).current;
  const follow = (value: boolean) => {
    seen.isAtEnd = value;
    timeline.isFollowing = value;
    setAtEnd(value);
  };
  const onScroll = () => {
    const list = scroller.current;
    if (!list) return;
    const backPx = seen.top - list.scrollTop;
    // Another width, as when a phone is turned, moves the list without the reader.
    const isResized = seen.width > 0 && seen.width !== list.clientWidth;
    seen.width = list.clientWidth;
    if (seen.isAtEnd && backPx > 0 && (isResized || backPx <= boxShiftMaxPx())) list.scrollTop = list.scrollHeight;
    const isNearEnd = list.scrollHeight - list.clientHeight - list.scrollTop <= AT_END_PX;
    if (isNearEnd || list.scrollTop < seen.top) follow(isNearEnd && !timeline.hasNewer);
    seen.top = list.scrollTop;
  };
  const stick = () => {
    const list = scroller.current;
    const size = `${list?.scrollHeight}/${list?.clientHeight}/${timeline.messages.at(-1)?.us}`;
    if (!list || size === seen.size) return;
    seen.size = size;
    if (!seen.isAtEnd) return onScroll();
    list.scrollTop = list.scrollHeight;
    // The browser's own event comes a frame later, which would show a frame without the new rows.
    list.dispatchEvent(new Event("scroll"));
  };
  return { scroller, isAtEnd, follow, onScroll, stick };
}

function RetryButton({ timeline }: { timeline: Timeline }) {
  const retry = () => {
    if (timeline.isCopy.peek()) return void timeline.open();
    timeline.error = undefined;
    timeline.changes.now();
  };
  return (
    <Button look="floating" onClick={retry}>
      {t("More messages could not be loaded. Try again")}
    </Button>
  );
}

/** Shows the pending messages while the end of their timeline is not loaded. */
export function PendingRows({ timeline }: { timeline: Timeline }) {
  timeline.changes.track();
  const messages = pendingIn(timeline);
  if (messages.length === 0) return null;
  return (
    <div class="pending-rows">
      <div>
        {messages.map((message) => (
          <MessageRow
            key={message.key}
            {...{ timeline, message }}
            isContinued={false}
            isTarget={false}
            canAct={false}
          />
        ))}
      </div>
    </div>
  );
}

/** A day's divider has left the viewport once this much of its row has. */
const DIVIDER_PX = 24;

/** Returns the first message in the viewport, and how much of its row is above that. */
function topOf(
  virtualizer: ReturnType<typeof useVirtualList>,
  rows: Row[],
  scrollPx: number,
): { row?: Row; offsetPx: number } {
  const item = virtualizer.getVirtualItemForOffset(scrollPx);
  if (!item) return { offsetPx: 0 };
  // The introduction is no message.
  if (!rows[item.index]?.message) return { row: rows[item.index + 1], offsetPx: scrollPx - item.end };
  return { row: rows[item.index], offsetPx: scrollPx - item.start };
}

function LoadedList(props: ListProps) {
  const { timeline, targetUs, unreadAfterUs, news } = props;
  // The position is needed until the list has settled there.
  const restored = useRef(!targetUs && props.position?.us ? props.position : undefined);
  const version = timeline.changes.track();
  const rows = useMemo(
    () => rowsOf(timeline, pendingIn(timeline), unreadAfterUs),
    [version, pending.value, unreadAfterUs, localZone.value],
  );
  const [start] = useState(() => {
    const startUs = targetUs ?? restored.current?.us;
    return rows.findIndex((row) => (startUs ? (row.message?.us ?? 0) >= startUs : row.startsUnread));
  });
  const { scroller, isAtEnd, follow, onScroll, stick } = useFollowing(timeline, start < 0 && !timeline.hasNewer);
  const focus = useRowFocus(scroller, rows, timeline, onScroll);
  const contextPx = restored.current && start >= 0 ? -restored.current.offsetPx : undefined;
  const selected = useSelectedRows(scroller, rows);
  const kept = [focus.index, ...selected];
  const virtualizer = useVirtualList(timeline, scroller, rows, start < 0 ? rows.length : start, kept, contextPx);
  const lastOwn = useMemo(
    () =>
      timeline.threadUs || timeline.hasNewer
        ? undefined
        : rows.findLast(({ message }) => message?.kind === "plain" && message.user === myId())?.message,
    [rows],
  );
  const items = virtualizer.getVirtualItems();
  const toEnd = () => {
    if (timeline.hasNewer) return void timeline.open();
    virtualizer.scrollToEnd();
    follow(true);
  };
  useLayoutEffect(() => {
    timeline.isFollowing = isAtEnd;
    const onSettled = (): void => {
      restored.current = undefined;
      onScroll();
    };
    if (start >= 0) virtualizer.scrollToIndex(start, { align: targetUs ? "center" : "start", onSettled });
    return () => {
      timeline.isFollowing = true;
    };
  }, []);
  useLayoutEffect(() => {
    if (start < 0 || virtualizer.scrollRect) stick();
  });
  const sentCount = timeline.sentCount.value;
  const sentBefore = useRef(sentCount).current;
  useLayoutEffect(() => void (sentCount > sentBefore && toEnd()), [sentCount]);
  useEffect(() => {
    const index = rows.findIndex((row) => editing.value?.timeline === timeline && row.message?.us === editing.value.us);
    if (index >= 0) virtualizer.scrollToIndex(index);
  }, [editing.value]);
  useEffect(() => {
    const { startIndex = 0, endIndex = 0 } = virtualizer.range ?? {};
    const mayExtend = selected.length < SELECTED_ROWS_MAX;
    if (mayExtend && items[0] && startIndex < PREFETCH_ROWS) void timeline.extend("older");
    if (mayExtend && endIndex >= rows.length - PREFETCH_ROWS) void timeline.extend("newer");
    if (isAtEnd && !timeline.hasNewer) props.onCaughtUp?.();
  });
  const savePosition = (): void => {
    onScroll();
    const { row, offsetPx } = topOf(virtualizer, rows, scroller.current?.scrollTop ?? 0);
    readingPositions.save(listName(timeline), { us: timeline.isFollowing ? 0 : (row?.message?.us ?? 0), offsetPx });
  };
  const { range } = virtualizer;
  const top = topOf(virtualizer, rows, virtualizer.scrollOffset ?? 0);
  const isDayHidden = !timeline.threadUs && top.offsetPx > (top.row?.startsDay ? DIVIDER_PX : -1);
  const scrollTo = (index: number): void => virtualizer.scrollToIndex(index, { align: "start", onSettled: onScroll });
  const isAway = !isAtEnd && (timeline.hasNewer || (virtualizer.range?.endIndex ?? Infinity) < rows.length - 1);
  return (
    <div class={`message-list ${timeline.threadUs ? "" : "from-end"}`}>
      {props.onMarkRead && (
        <p class="kept-unread">
          {t("Marked as unread")}
          <button type="button" class="text-button" onClick={props.onMarkRead}>
            {t("Mark as read")}
          </button>
        </p>
      )}
      <div class="list-top">
        {news && range && !props.onMarkRead && (
          <NewMessagesBar {...{ timeline, rows, range, news, isAtEnd, scrollTo }} lineAfterUs={unreadAfterUs} />
        )}
        {isDayHidden && top.row?.message && <span class="sticky-day" data-day={dayName(top.row.message.us)} />}
      </div>
      <section
        ref={scroller}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard.
        tabIndex={0}
        aria-label={props.label}
        onScroll={savePosition}
        onFocusIn={focus.onFocusIn}
        onKeyDown={(event) => focus.onKey(event) || onMessageKey(event, timeline, props.canAct)}
      >
        <div
          class={timeline.hasOlder ? "has-older" : undefined}
          data-loading={hasBooted.value ? t("Loading earlier messages…") : t("Earlier messages need a connection.")}
          style={{ height: `${virtualizer.getTotalSize()}px` }}
        >
          {items.map(({ key, index, start: top }) => (
            <div key={key} class="row" data-index={index} ref={virtualizer.measureElement} style={{ top: `${top}px` }}>
              {rows[index] && <RowContent {...props} row={rows[index]} />}
              {lastOwn && rows[index]?.message === lastOwn && <Receipts channel={timeline.channel} us={lastOwn.us} />}
            </div>
          ))}
        </div>
      </section>
      {timeline.error ? (
        <RetryButton timeline={timeline} />
      ) : (
        isAway && (
          <Button look="floating" icon={ArrowDown} onClick={toEnd}>
            {t("Jump to latest")}
          </Button>
        )
      )}
    </div>
  );
}

export function MessageList(props: ListProps) {
  const { timeline, targetUs } = props;
  timeline.changes.track();
  // A target is scrolled to once. A window that replaces the one around it starts at its end.
  const first = useRef<number | undefined>(undefined);
  // Such a window shows the line above new messages only once that has moved.
  const shown = useRef(0);
  const wasCopy = useRef(false);
  const firstLine = useRef(props.unreadAfterUs);
  if (!timeline.isLoaded) {
    return (
      <div class="message-list">
        {timeline.error ? <Failure error={timeline.error} retry={() => timeline.open(targetUs)} /> : <Skeleton />}
        <PendingRows timeline={timeline} />
      </div>
    );
  }
  if (wasCopy.current) first.current = undefined;
  wasCopy.current = timeline.isCopy.peek();
  first.current ??= timeline.generation;
  const isFirst = first.current === timeline.generation;
  if (shown.current !== timeline.generation) firstLine.current = props.unreadAfterUs;
  shown.current = timeline.generation;
  return (
    <>
      <LoadedList
        key={timeline.generation}
        {...props}
        targetUs={isFirst ? targetUs : undefined}
        position={isFirst ? props.position : undefined}
        unreadAfterUs={isFirst || props.unreadAfterUs !== firstLine.current ? props.unreadAfterUs : undefined}
      />
      {timeline.hasNewer && <PendingRows timeline={timeline} />}
    </>
  );
}
