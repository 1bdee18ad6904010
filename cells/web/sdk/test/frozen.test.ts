// The client against a cluster in which its gateway's process is stopped.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { Link } from "../../testing/link.js";
import { Server } from "../../testing/server.js";
import { Client } from "../src/index.js";

test("leaves a stopped gateway, also when the balancer picks it again", { timeout: 120_000 }, async (t) => {
  const until = async (holds: () => unknown) => {
    while (!(await holds())) await sleep(20, undefined, { signal: t.signal });
  };
  // With this interval, only the watchdog can end the first connection.
  const cluster = await Server.start(["up", "--nodes", "3", "--set", "actors.ping_interval_ms=3600000"]);
  const [frozen, healthy] = cluster.ready.nodes ?? [];
  t.after(() => {
    if (frozen) process.kill(frozen.pid, "SIGCONT");
    return cluster.stop();
  });
  assert.ok(frozen?.base_url && healthy?.base_url);
  const ada = await cluster.person("ada");
  const channel = await cluster.channel("frozen", ada);
  const balancer = await Link.to(frozen.base_url, frozen.base_url, healthy.base_url);
  const client = new Client({ url: `${balancer.url.replace("http", "ws")}/connect`, token: ada.token, WebSocket });
  t.after(() => {
    client.close();
    balancer.close();
  });
  const received: string[] = [];
  client.on("event", (_, event) => event.posted && received.push(event.posted.content?.text ?? ""));
  const post = (text: string) => client.send("post", { channel, content: { text } });
  await until(() => client.cursor(channel) !== undefined);
  await post("before");
  assert.equal(client.welcome?.node, frozen.node);

  process.kill(frozen.pid, "SIGSTOP");
  // The other threads keep running until the main one has been scheduled and has taken the signal.
  await until(() => readFileSync(`/proc/${frozen.pid}/stat`, "utf8").includes(") T "));
  const started = Date.now();
  client.on("state", (state) => t.diagnostic(`${state} after ${Date.now() - started} ms`));
  const texts = ["one", "two", "three"];
  await Promise.all(texts.map(post));
  assert.equal(client.welcome?.node, healthy.node);

  // The continued process still reads the posts on the abandoned connection.
  process.kill(frozen.pid, "SIGCONT");
  const metrics = async () => (await fetch(`${frozen.base_url}metrics`)).text();
  await until(async () => /^ws_connections_active.* 0$/m.test(await metrics()));
  await post("after");
  await until(() => received.includes("after"));
  assert.deepEqual(received, ["before", ...texts, "after"]);
});
