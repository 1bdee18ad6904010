// A real SMTP server on loopback, and an authenticator app.

import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { expect } from "@playwright/test";

export async function startMailServer() {
  const directory = mkdtempSync(join(tmpdir(), "waggle-mail-"));
  const child = spawn(resolve("../../tests/servers/smtp/run"), [directory], { stdio: ["ignore", "pipe", "inherit"] });
  const [port] = await once(createInterface({ input: child.stdout }), "line");
  const find = (address: string, subject: string): string =>
    readFileSync(join(directory, "mail.jsonl"), { encoding: "utf8", flag: "a+" })
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line))
      .filter((mail) => mail.recipients.includes(address) && mail.headers.subject.includes(subject))
      .at(-1)
      ?.text.match(/http\S+/)[0];
  return {
    /** The arguments with which `waggle serve` uses this server. */
    settings: [`smtp_url=smtp://127.0.0.1:${port}`, "from=waggle@example.org"].flatMap((setting) => [
      "--set",
      `notifications.${setting}`,
    ]),
    /** Waits for an email, and returns its link. */
    async link(address: string, subject: string): Promise<string> {
      await expect.poll(() => find(address, subject)).toBeTruthy();
      return find(address, subject);
    },
    stop(): void {
      child.kill();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

/** Returns the current code of RFC 6238 for a key in base 32. It shares no code with the server. */
export function totp(key: string): string {
  const digit = (letter: string) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter).toString(2).padStart(5, "0");
  const bytes = [...key.replaceAll(" ", "")].map(digit).join("").match(/.{8}/g) ?? [];
  const counter = Buffer.alloc(8);
  counter.writeUInt32BE(Math.floor(Date.now() / 30_000), 4);
  const mac = createHmac("sha1", Buffer.from(bytes.map((bits) => Number.parseInt(bits, 2))))
    .update(counter)
    .digest();
  return String((mac.readUInt32BE(mac.readUInt8(19) & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}
