// What was written during a visit, and how the server's messages differ from it.

import type { Person, Server, Untyped } from "../../testing/server";

export interface Sentence {
  text: string;
  /** `CHANNEL/THREAD` of the box, or the time of the message whose edit it is part of. */
  place: string;
  state: "draft" | "sent" | "abandoned";
  /** Whether the text is the name of an attached file. */
  isFile?: boolean;
}

export interface Stored {
  us: string;
  place: string;
  user: string;
  text: string;
}

export const toUs = (ts: string): string => ts.replace(".", "");

export class Ledger {
  readonly sentences: Sentence[] = [];
  /** The messages that the test has posted through the Web API. */
  readonly posted: { channel: string; ts: string; text: string; isReply: boolean }[] = [];

  /** The times of the messages that Ada has deleted, with their channels. */
  readonly deleted = new Map<string, string>();

  constructor(private readonly server: Server) {}

  async post(author: Person, channel: string, text: string, thread_ts?: string): Promise<void> {
    const ts = await this.server.post(author, channel, text, { thread_ts });
    this.posted.push({ channel, ts, text, isReply: Boolean(thread_ts) });
  }

  async read(reader: Person, channel: string): Promise<Stored[]> {
    const list = async (method: string, ts?: string): Promise<Untyped[]> =>
      (await this.server.api(reader, method, { channel, ts })).messages;
    const roots = (await list("conversations.history")).filter(({ subtype }) => !subtype || subtype === "tombstone");
    const all = await Promise.all(roots.map((one) => (one.reply_count ? list("conversations.replies", one.ts) : one)));
    return all
      .flat()
      .filter(({ subtype }) => subtype !== "tombstone")
      .map(({ ts, thread_ts = ts, user, text, files = [] }) => ({
        us: toUs(ts),
        place: `${channel}/${thread_ts === ts ? 0 : toUs(thread_ts)}`,
        user,
        text: [text, ...files.map(({ name }: Untyped) => name)].join(" "),
      }));
  }

  /** Records the deletion of a message that shows this text. */
  delete(channel: string, us: string, shown: string): void {
    this.deleted.set(us, channel);
    for (const one of this.sentences) if (one.state === "sent" && shown.includes(one.text)) one.state = "abandoned";
  }

  /**
   * A sentence may stay unposted if it is a draft, if its thread was deleted, or if its author was removed from its
   * channel. A removal may also have prevented a deletion.
   */
  faults(all: Stored[], everLeft: Set<string>): string[] {
    const stored = all.filter(({ us }) => !this.deleted.has(us));
    const undeleted = all.filter(({ us }) => this.deleted.has(us) && !everLeft.has(this.deleted.get(us) ?? ""));
    const faults = undeleted.map(({ text }) => `"${text}" was not deleted`);
    for (const { text, place, state } of this.sentences) {
      const copies = stored.flatMap((one) =>
        one.text
          .split(text)
          .slice(1)
          .map(() => one),
      );
      const wanted = state === "sent" ? 1 : 0;
      const [channel = "", thread = ""] = place.split("/");
      const isExcused = copies.length === 0 && (everLeft.has(channel) || this.deleted.has(thread));
      if (copies.length !== wanted && !isExcused) faults.push(`"${text}" (${state}) is posted ${copies.length} times`);
      if (copies.some((one) => one.place !== place && one.us !== place)) faults.push(`"${text}" is not in ${place}`);
    }
    const originals = new Map(this.posted.map(({ ts, text }) => [toUs(ts), text]));
    for (const us of this.deleted.keys()) originals.delete(us);
    const letters = (text = ""): string => text.replace(/&gt;|:[\w+-]+:|[^a-z]/gi, "");
    for (const { us, text } of stored) {
      const rest = this.sentences.reduce((left, one) => left.replace(one.text, ""), text);
      if (letters(rest) !== letters(originals.get(us))) faults.push(`nobody wrote "${text}"`);
      originals.delete(us);
    }
    return [...faults, ...[...originals.values()].map((text) => `"${text}" was deleted`)];
  }
}
