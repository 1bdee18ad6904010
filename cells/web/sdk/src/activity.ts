// Reports the user's activity, with a heartbeat that slows down while the user gives no input.

/** The protocol's idle time is a 32-bit number. */
const IDLE_MAX_MS = 2 ** 32 - 1;
/** After this time without input, the user may soon be away, so their next input is reported promptly. */
const IDLE_AFTER_MS = 120_000;

/** Returns the time from a report to the next one. */
function interval(idleMs: number): number {
  if (idleMs < 30_000) return 5000;
  return idleMs < IDLE_AFTER_MS ? 15_000 : 60_000;
}

export interface Report {
  idleMs: number;
}

export class Activity {
  /** Times are on the wall clock, which also advances while the device sleeps. */
  private lastInputAt?: number;
  private sent?: { at: number; intervalMs: number; isIdle: boolean };
  /** The server's interval for a user who is not idle. */
  private offeredMs?: number;
  private timer?: ReturnType<typeof setTimeout>;
  private write?: (report?: Report) => void;

  /** Records the user's last input. It brings the next report forward, but not to within 5 s of the previous one. */
  input(idleMs: number): void {
    if (!(idleMs >= 0)) throw new RangeError(`the idle time must be 0 ms or more, but is ${idleMs}`);
    this.lastInputAt = Date.now() - idleMs;
    if (this.sent && this.sent.intervalMs <= interval(idleMs)) return;
    if (this.sent) this.sent.intervalMs = interval(idleMs);
    this.schedule();
  }

  /** Returns the report to send now, if the program reports activity. */
  report(): Report | undefined {
    if (this.lastInputAt === undefined) return undefined;
    const at = Date.now();
    const idleMs = Math.round(Math.min(Math.max(at - this.lastInputAt, 0), IDLE_MAX_MS));
    this.sent = { at, intervalMs: interval(idleMs), isIdle: idleMs >= IDLE_AFTER_MS };
    return { idleMs };
  }

  /** Like `report`, and starts the time until the next one. */
  takeReport(): Report | undefined {
    const report = this.report();
    this.schedule();
    return report;
  }

  connected(write: (report?: Report) => void, offeredMs?: number): void {
    this.offeredMs = offeredMs;
    this.write = write;
    this.schedule();
  }

  disconnected(): void {
    this.write = undefined;
    clearTimeout(this.timer);
  }

  private schedule(): void {
    clearTimeout(this.timer);
    if (!this.write || this.lastInputAt === undefined) return;
    const { at = 0, intervalMs: ownMs = 0, isIdle } = this.sent ?? {};
    const intervalMs = (this.sent && !isIdle && this.offeredMs) || ownMs;
    const beat = () => this.write?.(this.takeReport());
    this.timer = setTimeout(beat, Math.min(Math.max(at + intervalMs - Date.now(), 0), intervalMs));
  }
}
