// Measures the client against its targets. `tests/benches/run browser` runs this and collects the `SAMPLE` lines.

import { setTimeout as sleep } from "node:timers/promises";
import type { CDPSession, Page } from "@playwright/test";
import { Client } from "@waggle/client";
import { WebSocket } from "ws";
import { importHistory, importWorkspace } from "../testing/archive";
import { type Person, Server } from "../testing/server";
import { composer, expect, list, message, test } from "./fixtures";

const SCALE = Number(process.env.WAGGLE_BENCH_SCALE);
const REPEATS = Number(process.env.WAGGLE_BENCH_REPEATS ?? 1);
const CPU_SLOWDOWN = 4;
const REPEAT_STARTS = 5;
/** The channels that have a screenful of messages, and are switched between. */
const BUSY_CHANNELS = 8;
const scaled = (count: number): number => Math.max(2 * BUSY_CHANNELS, Math.ceil(count * SCALE));
const WORKSPACES = {
  small: { users: scaled(30), channels: scaled(50) },
  large: { users: scaled(32_000), channels: scaled(500) },
};
const HISTORY = scaled(50_000);
/** Memory is measured after each of this many parts of the history. */
const STAGES = 5;
const MESSAGES_PER_S = 1000;
const SENDERS = 4;
const KEY_DELAY_MS = 80;
/** At full scale, typing lasts 30 s. */
const KEYS = Math.max(20, Math.ceil((30_000 / KEY_DELAY_MS) * SCALE));

const quantile = (values: number[], share: number) =>
  Math.round(values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) * share)] ?? Number.NaN);

/** Runs in the page before its scripts. `painted` resolves after the first frame in which a row has the text. */
function installProbe(): void {
  const painted = (text: string) =>
    new Promise<number>((done) => {
      const look = () => {
        const isShown = [...document.querySelectorAll("article")].some((row) => row.textContent?.includes(text));
        if (isShown) setTimeout(() => done(performance.now()));
        else requestAnimationFrame(look);
      };
      requestAnimationFrame(look);
    });
  Object.assign(window, { painted, firstPaint: painted("") });
}

async function firstLoad(page: Page, devtools: CDPSession, channel: string) {
  const { origin } = new URL(page.url());
  await page.goto("about:blank");
  await devtools.send("Network.clearBrowserCache");
  await devtools.send("Storage.clearDataForOrigin", {
    origin,
    storageTypes: "local_storage,service_workers,cache_storage",
  });
  await page.goto(`/client/${channel}`);
  const first_paint_ms = Math.round(await page.evaluate<number>("firstPaint"));
  await expect(message(page, "🎉").last()).toBeVisible();
  await page.waitForLoadState("networkidle");
  const sizes = await page.evaluate((paintMs) => {
    const all = performance.getEntries() as PerformanceResourceTiming[];
    const kib = (some: typeof all) => Math.round(some.reduce((sum, one) => sum + (one.transferSize ?? 0), 0) / 1024);
    const scripts = all.filter(({ name }) => /\.m?js($|\?)/.test(name));
    return {
      first_script_kib: kib(scripts.filter(({ startTime }) => startTime < paintMs)),
      idle_script_kib: kib(scripts),
      first_load_kib: kib(all),
      requests: all.filter(({ transferSize }) => transferSize).length,
    };
  }, first_paint_ms);
  return { first_paint_ms, ...sizes };
}

/** Starts the installed client again, with its offline copy. */
async function repeatStart(page: Page, channel: string) {
  await page.evaluate(() => navigator.serviceWorker.ready);
  const times: number[] = [];
  for (let turn = 0; turn < REPEAT_STARTS; turn++) {
    await page.goto("about:blank");
    await page.goto(`/client/${channel}`);
    times.push(await page.evaluate<number>("firstPaint"));
    await expect(composer(page)).toBeVisible();
  }
  return { repeat_start_ms: quantile(times, 0.5) };
}

async function switching(page: Page, channels: string[]) {
  const times: number[] = [];
  for (let turn = 1; turn < 3 * BUSY_CHANNELS; turn++) {
    const room = turn % BUSY_CHANNELS;
    const click = `document.getElementById("sidebar-${channels[room]}").click()`;
    times.push(
      await page.evaluate(`(async (start) => (${click}, await painted("in room ${room}") - start))(performance.now())`),
    );
    await page.evaluate(() => new Promise((done) => setTimeout(() => requestIdleCallback(done), 100)));
  }
  const uncached = times.splice(0, BUSY_CHANNELS - 1);
  return {
    switch_uncached_ms: quantile(uncached, 0.5),
    switch_ms: quantile(times, 0.5),
    switch_max_ms: quantile(times, 1),
  };
}

/** Runs in the page. Drags the list to its top until a message is reached, and returns the most rows that it had. */
async function scrollBackTo(scroller: Element, number: number): Promise<number> {
  for (let rows = 0; ;) {
    scroller.scrollTop = 0;
    await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
    const all = scroller.querySelectorAll("article .message-text");
    rows = Math.max(rows, all.length);
    if (Number(all[0]?.textContent?.match(/message (\d+)/)?.[1]) <= number) return rows;
  }
}

/** Loads every message of the history. Heap and nodes are counted after a garbage collection. */
async function scrolling(page: Page, devtools: CDPSession, channel: string) {
  await page.goto(`/client/${channel}`);
  await expect(message(page, `message ${HISTORY}`)).toBeVisible();
  const start = performance.now();
  const heaps: number[] = [];
  let [rows_max, nodes_max] = [0, 0];
  for (let stage = 0; stage <= STAGES; stage++) {
    const passed = Math.round((HISTORY * stage) / STAGES);
    if (passed) rows_max = Math.max(rows_max, await list(page).evaluate(scrollBackTo, HISTORY - passed + 1));
    await devtools.send("HeapProfiler.collectGarbage");
    heaps.push((await devtools.send("Runtime.getHeapUsage")).usedSize / 1024);
    nodes_max = Math.max(nodes_max, (await devtools.send("Memory.getDOMCounters")).nodes);
  }
  const scroll_s = Math.round((performance.now() - start) / 1000);
  return { rows_max, nodes_max, heap_max_kib: quantile(heaps, 1), scroll_s };
}

async function typing(page: Page, server: Server, sender: Person, channel: string) {
  await page.goto(`/client/${channel}`);
  await composer(page).fill("");
  await page.evaluate(() => {
    const delays: number[] = [];
    addEventListener("keydown", ({ timeStamp }) =>
      requestAnimationFrame(() => setTimeout(() => delays.push(performance.now() - timeStamp))),
    );
    Object.assign(window, { delays });
  });
  const url = `${server.url.replace("http", "ws")}/connect`;
  const clients = Array.from({ length: SENDERS }, () => new Client({ url, token: sender.token, WebSocket }));
  const start = performance.now();
  let [sent, stored] = [0, 0];
  const timer = setInterval(() => {
    for (; sent < ((performance.now() - start) * MESSAGES_PER_S) / 1000 && sent - stored < MESSAGES_PER_S; sent++) {
      const post = clients[sent % SENDERS]?.send("post", {
        channel,
        content: { text: `load *${sent}* with a few words` },
      });
      post?.then(
        () => stored++,
        () => {},
      );
    }
  }, 10);
  await sleep(500);
  await page.keyboard.type("x".repeat(KEYS), { delay: KEY_DELAY_MS });
  const messages_per_s = Math.round((stored * 1000) / (performance.now() - start));
  clearInterval(timer);
  for (const client of clients) client.close();
  await expect(composer(page)).toHaveText("x".repeat(KEYS));
  await expect(message(page, "with a few words").last()).toBeInViewport();
  const delays = await page.evaluate<number[]>("delays");
  return { messages_per_s, key_p50_ms: quantile(delays, 0.5), key_p95_ms: quantile(delays, 0.95) };
}

for (const [name, size] of Object.entries(WORKSPACES)) {
  const report = (sample: object): void =>
    console.log(
      `SAMPLE ${JSON.stringify(Object.fromEntries(Object.entries(sample).map(([key, value]) => [`${name}_${key}`, value])))}`,
    );

  test(`targets in a ${name} workspace`, async ({ visit }) => {
    test.setTimeout(600_000);
    const server = await Server.start([
      "serve",
      "--set",
      "actors.rate_per_s=100000",
      "--set",
      "actors.rate_burst=100000",
    ]);
    try {
      const start = performance.now();
      const [{ reader, writer, channels }, history] = [
        await importWorkspace(server, { ...size, busy: BUSY_CHANNELS }),
        await importHistory(server, "history", HISTORY),
      ];
      // Imported messages are never unread, so every fifth channel gets a new one.
      for (let room = BUSY_CHANNELS; room < channels.length; room += 5)
        await server.post(writer, channels[room] ?? "", "News");
      report({ ...size, setup_s: Math.round((performance.now() - start) / 1000) });
      const page = await visit("/client/search", { as: reader, on: server, serviceWorkers: "allow" });
      await expect(page.locator("[data-channel^=C0ROOM]")).toHaveCount(size.channels);
      await page.addInitScript(installProbe);
      const devtools = await page.context().newCDPSession(page);
      await devtools.send("Emulation.setCPUThrottlingRate", { rate: CPU_SLOWDOWN });
      for (let repeat = 0; repeat < REPEATS; repeat++) {
        report({
          ...(await firstLoad(page, devtools, channels[0] ?? "")),
          ...(await switching(page, channels)),
          ...(await repeatStart(page, channels[0] ?? "")),
        });
      }
      report(await scrolling(page, devtools, history));
      // The target for typing under load applies at full speed.
      await devtools.send("Emulation.setCPUThrottlingRate", { rate: 1 });
      report(await typing(page, server, writer, channels.at(-1) ?? ""));
    } finally {
      await server.stop();
    }
  });
}
