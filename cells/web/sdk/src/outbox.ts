// The queue of commands. It keeps each one, across connections, until the server has answered it.

import type { Ack, Limits, ServerFrame } from "./frames.js";
import { RefusedError } from "./refused.js";

const QUEUED_MAX = 1000;
/** Room in a frame for its id. */
const ID_BYTES = 32;
/** A connection that decides no command for this time is stalled. The failover of a node is shorter. */
const STALL_MAX_MS = 8000;
/** The refusals of a region that cannot write. */
const UNDECIDED = ["service_unavailable", "internal_error"];

export interface SendOptions {
  /** The idempotency key. The default is a new one. */
  key?: string;
  /** Called if a write-behind workspace has journalled a post that has no position yet. */
  onAccepted?: () => void;
  /** Once it aborts, the command is not sent or resent. An attempt that is on its way may still take effect. */
  signal?: AbortSignal;
}

interface Entry extends SendOptions {
  frame: object;
  bytes: number;
  /** `accepted` commands are in the gateway's journal, and no longer count as in flight. */
  stage: "queued" | "sent" | "accepted";
  wasSent: boolean;
  resolve(ack: Ack): void;
  reject(error: RefusedError): void;
}

type Request = (frame: object, onReply: (reply: ServerFrame) => void) => void;

export class Outbox {
  private readonly entries = new Set<Entry>();
  private connection?: { request: Request; limits: Limits };
  private pause?: ReturnType<typeof setTimeout>;
  private stall?: ReturnType<typeof setTimeout>;

  constructor(private readonly onStalled: () => void) {}

  add(frame: object, { onAccepted, signal }: SendOptions): Promise<Ack> {
    return new Promise((resolve, reject) => {
      if (this.entries.size >= QUEUED_MAX) {
        throw new RefusedError({ code: "queue_full", detail: `${QUEUED_MAX} commands are already waiting` });
      }
      const bytes = new TextEncoder().encode(JSON.stringify(frame)).length + ID_BYTES;
      this.entries.add({ frame, bytes, stage: "queued", wasSent: false, onAccepted, signal, resolve, reject });
      this.flush();
    });
  }

  isEmpty(): boolean {
    return this.entries.size === 0;
  }

  /** Sends every unanswered command, oldest first. */
  connected(request: Request, limits: Limits): void {
    this.connection = { request, limits };
    this.flush();
  }

  disconnected(): void {
    this.connection = undefined;
    this.endStall();
    for (const entry of this.entries) entry.stage = "queued";
  }

  close(): void {
    clearTimeout(this.pause);
    for (const entry of this.entries) this.drop(entry, "closed", "the client closed before the server answered");
  }

  private drop(entry: Entry, code: string, detail: string): void {
    this.entries.delete(entry);
    entry.reject(new RefusedError({ code, detail, state: entry.wasSent ? "unknown" : "not_applied" }));
  }

  private endStall(): void {
    clearTimeout(this.stall);
    this.stall = undefined;
  }

  private flush(): void {
    if (!this.connection || this.pause) return;
    const { request, limits } = this.connection;
    let inFlight = [...this.entries].filter((entry) => entry.stage === "sent").length;
    for (const entry of this.entries) {
      if (inFlight >= limits.postsInFlightMax) break;
      if (entry.stage !== "queued") continue;
      if (entry.signal?.aborted) {
        this.drop(entry, "cancelled", "the command was cancelled");
        continue;
      }
      if (entry.bytes > limits.frameBytesMax) {
        // The server would close the connection.
        this.drop(entry, "frame_too_large", `the command is larger than ${limits.frameBytesMax} bytes`);
        continue;
      }
      inFlight++;
      entry.stage = "sent";
      entry.wasSent = true;
      request(entry.frame, (reply) => this.replied(entry, reply));
    }
    if (inFlight > 0) this.stall ??= setTimeout(this.onStalled, STALL_MAX_MS);
  }

  private replied(entry: Entry, { accepted, ack, refused }: ServerFrame): void {
    if (!refused?.retryAfterMs || !UNDECIDED.includes(refused.code)) this.endStall();
    if (accepted) {
      entry.stage = "accepted";
      entry.onAccepted?.();
    } else if (refused?.retryAfterMs) {
      // The whole queue waits, so that unsent commands do not overtake this one.
      entry.stage = "queued";
      this.pause ??= setTimeout(() => {
        this.pause = undefined;
        this.flush();
      }, refused.retryAfterMs);
    } else {
      this.entries.delete(entry);
      if (ack) entry.resolve(ack);
      else entry.reject(new RefusedError(refused ?? { code: "unexpected_reply", state: "unknown" }));
    }
    this.flush();
  }
}
