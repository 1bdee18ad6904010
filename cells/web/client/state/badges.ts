// Keeps the result of `inbox.counts` current from events. It mirrors `actors/notifications/src/inbox`, and is pure.
//
// A reference in the user's log names a message, but does not say that it still exists, who wrote it or where it is
// shown. The conversation's own events do. If the page lacks those, or if an event may make old entries unread again,
// it asks the server. The two logs can arrive in any order.

import type { LogEvent } from "@waggle/client";

/** The server cuts each list at this length. */
export const LISTED_MAX = 10;
/** The server usually lists a mention of everyone within a second, and is given this time. */
export const BROADCAST_KEPT_MS = 5000;
/** The number of posts, of reactions and of threads that are remembered for a conversation, and of all broadcasts. */
const KNOWN_MAX = 200;
const DECIDING_PREFS = ["all_notifications_prefs", "muted_channels", "highlight_words"];
const EVERYONE = /<!(channel|everyone|here)[|>]/;

/** An item of the user's log. The start of its id says what it records. */
export interface ThreadItem {
  channel?: string;
  threadUs?: string;
  readUs?: string;
  step?: string;
}

/** The facts about a message that never change. */
export interface Outline {
  isOwn: boolean;
  threadUs: number;
  isInChannel: boolean;
}

export interface Entry {
  channel: string;
  us: number;
  outline?: Outline;
}

interface Post extends Outline {
  isEdited?: boolean;
  isMention?: boolean;
}

interface Thread {
  readUs?: number;
  /** The newest reply according to the user's log, and according to the conversation's. */
  listedUs: number;
  newestUs: number;
}

/** What the events since the page's load have shown of a conversation. */
class Known {
  markUs?: number;
  /** The user's last message in person. It reads the earlier ones only if it follows "Mark unread" at `settledUs`. */
  ownUs = 0;
  settledUs = 0;
  readonly posts = new Map<number, Post>();
  /** The time of the last reaction of another user, by message. */
  readonly reactions = new Map<number, number>();
  readonly threads = new Map<number, Thread>();

  get readUs(): number {
    return Math.max(this.markUs ?? 0, this.ownUs > this.settledUs ? this.ownUs : 0);
  }

  hasRead(us: number, { isInChannel, threadUs }: Outline): boolean {
    return (isInChannel && us <= this.readUs) || us <= (this.threads.get(threadUs)?.readUs ?? 0);
  }

  thread(us: number): Thread {
    return remember(this.threads, us, this.threads.get(us) ?? { listedUs: 0, newestUs: 0 });
  }
}

function remember<Value>(map: Map<number, Value>, key: number, value: Value): Value {
  map.delete(key);
  map.set(key, value);
  if (map.size > KNOWN_MAX) map.delete(map.keys().next().value ?? 0);
  return value;
}

const isAt = (channel: string, us: number) => (one: Entry) => one.channel === channel && one.us === us;

/** What the badges need from the rest of the page. */
export interface Sources {
  myId(): string;
  /** Requests `inbox.counts`, and again afterwards if a request is on its way. */
  ask(): void;
  loadedMessage(channel: string, us: number): Outline | undefined;
  /** The last message of a thread that is loaded to its end, or 0. */
  loadedEndUs(channel: string, threadUs: number): number;
  /** The conversation's read position before the event, including a mark that has yet to be sent. */
  seenUs(channel: string): number;
}

export class Badges {
  /** The lists are replaced on each change. They can grow beyond the server's limit. */
  threads: Entry[] = [];
  activity: Entry[] = [];
  /** Mentions of everyone have no reference, and asking for each would cause a request from every member. */
  broadcasts: (Entry & { seenMs: number })[] = [];
  /** Whether the server may have left entries out. */
  isCut = { threads: false, activity: false };
  /** Whether a reply is outstanding. It may predate the events that arrive meanwhile. */
  isWaiting = true;
  private activityReadUs = 0;
  private readonly known = new Map<string, Known>();

  constructor(private readonly sources: Sources) {}

  /** Takes the server's reply to a request at this time. */
  adopt(threads: Entry[], activity: Entry[], askedMs: number): void {
    Object.assign(this, { threads, activity });
    this.isCut = { threads: threads.length >= LISTED_MAX, activity: activity.length >= LISTED_MAX };
    this.broadcasts = this.broadcasts.filter(({ seenMs }) => askedMs - seenMs < BROADCAST_KEPT_MS);
  }

  add(list: "threads" | "activity", entry: Entry): void {
    if (!this[list].some(isAt(entry.channel, entry.us))) this[list] = [entry, ...this[list]];
  }

  /** Handles a gap in a conversation's events, or a change of the user's membership. */
  forget(channel: string): void {
    const known = this.of(channel);
    known.posts.clear();
    known.reactions.clear();
    for (const thread of known.threads.values()) thread.newestUs = 0;
    this.broadcasts = this.broadcasts.filter((one) => one.channel !== channel);
    this.sources.ask();
  }

  userEvent({ sender, itemKept, itemDropped, marked, conversationJoined, conversationLeft }: LogEvent): void {
    const item = itemKept?.item?.thread as ThreadItem | undefined;
    const [id, membership] = [(itemKept ?? itemDropped)?.id ?? "", conversationJoined ?? conversationLeft];
    const [role = "", channel = "", us] = id.split(":");
    const isDropped = itemDropped?.kind === "ITEM_KIND_THREAD";
    if (role === "receipt") return;
    if (DECIDING_PREFS.includes(id) || (this.isWaiting && (item || isDropped || marked))) this.sources.ask();
    if (membership) this.forget(membership.channel);
    else if (marked) this.mark(marked.channel, Number(marked.targetUs ?? 0));
    else if (item) this.keep(role, item, !sender);
    else if (isDropped) this.drop(role, channel, Number(us));
  }

  /** `isInPerson` means that the user has just written the post, and `isBroadcast` that it mentions everyone. */
  conversationEvent(channel: string, event: LogEvent, isInPerson: boolean, isBroadcast: boolean): void {
    const { posted, reacted, unreacted, edited, deleted } = event;
    const [known, us, isOwn] = [this.of(channel), Number(event.us), event.sender === this.sources.myId()];
    const targetUs = Number((reacted ?? unreacted ?? edited ?? deleted)?.targetUs);
    if (posted && !event.past && !posted.content?.redacted) {
      const threadUs = Number(posted.threadUs ?? 0);
      const outline = { isOwn, threadUs, isInChannel: !threadUs || Boolean(posted.replyBroadcast) };
      remember(known.posts, us, outline);
      if (threadUs) known.thread(threadUs).newestUs = us;
      if (isInPerson && outline.isInChannel) this.readByPosting(channel, us);
      if (isBroadcast && !isOwn && us > this.activityReadUs && !known.hasRead(us, outline))
        this.broadcasts = [...this.broadcasts, { channel, us, outline, seenMs: Date.now() }].slice(-KNOWN_MAX);
    } else if (reacted && !isOwn) remember(known.reactions, targetUs, us);
    else if (unreacted) {
      known.reactions.delete(targetUs);
      if (this.isWaiting || this.activity.some(isAt(channel, targetUs))) this.sources.ask();
    } else if (edited && !edited.unfurled) this.edit(channel, targetUs, edited.content);
    else if (deleted) this.delete(channel, targetUs, isOwn);
  }

  private of(channel: string): Known {
    const known = this.known.get(channel) ?? new Known();
    this.known.set(channel, known);
    return known;
  }

  private outline(channel: string, us: number): Outline | undefined {
    return this.of(channel).posts.get(us) ?? this.sources.loadedMessage(channel, us);
  }

  private remove(list: "threads" | "activity" | "broadcasts", isRemoved: (one: Entry) => boolean): void {
    const rest = this[list].filter((one) => !isRemoved(one));
    if (rest.length === this[list].length) return;
    Object.assign(this, { [list]: rest });
    if (list !== "broadcasts" && this.isCut[list] && rest.length < LISTED_MAX) this.sources.ask();
  }

  /** Removes the mentions that a position has passed on its way between two times. A reaction stays unread. */
  private pass(channel: string, fromUs: number, toUs: number): void {
    const isRead = (one: Entry): boolean => {
      if (one.channel !== channel || one.us <= fromUs || one.us > toUs) return false;
      one.outline ??= this.outline(channel, one.us);
      if (!one.outline) this.sources.ask();
      return Boolean(one.outline && !one.outline.isOwn && this.of(channel).hasRead(one.us, one.outline));
    };
    this.remove("activity", isRead);
    this.remove("broadcasts", isRead);
  }

  private mark(channel: string, us: number): void {
    const known = this.of(channel);
    const fromUs = known.markUs;
    known.markUs = us;
    // The marks from before the page's load precede the posts that it has received.
    const isForwards = us >= (fromUs ?? (known.posts.has(us) ? 0 : this.sources.seenUs(channel)));
    if (!isForwards) this.sources.ask();
    this.pass(channel, fromUs ?? 0, us);
  }

  private readByPosting(channel: string, us: number): void {
    const known = this.of(channel);
    const fromUs = known.readUs;
    known.ownUs = us;
    if (this.isWaiting) this.sources.ask();
    this.pass(channel, fromUs, us);
  }

  private keep(role: string, { channel = "", threadUs, readUs, step }: ThreadItem, isBySystem: boolean): void {
    const [known, us, atUs] = [this.of(channel), Number(threadUs ?? 0), Number(readUs ?? 0)];
    const post = known.posts.get(us);
    if (role === "mention" && post) post.isMention = true;
    if (role === "read") this.readThread(channel, us, atUs, isBySystem);
    else if (role === "reply") {
      known.thread(us).listedUs = atUs;
      this.judgeThread(channel, us);
    } else if (role === "mention" && post && !post.isEdited) {
      if (!known.hasRead(us, post)) this.add("activity", { channel, us, outline: post });
    } else if (role === "reaction" && (known.reactions.get(us) ?? 0) >= atUs) {
      this.add("activity", { channel, us, outline: { isOwn: true, threadUs: 0, isInChannel: false } });
    } else if (step !== "THREAD_STEP_READ") {
      if (role === "unread") known.settledUs = atUs;
      // The consumer may still list the thread for an earlier reply.
      if (step === "THREAD_STEP_LEFT") known.posts.clear();
      if (role === "activity") this.activityReadUs = atUs;
      this.remove("broadcasts", (one) => one.us <= this.activityReadUs);
      this.sources.ask();
    }
  }

  private drop(role: string, channel: string, us: number): void {
    const known = this.of(channel);
    if (role === "read") known.thread(us).readUs = undefined;
    if (role === "unread") known.settledUs = 0;
    if (role === "reply") {
      known.thread(us).listedUs = 0;
      this.remove("threads", isAt(channel, us));
    } else if (role === "reaction") this.remove("activity", isAt(channel, us));
    else if (role !== "mention" || this.activity.some(isAt(channel, us))) this.sources.ask();
  }

  private judgeThread(channel: string, us: number): void {
    const known = this.of(channel);
    const { listedUs, readUs = 0 } = known.thread(us);
    if (listedUs && listedUs <= Math.max(readUs, us)) this.remove("threads", isAt(channel, us));
    else if (known.posts.get(listedUs)?.isOwn === false) this.add("threads", { channel, us });
    else this.sources.ask();
  }

  private readThread(channel: string, us: number, toUs: number, isBySystem: boolean): void {
    const thread = this.of(channel).thread(us);
    const fromUs = thread.readUs;
    thread.readUs = toUs;
    const endUs = Math.max(thread.listedUs, thread.newestUs, this.sources.loadedEndUs(channel, us));
    const isAtEnd = endUs > 0 && toUs >= endUs;
    const isForwards =
      fromUs === undefined ? isBySystem || isAtEnd || this.of(channel).posts.has(toUs) : toUs >= fromUs;
    if (!isForwards) this.sources.ask();
    else if (isAtEnd) this.remove("threads", isAt(channel, us));
    else if (this.threads.some(isAt(channel, us))) this.judgeThread(channel, us);
    this.pass(channel, fromUs ?? us, toUs);
  }

  /** An edit can remove a mention, or restore one whose reference is already stored. */
  private edit(channel: string, us: number, { text = "", streaming = false } = {}): void {
    const post = this.of(channel).posts.get(us);
    if (post) post.isEdited = true;
    if (streaming) return;
    const [wasForAll, isForAll] = [this.broadcasts.some(isAt(channel, us)), EVERYONE.test(text)];
    if (!isForAll) this.remove("broadcasts", isAt(channel, us));
    const changesAll = wasForAll ? !isForAll : isForAll && us > this.sources.seenUs(channel);
    const mayName = post?.isMention || text.includes(`<@${this.sources.myId()}`);
    if (this.isWaiting || changesAll || mayName || this.activity.some(isAt(channel, us))) this.sources.ask();
  }

  private delete(channel: string, us: number, isByUser: boolean): void {
    const known = this.of(channel);
    const outline = this.outline(channel, us);
    known.posts.delete(us);
    known.reactions.delete(us);
    this.remove("broadcasts", isAt(channel, us));
    if (us === known.ownUs) {
      // An earlier message of the user may take its place.
      known.ownUs = 0;
      known.posts.clear();
    }
    const mayHaveRead = outline?.isOwn ?? (isByUser || us === this.sources.seenUs(channel));
    const mayBeListed =
      this.activity.some(isAt(channel, us)) ||
      this.threads.some((one) => one.channel === channel && (!outline || one.us === outline.threadUs));
    if (this.isWaiting || mayHaveRead || mayBeListed) this.sources.ask();
  }
}
