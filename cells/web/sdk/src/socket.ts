/** The part of a WebSocket that the client uses. Browsers, Node.js and the `ws` package provide it. */
export interface Socket {
  send(text: string): void;
  close(): void;
  /** Drops the connection without waiting for the server. Only the `ws` package has it. */
  terminate?(): void;
  addEventListener(type: "open" | "error", listener: () => void): void;
  addEventListener(type: "message", listener: (event: { data: unknown }) => void): void;
  addEventListener(type: "close", listener: (event: { code: number; reason: string }) => void): void;
}

export type SocketConstructor = new (url: string, protocol: string) => Socket;

/** The close codes after which the same attempt would fail again. */
const FATAL = new Set([4002, 4003, 4004, 4005, 4009]);
const GOING_AWAY = 4000;
const TOO_MANY_CONNECTIONS = 4007;
const TOO_MANY_CONNECTIONS_DELAY_MS = 10_000;

/** Returns what a close frame asks of the client. The reason is a name, then optionally a delay and a URL. */
export function readClose(code: number, reason: string) {
  const [name, delay, address] = reason.split(" ");
  return {
    name: name || "closed",
    isFatal: FATAL.has(code),
    isHandover: code === GOING_AWAY,
    isOverBudget: code === TOO_MANY_CONNECTIONS,
    delayMs: Number(delay) || (code === TOO_MANY_CONNECTIONS ? TOO_MANY_CONNECTIONS_DELAY_MS : 0),
    address,
  };
}
