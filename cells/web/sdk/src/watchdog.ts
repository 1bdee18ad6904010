// Leaves a frozen gateway while a command is waiting.
//
// A stopped process keeps its connections open and its kernel accepts new ones, so only silence reveals it. A balancer
// may send the next connection to the same process, so the watchdog limits every stage of a connection. The limits grow
// when they are reached repeatedly, so that a slow network still gets through.

/** Silence after which the gateway is pinged. */
const PROBE_AFTER_MS = 1000;
/** Silence after which an established connection is left. */
const SILENCE_MAX_MS = 3000;
/** `SILENCE_MAX_MS` doubles at most this often, while connections are left without any answered command. */
const DOUBLINGS_MAX = 4;
/** The time limits of consecutive attempts to open a WebSocket. The sequence repeats. */
const OPEN_LIMITS_MS = [1500, 1500, 3000, 3000, 4500, 4500, 4500, 12_000];
/** The lowest time limit for a welcome. A gateway waits up to 3 s for a failover before it refuses. */
const WELCOME_LIMIT_MIN_MS = 4500;
/** The end of each limit has its own timer. If this program itself stood still, it first reads what has arrived. */
const LAST_STEP_MS = 250;

type Stage = "offline" | "opening" | "greeting" | "online";

interface Connection {
  isWaiting(): boolean;
  probe(): void;
  leave(): void;
}

export class Watchdog {
  private stage: Stage = "offline";
  private timer?: ReturnType<typeof setTimeout>;
  /** Attempts that were abandoned since the last welcome. */
  private abandonedAttempts = 0;
  /** Established connections that were left since a command was last answered. */
  private abandonedConnections = 0;

  constructor(private readonly connection: Connection) {}

  enter(stage: Stage): void {
    this.stage = stage;
    if (stage === "online") this.abandonedAttempts = 0;
    this.heard(false);
  }

  /** Records a frame from the gateway. */
  heard(answersCommand: boolean): void {
    if (answersCommand) this.abandonedConnections = 0;
    clearTimeout(this.timer);
    this.timer = undefined;
    this.watch();
  }

  /** Starts to measure silence, if a command is waiting. */
  watch(): void {
    if (this.timer || this.stage === "offline" || !this.connection.isWaiting()) return;
    const leaveAfter = (ms: number) =>
      this.after(ms - LAST_STEP_MS, () => this.after(LAST_STEP_MS, () => this.leave()));
    if (this.stage === "online") {
      this.after(PROBE_AFTER_MS, () => {
        const doublings = Math.min(Math.max(this.abandonedConnections - 1, 0), DOUBLINGS_MAX);
        leaveAfter(SILENCE_MAX_MS * 2 ** doublings - PROBE_AFTER_MS);
        this.connection.probe();
      });
    } else {
      const openMs = OPEN_LIMITS_MS[this.abandonedAttempts % OPEN_LIMITS_MS.length] ?? 0;
      leaveAfter(this.stage === "opening" ? openMs : Math.max(openMs, WELCOME_LIMIT_MIN_MS));
    }
  }

  private after(delayMs: number, step: () => void): void {
    this.timer = setTimeout(() => {
      this.timer = undefined;
      if (this.connection.isWaiting()) step();
    }, delayMs);
  }

  private leave(): void {
    if (this.stage === "online") this.abandonedConnections++;
    else this.abandonedAttempts++;
    this.connection.leave();
  }
}
