// The client against a real node.

import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { Link } from "../../testing/link.js";
import { Server } from "../../testing/server.js";
import { Client, type ClientOptions } from "../src/index.js";

const BOUNDED = { timeout: 60_000 };
let server: Server;

before(async () => {
  server = await Server.start();
});
after(() => server.stop());

function connect(t: TestContext, origin: string, options: Omit<ClientOptions, "url">) {
  const url = `${origin.replace("http", "ws")}/connect`;
  const client = new Client({ url, WebSocket, backoff: { initialMs: 20 }, ...options });
  const texts: string[] = [];
  client.on("event", (_, event) => event.posted && texts.push(event.posted.content?.text ?? ""));
  t.after(() => client.close());
  return { client, texts };
}

async function until(t: TestContext, holds: () => unknown): Promise<void> {
  while (!(await holds())) await sleep(20, undefined, { signal: t.signal });
}

test("posts whose acknowledgements were lost take effect once and in order", BOUNDED, async (t) => {
  const ada = await server.person("ada");
  const channel = await server.channel("lossy", ada);
  const link = await Link.to(server.url);
  t.after(() => link.close());
  const { client, texts } = connect(t, link.url, ada);
  await until(t, () => client.state === "online");
  link.loseResponses();
  const sent = Array.from({ length: 50 }, (_, index) => `post ${index}`);
  const acks = Promise.all(sent.map((text) => client.send("post", { channel, content: { text } })));
  await until(t, async () => (await server.texts(ada, channel)).length > 0);
  link.restore();
  assert.ok((await acks)[0]?.retried);
  await until(t, () => texts.length >= sent.length);
  assert.deepEqual(texts, sent);
  assert.deepEqual(await server.texts(ada, channel), sent);
});

test("a later client resumes from saved cursors, also into a new conversation", BOUNDED, async (t) => {
  const [bob, cy] = [await server.person("bob"), await server.person("cy")];
  const channel = await server.channel("resumed", bob, cy);
  const first = connect(t, server.url, bob);
  await until(t, () => first.client.state === "online");
  await server.post(cy, channel, "before");
  await until(t, () => first.texts.length === 1);
  first.client.close();
  await server.post(cy, channel, "meanwhile");
  await server.post(cy, (await server.api(cy, "conversations.open", { users: bob.id })).channel.id, "direct");
  const second = connect(t, server.url, { ...bob, cursors: first.client.cursors() });
  await until(t, () => second.texts.length >= 2);
  assert.deepEqual(second.texts.sort(), ["direct", "meanwhile"]);
});

test("an unknown token closes the client and rejects its queue", BOUNDED, async (t) => {
  const { client } = connect(t, server.url, { token: "xoxp-unknown" });
  await assert.rejects(client.send("join", { channel: "C0000000001" }), { code: "closed", state: "not_applied" });
});

test("starts lazily, queries across a lost connection, and gets profiles ahead of a message", BOUNDED, async (t) => {
  const [dee, eli, fay] = [
    await server.person("dee"),
    await server.person("eli"),
    await server.person("fay", "Fay Wu"),
  ];
  const channel = await server.channel("lazy-start", dee, eli);
  await server.post(eli, channel, "unread");
  const { client } = connect(t, server.url, { token: dee.token, profiles: true });
  const { users, conversations } = await client.firstScreen();
  assert.deepEqual([users.map(({ name }) => name), conversations.map(({ unread }) => unread)], [["dee"], ["1"]]);

  const interrupted = client.query({ text: "wu\ud83d", users: 5, names: ["#lazy-start"] });
  client.reconnect();
  const found = await interrupted;
  assert.deepEqual([found.users.map(({ id }) => id), found.channels.map(({ id }) => id)], [[fay.id], [channel]]);
  await assert.rejects(client.query({ users: 101 }), { code: "too_many_results" });

  const order: string[] = [];
  client.on("profiles", (pushed) => order.push(...pushed.map(({ name }) => name).sort()));
  client.on("event", (_, event) => event.posted && order.push("message"));
  await server.post(eli, channel, `<@${fay.id}>`);
  await until(t, () => order.includes("message"));
  assert.deepEqual(order, ["eli", "fay", "message"]);
});
