// Long histories and large workspaces, which are imported because creating them would take too long.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Person, Server } from "./server";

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

const BUSY_MESSAGES = 60;
const BUSY_MEMBERS = 12;

/** Imports users, and channels that `reader` and `writer` are in. The first `busy` channels have messages by several people. */
export async function importWorkspace(
  server: Server,
  size: { users: number; channels: number; busy: number },
): Promise<{ reader: Person; writer: Person; channels: string[] }> {
  const directory = join(server.directory, "workspace");
  const write = (path: string, value: unknown): void => writeFileSync(join(directory, path), JSON.stringify(value));
  const userId = (number: number): string => `U0USER${String(number % size.users).padStart(6, "0")}`;
  const channels = Array.from({ length: size.channels }, (_, room) => {
    const others = Array.from({ length: room < size.busy ? BUSY_MEMBERS : 0 }, (_, n) => room * BUSY_MEMBERS + n);
    const members = [...new Set([0, 1, ...others].map(userId))];
    return { id: `C0ROOM${String(room).padStart(5, "0")}`, name: `room-${room}`, created: FIRST_S, members };
  });
  for (const [room, { name, members }] of channels.slice(0, size.busy).entries()) {
    mkdirSync(join(directory, name), { recursive: true });
    const line = (n: number): object => ({
      type: "message",
      ts: `${FIRST_S + n + 1}.000100`,
      user: members[(n >> 1) % members.length],
      text: `Line *${n}* in room ${room} :tada:`,
    });
    write(
      `${name}/2023-11-14.json`,
      Array.from({ length: BUSY_MESSAGES }, (_, n) => line(n)),
    );
  }
  write("channels.json", channels);
  write(
    "users.json",
    Array.from({ length: size.users }, (_, n) => ({ id: userId(n), name: `user${n}`, real_name: `Given Family${n}` })),
  );
  await server.admin("import", directory);
  const person = async (n: number): Promise<Person> => ({
    id: userId(n),
    name: `user${n}`,
    token: await server.admin("token", "create", "--user", userId(n)),
  });
  return { reader: await person(0), writer: await person(1), channels: channels.map(({ id }) => id) };
}
