// Turns a timeline into the rows of a list: grouping, day dividers and the line above new messages.

import { myId } from "../state/http";
import type { Message } from "../state/message";
import type { Timeline } from "../state/timeline";
import { runs } from "../text/lists";
import { COMMA, t, tn } from "../ui/i18n";

const GROUPED_WITHIN_US = 5 * 60 * 1e6;

const JOINERS_NAMED_MAX = 8;
/** A window with more joins gets several lines for a run. It could otherwise be full without filling the screen. */
const FOLDED_JOINS_MAX = 300;

export interface Row {
  key: string;
  /** Absent in the row that introduces the conversation. */
  message?: Message;
  startsDay?: boolean;
  startsUnread?: boolean;
  isContinued?: boolean;
}

function continues(previous: Message, message: Message): boolean {
  const isOrdinary = ({ kind, isBroadcast }: Message) => (kind === "plain" || kind === "pending") && !isBroadcast;
  const isSameAuthor = previous.user === message.user && previous.username === message.username;
  return isSameAuthor && isOrdinary(previous) && isOrdinary(message) && message.us - previous.us < GROUPED_WITHIN_US;
}

function joinText(users: string[]): string {
  const named = users.slice(0, JOINERS_NAMED_MAX).map((id) => `<@${id}>`);
  const rest = users.length - named.length;
  const last = rest > 0 ? tn("{count} other", "{count} others", rest) : named.pop();
  return t("{people} and {last} have joined the channel", { people: named.join(COMMA), last });
}

/** Makes one row of each run of joins within a day. */
function foldJoins(rows: Row[]): Row[] {
  const runMax = rows.filter(({ message }) => message?.isJoin).length > FOLDED_JOINS_MAX ? JOINERS_NAMED_MAX : Infinity;
  let length = 1;
  const isSameRun = (previous: Row, row: Row): boolean => {
    length = previous.message?.isJoin && row.message?.isJoin && !row.startsDay && length < runMax ? length + 1 : 1;
    return length > 1;
  };
  return runs(rows, isSameRun).map((run) => {
    const [first] = run;
    if (run.length === 1 || !first.message) return first;
    return { ...first, message: { ...first.message, text: joinText(run.map(({ message }) => message?.user ?? "")) } };
  });
}

/** Nobody wrote the parent of an assistant's thread. Bolt edits the greeting only to store the context in it. */
function agentRows([, first, ...rest]: Row[]): Row[] {
  const greeting = first?.message?.isBot ? { ...first, message: { ...first.message, isEdited: false } } : first;
  return [{ key: "introduction" }, ...(greeting ? [greeting] : []), ...rest];
}

/** `unreadAfterUs` is the read mark, or undefined if no line is wanted. */
export function rowsOf(timeline: Timeline, pending: Message[], unreadAfterUs: number | undefined): Row[] {
  const { hasOlder, hasNewer, threadUs } = timeline;
  const messages = hasNewer ? timeline.messages : [...timeline.messages, ...pending];
  // "Mark unread" puts the mark just before its message, which may be the user's own.
  const isUnread = ({ us, kind, user }: Message) =>
    us > (unreadAfterUs ?? Infinity) && kind === "plain" && (user !== myId() || us - 1 === unreadAfterUs);
  const firstUnread = messages.find(isUnread);
  let nextDayUs = 0;
  const rows = messages.map((message, index): Row => {
    const previous = messages[index - 1];
    const startsDay = !threadUs && message.us >= nextDayUs;
    if (startsDay) nextDayUs = new Date(message.us / 1000).setHours(24, 0, 0, 0) * 1000;
    const startsUnread = message === firstUnread;
    const isContinued =
      previous && previous.us !== threadUs && !startsDay && !startsUnread && continues(previous, message);
    // A message of the user's own keeps its row when it stops being pending.
    const key = (message.user === myId() && message.key) || String(message.us);
    return { key, message, startsDay, startsUnread, isContinued };
  });
  // The look of the oldest loaded message depends on one that is not loaded. Showing it would move the list later.
  if (hasOlder) return foldJoins(rows.slice(1));
  if (threadUs && rows[0]?.message?.isAgentStart) return agentRows(rows);
  return threadUs ? rows : [{ key: "introduction" }, ...foldJoins(rows)];
}
