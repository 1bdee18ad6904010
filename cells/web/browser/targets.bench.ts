// Measures the client against its targets. `tests/benches/run browser` runs this and collects the `SAMPLE` lines.

import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "@playwright/test";
import { Client } from "@waggle/client";
import { WebSocket } from "ws";
import { importHistory, linkTo } from "../testing/archive";
import { type Person, Server } from "../testing/server";
import { composer, expect, list, message, test } from "./fixtures";

const SCALE = Number(process.env.WAGGLE_BENCH_SCALE);
const REPEATS = Number(process.env.WAGGLE_BENCH_REPEATS ?? 1);
const CHANNELS = 50;
const HISTORY = Math.ceil(100_000 * SCALE);
const SCROLLED_FRAMES = Math.ceil(600 * SCALE);
const MESSAGES_PER_S = 1000;
const SENDERS = 4;
const KEYS = Math.max(20, Math.ceil(100 * SCALE));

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

async function firstLoad(page: Page, channel: string) {
  await page.goto("about:blank");
  await (await page.context().newCDPSession(page)).send("Network.clearBrowserCache");
  await page.goto(`/client/${channel}`);
  const first_paint_ms = Math.round(await page.evaluate<number>("firstPaint"));
  await expect(message(page, "🎉").last()).toBeVisible();
  const bytes = await page.evaluate(() =>
    performance.getEntries().reduce((sum, entry) => sum + ((entry as PerformanceResourceTiming).transferSize ?? 0), 0),
  );
  return { first_paint_ms, first_load_kib: Math.round(bytes / 1024) };
}

async function switching(page: Page, channels: string[]) {
  const times: number[] = [];
  for (let turn = 1; turn <= 22; turn++) {
    const click = `document.querySelector('a[href="/client/${channels[turn % 2]}"]').click()`;
    times.push(
      await page.evaluate(
        `(async (start) => (${click}, await painted("in room ${turn % 2}") - start))(performance.now())`,
      ),
    );
    await sleep(100);
  }
  // The first two turns fill the cache.
  return { switch_ms: quantile(times.slice(2), 0.5), switch_max_ms: quantile(times.slice(2), 1) };
}

async function scrolling(page: Page, channel: string) {
  await page.goto(linkTo(channel, Math.ceil(HISTORY / 2)));
  const rows_max = await list(page).evaluate(async (scroller, frames) => {
    let rows = 0;
    for (let frame = 0; frame < frames; frame++) {
      scroller.scrollTop += frame < frames * 0.7 ? -700 : 700;
      await new Promise(requestAnimationFrame);
      rows = Math.max(rows, document.querySelectorAll("article").length);
    }
    return rows;
  }, SCROLLED_FRAMES);
  return { rows_max };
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
  await page.keyboard.type("x".repeat(KEYS), { delay: 80 });
  const messages_per_s = Math.round((stored * 1000) / (performance.now() - start));
  clearInterval(timer);
  for (const client of clients) client.close();
  await expect(composer(page)).toHaveValue("x".repeat(KEYS));
  await expect(message(page, "with a few words").last()).toBeInViewport();
  const delays = await page.evaluate<number[]>("delays");
  return { messages_per_s, key_p50_ms: quantile(delays, 0.5), key_p95_ms: quantile(delays, 0.95) };
}

test("targets", async ({ visit }) => {
  test.setTimeout(300_000);
  const server = await Server.start([
    "serve",
    "--set",
    "actors.rate_per_s=100000",
    "--set",
    "actors.rate_burst=100000",
  ]);
  try {
    const [ada, bob] = [await server.person("ada"), await server.person("bob")];
    const channels: string[] = [];
    for (let room = 0; room < CHANNELS; room++) {
      const channel = await server.channel(`room-${room}`, bob, ada);
      let ts = "";
      for (let line = 0; line < (room < 2 ? 60 : 1); line++) {
        ts = await server.post(line % 3 ? bob : ada, channel, `Line *${line}* in room ${room} :tada:`);
      }
      await server.api(ada, "conversations.mark", { channel, ts });
      channels.push(channel);
    }
    const history = await importHistory(server, "history", HISTORY);
    const page = await visit("/client/people", { as: ada, on: server });
    await page.addInitScript(installProbe);
    for (let repeat = 0; repeat < REPEATS; repeat++) {
      const sample = {
        ...(await firstLoad(page, channels[0] ?? "")),
        ...(await switching(page, channels)),
        ...(await scrolling(page, history)),
        ...(await typing(page, server, bob, channels[2 + repeat] ?? "")),
      };
      console.log(`SAMPLE ${JSON.stringify(sample)}`);
    }
  } finally {
    await server.stop();
  }
});
