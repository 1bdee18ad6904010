import { batch, signal } from "@preact/signals";

/** The time between two renderings. It doubles while changes keep coming, which leaves time for the user's input. */
const INTERVAL_MIN_MS = 50;
const INTERVAL_MAX_MS = 400;

/** Notifies components of changes to mutable data. A burst of changes causes few renderings. */
export class Changes {
  private readonly version = signal(0);
  private timer?: ReturnType<typeof setTimeout>;
  private isDirty = false;

  /** `alongside` runs with each notification. */
  constructor(private readonly alongside?: () => void) {}

  /** Subscribes the calling component, and returns a number that differs after each notification. */
  track(): number {
    return this.version.value;
  }

  /** Notifies at once. This is for the user's own actions. */
  now(): void {
    this.isDirty = false;
    batch(() => {
      this.version.value = this.version.peek() + 1;
      this.alongside?.();
    });
  }

  /** Notifies at once, unless that has just happened. */
  soon(intervalMs = INTERVAL_MIN_MS): void {
    this.isDirty = true;
    if (this.timer) return;
    this.now();
    this.timer = setTimeout(() => {
      this.timer = undefined;
      if (this.isDirty) this.soon(Math.min(intervalMs * 2, INTERVAL_MAX_MS));
    }, intervalMs);
  }
}
