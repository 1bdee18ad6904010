export interface BackoffOptions {
  /** The first delay. The default is 1 s. */
  initialMs?: number;
  /** The longest delay before jitter. The default is 30 s. */
  maxMs?: number;
}

/** Delays that double after each failure, each with a random 0-50% added. */
export class Backoff {
  private failures = 0;

  constructor(private readonly options: BackoffOptions = {}) {}

  /** Returns the next delay in milliseconds. */
  next(): number {
    return this.after(this.failures++);
  }

  /** Returns the delay that follows this many earlier ones. */
  after(failures: number): number {
    const { initialMs = 1000, maxMs = 30_000 } = this.options;
    return Math.min(initialMs * 2 ** failures, maxMs) * (1 + Math.random() / 2);
  }

  reset(): void {
    this.failures = 0;
  }
}
