// Runs the client and the SDK without a browser or server. A test scripts the socket, the Web API and the clock.

import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import type { Commands, Cursor, LogEvent, Query, ServerFrame } from "@waggle/client";
import { type SlackMessage, toTs } from "../state/message";

type Modules = typeof import("./modules");
type Method = (args: Record<string, string>) => object | Promise<object>;
export type EventBody = Partial<LogEvent>;

interface ClientFrame {
  id: string;
  hello: { cursors: Cursor[] };
  post: Commands["post"] & { key: string };
  react: Commands["react"] & { key: string };
  mark: Commands["mark"] & { key: string };
  range: { channel: string; after: number; limit: number };
  query: Query;
}

export const ME = "UADA";
export const BOB = "UBOB";
export const GENERAL = "CGENERAL";
export const DIRECT = "DBOB";
export const MY_LOG = `user:${ME}`;

const LIMITS = { frameBytesMax: 9999, postsInFlightMax: 9, textCharsMax: 999, pingIntervalMs: 60_000, followsMax: 9 };
const BOOT = {
  token: "token",
  expires_in: 3600,
  team: { id: "TDEMO" },
  user: { id: ME, name: "ada", real_name: "Ada" },
  users: [{ id: BOB, name: "bob", real_name: "Robert", profile: { display_name: "Bob" } }],
  cursors: [{ channel: MY_LOG, seq: 0 }],
  conversations: [
    { id: GENERAL, name: "general", seq: 0 },
    { id: DIRECT, is_im: true, user: BOB, seq: 0 },
  ],
  emoji: {},
  views: [],
};

/** Lets all promises that do not wait for a timer complete. */
export const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Returns the event of a message, by default from Bob. */
export function posted(us: number, text: string, more: EventBody = {}): EventBody {
  return { us: String(us), sender: BOB, ...more, posted: { content: { text }, ...more.posted } };
}

/** Returns a message as the Web API's history has it. */
export function stored(us: number, text: string, more: Partial<SlackMessage> = {}): SlackMessage {
  return { ts: toTs(us), user: BOB, text, ...more };
}

/** Returns local storage, whose entries are its only enumerable properties. */
function storage(): object {
  const entries: Record<string, string> = Object.create({
    getItem: (key: string) => entries[key] ?? null,
    setItem: (key: string, value: string) => Reflect.set(entries, key, value),
    removeItem: (key: string) => delete entries[key],
  });
  return entries;
}

let loads = 0;

export class Page {
  app!: Modules;
  /** The frames that the client has sent on its latest socket. */
  frames: ClientFrame[] = [];
  /** The Web API. Other methods fail. */
  readonly methods: Record<string, Method> = {};
  reloadsRequested = 0;
  window = new EventTarget();
  private socket = new EventTarget();
  private readonly tails = new Map<string, number>();

  private constructor(private readonly t: TestContext) {}

  /** Returns a signed-in and connected page. `boot` replaces fields of the first screen. */
  static async open(t: TestContext, boot: object = {}): Promise<Page> {
    t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.UTC(2025, 5, 1) });
    const page = new Page(t);
    page.installGlobals();
    t.after(() => page.app.client().close());
    await page.load(boot);
    return page;
  }

  /** Loads the page, or loads it again. Only local storage remains. */
  async load(boot: object = {}): Promise<void> {
    await this.start(() => ({ ...BOOT, ...boot }));
    await this.welcome();
  }

  private async start(boot: Method): Promise<void> {
    this.app?.client().close();
    await settle();
    this.window = new EventTarget();
    this.methods.boot = boot;
    this.app = await import(new URL(`modules.js?${loads++}`, import.meta.url).href);
    await this.app.start();
  }

  /** Loads the page again, and leaves its first load unanswered. Returns a function that answers it. */
  async loadOffline(): Promise<(boot: object) => Promise<void>> {
    let answer = (_: object): void => {};
    await this.start(
      () =>
        new Promise((resolve) => {
          answer = resolve;
        }),
    );
    return (boot) => {
      answer({ ...BOOT, ...boot });
      return this.welcome();
    };
  }

  /** Drops the socket, and accepts the client's next one. `following` overrides the client's cursors. */
  async reconnect(following?: Cursor[], rewound?: Cursor[]): Promise<void> {
    this.fire("close", { code: 1006, reason: "" });
    await this.advance(1000);
    await this.welcome(following, rewound);
  }

  async advance(ms: number): Promise<void> {
    this.t.mock.timers.tick(ms);
    await settle();
  }

  say(frame: ServerFrame): Promise<void> {
    this.fire("message", { data: JSON.stringify(frame) });
    return settle();
  }

  /** Delivers events. One without a `seq` follows the highest so far. */
  deliver(channel: string, ...bodies: EventBody[]): Promise<void> {
    const events = bodies.map((body) => {
      const tail = this.tails.get(channel) ?? 0;
      const seq = body.seq ?? String(tail + 1);
      this.tails.set(channel, Math.max(tail, Number(seq)));
      return { us: "1", sender: BOB, ...body, seq };
    });
    return this.say({ deliver: { channel, events } });
  }

  /** Returns the frames of one kind that the client has sent on its latest socket. */
  sent<Kind extends Exclude<keyof ClientFrame, "id">>(kind: Kind): (ClientFrame[Kind] & { id: string })[] {
    return this.frames.filter((frame) => frame[kind]).map((frame) => ({ ...frame[kind], id: frame.id }));
  }

  /** Opens the timeline of #general, or of one of its threads, with this history. */
  async show(messages: SlackMessage[] = [], threadUs = 0) {
    this.methods[threadUs ? "conversations.replies" : "conversations.history"] = () => ({ messages, has_more: false });
    const timeline = this.app.timeline(GENERAL, threadUs);
    await timeline.open();
    return timeline;
  }

  private async welcome(following?: Cursor[], rewound?: Cursor[]): Promise<void> {
    await settle();
    this.fire("open");
    const [hello] = this.sent("hello");
    const identity = { workspace: BOOT.team.id, user: ME, node: "node", rewound };
    await this.say({ re: hello?.id, welcome: { ...identity, limits: LIMITS, following: following ?? hello?.cursors } });
  }

  private fire(type: string, fields: object = {}): void {
    this.socket.dispatchEvent(Object.assign(new Event(type), fields));
  }

  private async fetch(path: string, { body }: RequestInit = {}): Promise<object> {
    if (path === "/emoji.json") return JSON.parse(readFileSync("dist/emoji.json", "utf8"));
    const method = this.methods[path.replace(/^\/(api|web)\//, "")];
    const args = body instanceof URLSearchParams ? Object.fromEntries(body) : JSON.parse(String(body ?? "{}"));
    return structuredClone(method ? { ok: true, ...(await method(args)) } : { error: "unknown_method" });
  }

  private installGlobals(): void {
    const page = this;
    const schedule = setTimeout;
    const globals = {
      // The simulated clock of Node.js never runs a timer that has no delay.
      setTimeout: (callback: () => void, ms = 0) => schedule(callback, ms),
      window: {},
      navigator: {},
      addEventListener: (type: string, listener: EventListener) => page.window.addEventListener(type, listener),
      document: Object.assign(new EventTarget(), { hasFocus: () => true }),
      location: { href: "http://localhost/", origin: "http://localhost", reload: () => page.reloadsRequested++ },
      localStorage: storage(),
      sessionStorage: storage(),
      fetch: async (path: string, init?: RequestInit) => ({
        headers: new Headers(),
        json: () => page.fetch(path, init),
      }),
      WebSocket: class extends EventTarget {
        private readonly frames: ClientFrame[] = [];
        constructor() {
          super();
          page.socket = this;
          page.frames = this.frames;
        }
        send(text: string): void {
          this.frames.push(JSON.parse(text));
        }
        close(): void {}
      },
    };
    for (const [name, value] of Object.entries(globals)) {
      Object.defineProperty(globalThis, name, { value, configurable: true });
    }
  }
}
