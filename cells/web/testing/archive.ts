// Long histories, which are imported because posting them would take too long.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Server } from "./server";

const FIRST_S = 1_700_000_000;
const INTERVAL_S = 400;

/** Returns the path of the permalink of a message of `importHistory`. */
export const linkTo = (channel: string, number: number) =>
  `/archives/${channel}/p${FIRST_S + number * INTERVAL_S}000100`;

/** Imports a public channel whose messages say `message 1`, `message 2` and so on, in varying heights. */
export async function importHistory(server: Server, name: string, count: number): Promise<string> {
  const [id, user, directory] = ["C0HISTORY01", "U0HISTORY01", join(server.directory, "archive")];
  const write = (path: string, value: unknown) => writeFileSync(join(directory, path), JSON.stringify(value));
  mkdirSync(join(directory, name), { recursive: true });
  write("users.json", [{ id: user, name: "historian" }]);
  write("channels.json", [{ id, name, created: FIRST_S, members: [user] }]);
  const days = new Map<string, object[]>();
  for (let number = 1; number <= count; number++) {
    const seconds = FIRST_S + number * INTERVAL_S;
    const day = new Date(seconds * 1000).toISOString().slice(0, 10);
    const text = `message ${number}${"\nanother line".repeat(number % 4)}`;
    days.set(day, [...(days.get(day) ?? []), { type: "message", ts: `${seconds}.000100`, user, text }]);
  }
  for (const [day, messages] of days) write(`${name}/${day}.json`, messages);
  await server.admin("import", directory);
  return id;
}
