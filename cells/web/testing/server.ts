// A real `waggle` process on loopback, with its own data directory.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

const BINARY = process.env.WAGGLE ?? resolve("../../target/debug/waggle");
const COMMAND_TIMEOUT_MS = 240_000;

// biome-ignore lint/suspicious/noExplicitAny: tests assert on the shape of responses.
export type Untyped = any;

export interface Person {
  id: string;
  name: string;
  token: string;
}

interface Ready {
  base_url: string;
  operator: string;
  regions?: { nodes: string[] }[];
  nodes?: { node: string; cell: string; pid: number; base_url?: string; operator: string }[];
}

export class Server {
  private constructor(
    private readonly child: ChildProcess,
    readonly directory: string,
    readonly ready: Ready,
  ) {}

  /** Runs `waggle serve`, or another command such as `up`, and waits until it is ready. */
  static async start(command = ["serve"]): Promise<Server> {
    const directory = mkdtempSync(join(tmpdir(), "waggle-web-"));
    const log = join(directory, "stderr.log");
    const args = [...command, "--listen", "127.0.0.1:0", "--data", join(directory, "data")];
    // Tests post links to hosts that they do not run. The server must not fetch those.
    const env = { ...process.env, WAGGLE_PREVIEWS__ENABLED: "false" };
    const child = spawn(BINARY, args, { env, stdio: ["ignore", "pipe", openSync(log, "a")] });
    const line = await new Promise<string>((ready, failed) => {
      if (child.stdout) createInterface({ input: child.stdout }).once("line", ready);
      child.once("error", failed);
      child.once("exit", () => failed(new Error(`waggle ended before it was ready:\n${readFileSync(log, "utf8")}`)));
    });
    return new Server(child, directory, JSON.parse(line));
  }

  get url(): string {
    return new URL(this.ready.base_url).origin;
  }

  /** Runs an operator's command and returns its output. */
  async run(group: "admin" | "cluster", ...words: string[]): Promise<string> {
    const args = [group, "--node", this.ready.operator, ...words];
    return (await promisify(execFile)(BINARY, args, { timeout: COMMAND_TIMEOUT_MS })).stdout.trim();
  }

  /** Runs `waggle admin` in a storing region. The first has the index 0. */
  async inRegion(index: number, ...words: string[]): Promise<string> {
    const first = this.ready.nodes?.find(({ node }) => node === this.ready.regions?.[index]?.nodes[0]);
    const args = ["admin", "--node", first?.operator ?? "", ...words];
    return (await promisify(execFile)(BINARY, args, { timeout: COMMAND_TIMEOUT_MS })).stdout.trim();
  }

  admin(...words: string[]): Promise<string> {
    return this.run("admin", ...words, "--workspace", "demo");
  }

  async person(name: string, realName?: string): Promise<Person> {
    const id = await this.admin("user", "create", name);
    const person = { id, name, token: await this.admin("token", "create", "--user", id) };
    if (realName) await this.api(person, "users.profile.set", { profile: { real_name: realName } });
    return person;
  }

  /** Creates a channel with these members, and returns its id. */
  async channel(name: string, creator: Person, ...others: { id: string }[]): Promise<string> {
    const { id } = (await this.api(creator, "conversations.create", { name })).channel;
    const users = others.map((other) => other.id).join();
    if (users) await this.api(creator, "conversations.invite", { channel: id, users });
    return id;
  }

  /** Calls a Web API method, which must succeed. */
  async api({ token }: { token: string }, method: string, args: object = {}): Promise<Untyped> {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json; charset=utf-8" };
    const response = await fetch(`${this.url}/api/${method}`, { method: "POST", headers, body: JSON.stringify(args) });
    const body = await response.json();
    if (!body.ok) throw new Error(`${method} failed: ${JSON.stringify(body)}`);
    return body;
  }

  /** Posts a message and returns its `ts`. */
  async post(author: { token: string }, channel: string, text: string, more: object = {}): Promise<string> {
    return (await this.api(author, "chat.postMessage", { channel, text, ...more })).ts;
  }

  /** Returns the texts of a conversation's ordinary messages, oldest first. */
  async texts(reader: Person, channel: string): Promise<string[]> {
    const { messages } = await this.api(reader, "conversations.history", { channel, limit: 999 });
    return messages.flatMap((message: Untyped) => (message.subtype ? [] : message.text)).reverse();
  }

  /** Signals this process, and none of a cluster's nodes. */
  signal(name: "SIGSTOP" | "SIGCONT"): void {
    this.child.kill(name);
  }

  async stop(): Promise<void> {
    if (this.child.exitCode === null && this.child.signalCode === null) {
      // A cluster's supervisor must stop its nodes itself.
      this.child.kill(this.ready.nodes ? "SIGTERM" : "SIGKILL");
      await once(this.child, "exit");
    }
    rmSync(this.directory, { recursive: true, force: true });
  }
}
