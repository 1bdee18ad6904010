export { Backoff, type BackoffOptions } from "./backoff.js";
export { Client, type ClientEvents, type ClientOptions, type ConnectionState } from "./client.js";
export type * from "./frames.js";
export { newKey } from "./keys.js";
export type { SendOptions } from "./outbox.js";
export { RefusedError } from "./refused.js";
export type { Socket, SocketConstructor } from "./socket.js";
