// What was written during a visit, and how the server's messages differ from it.

import type { Person, Server, Untyped } from "../../testing/server";

export interface Sentence {
  text: string;
  /** `CHANNEL/THREAD` of the box, or the time of the message whose edit it is part of. */
  place: string;
  state: "draft" | "sent" | "abandoned";
}

export interface Stored {
  us: string;
  place: string;
  user: string;
  text: string;
}

const toUs = (ts: string): string => ts.replace(".", "");

export class Ledger {
  readonly sentences: Sentence[] = [];
  /** The messages that the test has posted through the Web API. */
  readonly posted: { channel: string; ts: string; text: string; isReply: boolean }[] = [];

  constructor(private readonly server: Server) {}

  async post(author: Person, channel: string, text: string, thread_ts?: string): Promise<void> {
    const ts = await this.server.post(author, channel, text, { thread_ts });
    this.posted.push({ channel, ts, text, isReply: Boolean(thread_ts) });
  }

  async read(reader: Person, channel: string): Promise<Stored[]> {
    const list = async (method: string, ts?: string): Promise<Untyped[]> =>
      (await this.server.api(reader, method, { channel, ts })).messages;
    const roots = (await list("conversations.history")).filter(({ subtype }) => !subtype);
    const all = await Promise.all(roots.map((one) => (one.reply_count ? list("conversations.replies", one.ts) : one)));
    return all.flat().map(({ ts, thread_ts = ts, user, text }) => ({
      us: toUs(ts),
      place: `${channel}/${thread_ts === ts ? 0 : toUs(thread_ts)}`,
      user,
      text,
    }));
  }

  /** A sentence may stay unposted if it is a draft, or if its author was removed from its channel. */
  faults(stored: Stored[], everLeft: Set<string>): string[] {
    const faults: string[] = [];
    for (const { text, place, state } of this.sentences) {
      const copies = stored.flatMap((one) =>
        one.text
          .split(text)
          .slice(1)
          .map(() => one),
      );
      const wanted = state === "sent" ? 1 : 0;
      const isExcused = copies.length === 0 && everLeft.has(place.split("/")[0] ?? "");
      if (copies.length !== wanted && !isExcused) faults.push(`"${text}" (${state}) is posted ${copies.length} times`);
      if (copies.some((one) => one.place !== place && one.us !== place)) faults.push(`"${text}" is not in ${place}`);
    }
    const originals = new Map(this.posted.map(({ ts, text }) => [toUs(ts), text]));
    const letters = (text = ""): string => text.replace(/&gt;|:[\w+-]+:|[^a-z]/gi, "");
    for (const { us, text } of stored) {
      const rest = this.sentences.reduce((left, one) => left.replace(one.text, ""), text);
      if (letters(rest) !== letters(originals.get(us))) faults.push(`nobody wrote "${text}"`);
      originals.delete(us);
    }
    return [...faults, ...[...originals.values()].map((text) => `"${text}" was deleted`)];
  }
}
