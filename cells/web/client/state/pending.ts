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
import { myId, RequestError } from "./http";
import { fromContent, type Message, withReaction } from "./message";
import { shareFiles } from "./shareFiles";
import { load, namesStartingWith, save } from "./storage";
import { type Timeline, timeline, timelinesOf } from "./timeline";
import { detach, moveUploads, uploadsOf } from "./uploads";
import { rememberWithdrawn, removeIfWithdrawn, searchWithdrawn } from "./withdrawn";

/** How long another tab's entry is left to that tab, which may have been closed. */
const TAKE_OVER_MS = 2000;
/** Each kind has its own prefix in storage, because an older client takes every `pending:` entry for a plain post. */
const POSTS = "pending:";
const CHANGES = "change:";
const SHARES = "share:";
/** After these errors of the Web API, a message may have been posted. */
const IN_DOUBT = ["unreachable", "internal_error", "idempotency_key_too_old"];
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
  /** The number of a post's files. They are the uploads whose `draft` is `key`. */
  fileCount?: number;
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
const inFlight = new Map<string, AbortController>();

export const channelOf = ({ post, change }: Pending): string => (post ? post.channel : change.channel);
const nameOf = ({ post, fileCount, key }: Pending): string => (fileCount ? SHARES : post ? POSTS : CHANGES) + key;
const find = (key: string): Pending | undefined => pending.peek().find((other) => other.key === key);

export const failureOf = ({ failure, isUnknown }: Pending): string | undefined =>
  failure && `${isUnknown ? t("This may have been sent.") : t("Not sent.")} ${failure}`;

export function discardPending(key: string): void {
  const entry = find(key);
  if (!entry) return;
  pending.value = pending.peek().filter((other) => other !== entry);
  save(nameOf(entry), undefined);
  inFlight.get(key)?.abort();
  uploadsOf(key).forEach(detach);
  // The real message must appear in the same rendering.
  for (const one of timelinesOf(channelOf(entry))) one.changes.now();
}

const deletePost = (channel: string, targetUs: number): void => void sendChange({ kind: "delete", channel, targetUs });

/** Cancels a post. If it turns out that the server already had it, it is deleted there. */
export function withdraw(key: string): void {
  const entry = find(key);
  if (entry?.post) rememberWithdrawn(key, entry.post.channel, entry.afterUs);
  discardPending(key);
  searchWithdrawn(deletePost);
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
  const isUnknown = error instanceof RequestError ? IN_DOUBT.includes(error.code) : refusal?.state !== "not_applied";
  const hasText = !entry.change || entry.change.kind === "edit";
  const failure = hasText ? explainPost(error) : explain(error);
  if (!hasText && NEEDLESS.includes(refusal?.code ?? "")) discardPending(entry.key);
  else keep({ ...entry, failure, isUnknown });
}

async function request(entry: Pending, signal: AbortSignal): Promise<void> {
  const { key, post, change, fileCount } = entry;
  if (change) {
    const { kind, ...command } = change;
    acknowledged(entry, await client().send(kind, command, { key, signal }));
  } else if (fileCount) {
    await shareFiles({ key, post, fileCount }, signal);
    discardPending(key);
  } else acknowledged(entry, await client().send("post", post, { key, signal }));
}

async function deliver(entry: Pending): Promise<void> {
  if (entry.failure || inFlight.has(entry.key)) return;
  const abort = new AbortController();
  inFlight.set(entry.key, abort);
  await request(entry, abort.signal).catch((error) => refused(entry, error));
  inFlight.delete(entry.key);
}

const deliverAll = (): void => unsent.peek().forEach(deliver);

async function add(work: Work, draft?: string): Promise<Pending | undefined> {
  const sentMs = Math.max(Date.now(), (pending.peek().at(-1)?.sentMs ?? 0) + 1);
  const entry: Pending = { ...work, key: newKey(), sentMs };
  // It must not overtake what another tab has left.
  deliverAll();
  if (draft) {
    // Another tab must know the files before it sees their message.
    moveUploads(draft, entry.key);
    entry.fileCount = uploadsOf(entry.key).length || undefined;
  }
  keep(entry);
  await deliver(entry);
  return find(entry.key);
}

/** With `draft`, the message takes that draft's files. */
export function sendMessage(post: Commands["post"], draft?: string): void {
  const shownUs = timeline(post.channel, post.threadUs).messages.at(-1)?.us ?? 0;
  void add({ post, afterUs: Math.max(shownUs, conversation(post.channel)?.latestUs ?? 0) }, draft);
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
  if (event?.sender === myId()) {
    discardPending(event.key ?? "");
    removeIfWithdrawn(channel, event, deletePost);
  }
  const reached = Number(event?.seq ?? Infinity);
  for (const one of pending.peek())
    if (one.seq && one.seq <= reached && channelOf(one) === channel) discardPending(one.key);
}

function followOtherTab({ key: name }: StorageEvent): void {
  const [, prefix, key] = name?.match(`:(${POSTS}|${CHANGES}|${SHARES})(.+)$`) ?? [];
  if (!key || find(key)?.seq) return;
  const entry = load<Pending>(prefix + key);
  if (entry) {
    show(entry);
    setTimeout(() => find(key) && onlineClient() && deliverAll(), TAKE_OVER_MS);
  } else discardPending(key);
}

/** Resends what an earlier page left unanswered, and follows the other tabs. */
export function startPending(): void {
  const names = [POSTS, CHANGES, SHARES].flatMap(namesStartingWith);
  names.flatMap((name) => load<Pending>(name) ?? []).forEach(show);
  deliverAll();
  client().on("state", (state) => {
    if (state !== "online") return;
    deliverAll();
    searchWithdrawn(deletePost);
  });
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
    const { key, post, afterUs, sentMs, fileCount = 0 } = entry;
    // History has no keys, so a message that was loaded before its acknowledgement is recognised by its content.
    const isAlike = ({ us, text, files = [] }: Message): boolean =>
      us > afterUs && text === post.content.text && (!fileCount || files[0]?.id === (uploadsOf(key)[0]?.fileId ?? ""));
    const isSame = (one: Message): boolean => one.user === myId() && (one.key ? one.key === key : isAlike(one));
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
