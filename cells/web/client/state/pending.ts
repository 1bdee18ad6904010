// The messages, edits, deletions and reactions that the user has sent and the conversation does not show yet.
//
// Each is stored with its idempotency key until the server has it or the user discards it. All tabs show them, and any
// tab may send them: the key makes a second attempt harmless, so the tabs need no lock.

import { computed, signal } from "@preact/signals";
import { type Ack, type Commands, type LogEvent, newKey, RefusedError } from "@waggle/client";
import { t } from "../ui/i18n";
import { client, onlineClient } from "./connection";
import { conversation } from "./conversations";
import { explain, explainPost } from "./errors";
import { myId } from "./http";
import { fromContent, type Message, withReaction } from "./message";
import { load, namesStartingWith, save } from "./storage";
import { type Timeline, timeline, timelinesOf } from "./timeline";

/** How long another tab's entry is left to that tab, which may have been closed. */
const TAKE_OVER_MS = 2000;
/** Changes have their own prefix in storage, because an older client takes every `pending:` entry for a post. */
const [POSTS, CHANGES] = ["pending:", "change:"];
/** These refusals of a reaction or deletion leave nothing to do. */
const NEEDLESS = ["already_reacted", "no_reaction", "message_not_found"];

type ChangeKind = "edit" | "delete" | "react" | "unreact";
export type Change = { [Kind in ChangeKind]: { kind: Kind } & Commands[Kind] }[ChangeKind];

type Work =
  /** `afterUs` is the conversation's newest known message at the time of sending. */
  { post: Commands["post"]; afterUs: number; change?: undefined } | { change: Change; post?: undefined };

export type Pending = Work & {
  key: string;
  sentMs: number;
  failure?: string;
  /** Whether the server may have applied it in spite of the failure. */
  isUnknown?: boolean;
  /** Its position, if the server has acknowledged it and its event is still to come. */
  seq?: number;
};

/** Oldest first. */
export const pending = signal<Pending[]>([]);
/** The entries that the server has not acknowledged. */
export const unsent = computed(() => pending.value.filter(({ seq }) => !seq));
/** Undefined without changes, so that a post does not render every row again. */
const changes = computed(() => (pending.value.some(({ change }) => change) ? pending.value : undefined));
/** The keys for which this tab awaits an answer. */
const inFlight = new Set<string>();

export const channelOf = ({ post, change }: Pending): string => (post ? post.channel : change.channel);
const nameOf = ({ post, key }: Pending): string => (post ? POSTS : CHANGES) + key;
const find = (key: string): Pending | undefined => pending.peek().find((other) => other.key === key);

export const failureOf = ({ failure, isUnknown }: Pending): string | undefined =>
  failure && `${isUnknown ? t("This may have been sent.") : t("Not sent.")} ${failure}`;

export function discardPending(key: string): void {
  const entry = find(key);
  if (!entry) return;
  pending.value = pending.peek().filter((other) => other !== entry);
  save(nameOf(entry), undefined);
  // The real message must appear in the same rendering.
  for (const one of timelinesOf(channelOf(entry))) one.changes.now();
}

function show(entry: Pending): void {
  pending.value = [...pending.peek().filter(({ key }) => key !== entry.key), entry].sort((a, b) => a.sentMs - b.sentMs);
}

function keep(entry: Pending): void {
  show(entry);
  save(nameOf(entry), entry);
}

function acknowledged(entry: Pending, ack: Ack): void {
  const { key, change } = entry;
  const seq = Number(ack.seq ?? 0);
  // An administrator can delete in a channel without joining it, and then gets no event.
  const hasNoEvent = change && !conversation(change.channel)?.isMember;
  if (hasNoEvent && change.kind === "delete") {
    const deleted = { targetUs: String(change.targetUs) };
    for (const one of timelinesOf(change.channel)) one.apply({ seq: "0", us: "0", deleted });
  }
  save(nameOf(entry), undefined);
  if (hasNoEvent || (client().cursor(ack.channel) ?? 0) >= seq) discardPending(key);
  else if (find(key)) show({ ...entry, seq });
}

function refused(entry: Pending, error: unknown): void {
  // The next page sends it again, or another tab has settled it.
  if (client().state === "closed" || !find(entry.key)) return;
  const refusal = error instanceof RefusedError ? error : undefined;
  const hasText = !entry.change || entry.change.kind === "edit";
  const failure = hasText ? explainPost(error) : explain(error);
  if (!hasText && NEEDLESS.includes(refusal?.code ?? "")) discardPending(entry.key);
  else keep({ ...entry, failure, isUnknown: refusal?.state !== "not_applied" });
}

function request({ key, post, change }: Pending): Promise<Ack> {
  if (post) return client().send("post", post, { key });
  const { kind, ...command } = change;
  return client().send(kind, command, { key });
}

async function deliver(entry: Pending): Promise<void> {
  if (entry.failure || inFlight.has(entry.key)) return;
  inFlight.add(entry.key);
  await request(entry).then(
    (ack) => acknowledged(entry, ack),
    (error) => refused(entry, error),
  );
  inFlight.delete(entry.key);
}

const deliverAll = (): void => unsent.peek().forEach(deliver);

async function add(work: Work): Promise<Pending | undefined> {
  const entry = { ...work, key: newKey(), sentMs: Math.max(Date.now(), (pending.peek().at(-1)?.sentMs ?? 0) + 1) };
  // It must not overtake what another tab has left.
  deliverAll();
  keep(entry);
  await deliver(entry);
  return find(entry.key);
}

export function sendMessage(post: Commands["post"]): void {
  const shownUs = timeline(post.channel, post.threadUs).messages.at(-1)?.us ?? 0;
  void add({ post, afterUs: Math.max(shownUs, conversation(post.channel)?.latestUs ?? 0) });
}

/** Resolves when the server has answered. After a refusal, the result has a `failure`. */
export const sendChange = (change: Change): Promise<Pending | undefined> => add({ change });

/** Lists a change as refused without sending it, so that its text can still be copied. */
export function keepRefused(change: Change, code: string): void {
  keep({ change, key: newKey(), sentMs: Date.now(), failure: explain({ code }) });
}

export function retryPending(key: string): void {
  const entry = find(key);
  if (entry) keep({ ...entry, failure: undefined });
  deliverAll();
}

/** Removes the entries that an event of a conversation replaces. Without an event, some events were skipped. */
export function settlePending(channel: string, event?: LogEvent): void {
  if (event?.sender === myId()) discardPending(event.key ?? "");
  const reached = Number(event?.seq ?? Infinity);
  for (const one of pending.peek())
    if (one.seq && one.seq <= reached && channelOf(one) === channel) discardPending(one.key);
}

function followOtherTab({ key: name }: StorageEvent): void {
  const [, prefix, key] = name?.match(`:(${POSTS}|${CHANGES})(.+)$`) ?? [];
  if (!key || find(key)?.seq) return;
  const entry = load<Pending>(prefix + key);
  if (entry) {
    show(entry);
    setTimeout(() => find(key) && onlineClient() && deliverAll(), TAKE_OVER_MS);
  } else discardPending(key);
}

/** Resends what an earlier page left unanswered, and follows the other tabs. */
export function startPending(): void {
  const names = [POSTS, CHANGES].flatMap(namesStartingWith);
  names.flatMap((name) => load<Pending>(name) ?? []).forEach(show);
  deliverAll();
  client().on("state", (state) => state === "online" && deliverAll());
  addEventListener("storage", followOtherTab);
  // If storage is full or forbidden, this page has the only copy.
  addEventListener("beforeunload", (event) => {
    if (client().state !== "closed" && unsent.peek().some((entry) => !load(nameOf(entry)))) event.preventDefault();
  });
}

/** Returns the pending messages to show at the end of a timeline. */
export function pendingIn({ channel, threadUs, messages }: Timeline): Message[] {
  return pending.value.flatMap((entry): Message | [] => {
    if (!entry.post || entry.post.channel !== channel || (entry.post.threadUs ?? 0) !== threadUs) return [];
    const { key, post, afterUs, sentMs } = entry;
    // History has no keys, so a message that was loaded before its acknowledgement is recognised by its text.
    const isSame = (one: Message): boolean =>
      one.user === myId() && (one.key ? one.key === key : one.us > afterUs && one.text === post.content.text);
    const failure = failureOf(entry);
    if (!failure && messages.some(isSame)) return [];
    return { ...fromContent(post.content), us: sentMs * 1000, key, user: myId(), kind: "pending", failure };
  });
}

export const changesOf = (channel: string, us: number): Pending[] =>
  changes.value?.filter(({ change }) => change?.channel === channel && change.targetUs === us) ?? [];

function withChange(message: Message, { change, failure }: Pending): Message {
  if (!change || failure) return message;
  if (change.kind === "delete") return { ...message, awaits: "delete" };
  if (change.kind === "edit") {
    const { text, blocks } = fromContent(change.content);
    return { ...message, text, blocks, awaits: message.awaits ?? "edit" };
  }
  const { reactions } = withReaction(message, change.name, myId(), change.kind === "react");
  return {
    ...message,
    reactions: reactions?.map((one) => (one.name === change.name ? { ...one, isPending: true } : one)),
  };
}

/** Returns a message as it will be after the user's waiting changes. The timeline keeps what the server has said. */
export const withChanges = (channel: string, stored: Message): Message =>
  changesOf(channel, stored.us).reduce(withChange, stored);
