import type { Refused } from "./frames.js";

/** A command failed, and resending it would not help. */
export class RefusedError extends Error {
  /** The server's code, or one of the client's: `queue_full`, `frame_too_large` and `closed`. */
  readonly code: string;
  /** With `unknown`, the command may have taken effect. Send it again with the same key to find out. */
  readonly state: "not_applied" | "unknown";

  constructor({ code, detail, state }: Refused) {
    super(detail || code);
    this.name = "RefusedError";
    this.code = code;
    // The server can no longer look up an earlier attempt under a key that is too old.
    this.state = code === "idempotency_key_too_old" ? "unknown" : (state ?? "not_applied");
  }
}
