// Lazy start, queries and past events. They change nothing, so an unanswered one is sent again on the next connection.

import type { FirstScreen, LogEvent, Query, Results, ServerFrame } from "./frames.js";
import { RefusedError } from "./refused.js";

const WAITING_MAX = 100;
/** The server refuses far smaller queries, but would close the connection for one above its frame limit. */
const QUERY_CHARS_MAX = 50_000;

interface Read {
  frame: object;
  resolve(reply: ServerFrame): void;
  reject(error: RefusedError): void;
}

type Request = (frame: object, onReply: (reply: ServerFrame) => void) => void;

export class Reads {
  private readonly waiting = new Set<Read>();
  private request?: Request;
  private isClosed = false;

  async firstScreen(): Promise<FirstScreen> {
    const screen: FirstScreen = { workspaceName: "", users: [], conversations: [] };
    let after: string | undefined;
    do {
      const { firstScreen: page = {} } = await this.add({ start: { after } });
      screen.workspaceName = page.workspaceName ?? "";
      screen.users.push(...(page.users ?? []).filter(({ id }) => screen.users.every((known) => known.id !== id)));
      screen.conversations.push(...(page.conversations ?? []));
      after = page.next;
    } while (after);
    return screen;
  }

  async query(query: Query): Promise<Results> {
    if (JSON.stringify(query).length > QUERY_CHARS_MAX) throw new RefusedError({ code: "query_too_long" });
    // Half of a surrogate pair is not valid in a frame.
    const wellFormed = (text: string) => text.replace(/\p{Surrogate}/gu, "");
    const { text = "", names = [], ids = [] } = query;
    const frame = {
      query: { ...query, text: wellFormed(text), names: names.map(wellFormed), ids: ids.map(wellFormed) },
    };
    const { results } = await this.add(frame);
    return { users: results?.users ?? [], channels: results?.channels ?? [] };
  }

  async events(channel: string, after: number, limit: number): Promise<LogEvent[]> {
    const events: LogEvent[] = [];
    // A page may have fewer events than were requested.
    for (let last = after; last < after + limit;) {
      const { page } = await this.add({ range: { channel, after: last, limit: after + limit - last } });
      const reached = Number(page?.events?.at(-1)?.seq ?? 0);
      if (reached <= last) break;
      events.push(...(page?.events ?? []));
      last = reached;
    }
    return events;
  }

  connected(request: Request): void {
    this.request = request;
    for (const read of this.waiting) this.send(read);
  }

  disconnected(): void {
    this.request = undefined;
  }

  close(): void {
    this.isClosed = true;
    for (const { reject } of this.waiting) reject(new RefusedError({ code: "closed" }));
    this.waiting.clear();
  }

  private add(frame: object): Promise<ServerFrame> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) throw new RefusedError({ code: "closed" });
      if (this.waiting.size >= WAITING_MAX) {
        throw new RefusedError({ code: "queue_full", detail: `${WAITING_MAX} queries are already waiting` });
      }
      const read = { frame, resolve, reject };
      this.waiting.add(read);
      this.send(read);
    });
  }

  private send(read: Read): void {
    this.request?.(read.frame, (reply) => {
      this.waiting.delete(read);
      if (reply.refused) read.reject(new RefusedError(reply.refused));
      else read.resolve(reply);
    });
  }
}
