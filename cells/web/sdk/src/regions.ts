// Chooses the storing region for each connection attempt. A round starts at the program's own URL, and then tries each
// region once.

const LEARNED_MAX = 8;

const isSecure = (url: string): boolean => /^(wss|https):/i.test(url);

export class Regions {
  current: string;
  private urls: string[] = [];

  constructor(
    private readonly own: string,
    private readonly given: string[] = [],
  ) {
    this.current = own;
    this.learn();
  }

  /** Replaces the server's list. A URL that would send the token without TLS is left out. */
  learn(learned: string[] = []): void {
    const all = new Set([this.own, ...this.given, ...learned.slice(0, LEARNED_MAX)]);
    this.urls = [...all].filter((url) => isSecure(url) || !isSecure(this.own));
  }

  hasOthers(): boolean {
    return this.urls.length > 1;
  }

  /** Selects the next URL. Returns false if the round has ended, so that the program's own is next. */
  advance(): boolean {
    this.current = this.urls[this.urls.indexOf(this.current) + 1] ?? this.own;
    return this.current !== this.own;
  }

  restart(): void {
    this.current = this.own;
  }
}
