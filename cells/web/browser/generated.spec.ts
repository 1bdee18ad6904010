// Generated visits. `WAGGLE_VISIT_SEEDS=7,20-30` chooses the seeds. A failure prints the steps that led to it.

import type { Page } from "@playwright/test";
import { Link } from "../testing/link";
import type { Server } from "../testing/server";
import { expect, test } from "./fixtures";
import { Ledger, type Stored } from "./generated/ledger";
import { readContent, watchTraffic } from "./generated/screen";
import { route, type Scene, Visitor } from "./generated/visitor";

/**
 * Seeds that have found faults:
 * - 2 returns to a draft, whose caret must stay at its end;
 * - 7 adds two reactions, whose order must survive a reload;
 * - 228 types after closing a thread, which must not edit its message;
 * - 527 writes offline in a channel from which Ada is then removed;
 * - 1002 writes while a file waits for the network, which must not lock the box;
 * - 1005 looks a channel up while Ada is removed from it, which must not make her a member again;
 * - 1009 chooses a new person offline, whose conversation must not open later.
 */
const KEPT_SEEDS = [2, 7, 228, 527, 1002, 1005, 1009];
/** A wide visit with fewer kinds of step, and a narrow one with all kinds. */
const DEFAULT_SEEDS = "527,1005";
/** Visits with lower seeds take fewer kinds of step, so that the early kept seeds stay on their course. */
const EXTENDED_FROM = 1000;
const STEPS = 20;
/** Every fifth visit has the width of a phone. */
const NARROW_EVERY = 5;
/** At this height a list has all of a visit's messages in the document. */
const TALL = { width: 700, height: 1800 };

const seeds = (process.env.WAGGLE_VISIT_SEEDS ?? DEFAULT_SEEDS).split(",").flatMap((range) => {
  if (range === "kept") return KEPT_SEEDS;
  if (!/^\d+(-\d+)?$/.test(range)) throw new Error(`WAGGLE_VISIT_SEEDS has "${range}"; write it like kept,7,20-30`);
  const [first = 0, last = first] = range.split("-").map(Number);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
});

async function prepare(server: Server, seed: number): Promise<Scene> {
  const [ada, bob] = await Promise.all([server.person(`visitor${seed}`, "Ada"), server.person(`host${seed}`, "Bob")]);
  const closed = (await server.api(bob, "conversations.create", { name: `cellar-${seed}`, is_private: true })).channel;
  await server.api(bob, "conversations.invite", { channel: closed.id, users: ada.id });
  const direct = (await server.api(bob, "conversations.open", { users: ada.id })).channel;
  const channels: Scene["channels"] = [closed.id, await server.channel(`barn-${seed}`, bob, ada), direct.id];
  const ledger = new Ledger(server);
  for (const channel of channels) {
    await ledger.post(ada, channel, "Quince harvest");
    await ledger.post(bob, channel, "Plum jam");
  }
  const stranger = await server.person(`stranger${seed}`, "Cy");
  const names = [`cellar-${seed}`, `barn-${seed}`, bob.name, stranger.name];
  const link = await Link.to(server.url);
  return { seed, server, link, ledger, ada, bob, channels, names, isExtended: seed >= EXTENDED_FROM };
}

/** Each sentence is posted once where it was written, or else the pages of drafts and unsent messages show it. */
async function checkSentences({ ledger, bob, channels }: Scene, visitor: Visitor): Promise<void> {
  let stored: Stored[] = [];
  const faults = async (): Promise<string[]> => {
    stored = (await Promise.all(channels.map((channel) => ledger.read(bob, channel)))).flat();
    const found = ledger.faults(stored, visitor.everLeft);
    let kept = "";
    for (const path of ["/client/drafts", "/client/unsent"]) {
      await route(visitor.page, path);
      await visitor.look();
      kept += await visitor.page.locator("main .page").allTextContents();
    }
    for (const { text, state, isFile } of ledger.sentences) {
      // The page of drafts does not list their files.
      if (isFile && state === "draft") continue;
      const copies = kept.split(text).length - 1 + Number(stored.some((one) => one.text.includes(text)));
      if (state !== "abandoned" && copies !== 1) found.push(`"${text}" (${state}) is posted or kept ${copies} times`);
    }
    return found;
  };
  await expect.poll(faults).toEqual([]);
}

async function compare(used: Page, fresh: Page, paths: string[]): Promise<void> {
  await used.setViewportSize(TALL);
  // Each browser has its own collapsed sections and filter.
  await used
    .locator(".section-title [aria-expanded=false], .workspace [aria-pressed=true]")
    .evaluateAll((all: HTMLElement[]) => {
      for (const one of all) one.click();
    });
  await fresh.locator("main h1").waitFor({ state: "attached" });
  for (const path of new Set(paths)) {
    const content = async (page: Page): Promise<string[]> => {
      await page.waitForFunction(() => !document.querySelector(".skeleton"));
      return page.evaluate(readContent);
    };
    await Promise.all([route(used, path), route(fresh, path)]);
    await expect(async () => expect(await content(used), path).toEqual(await content(fresh))).toPass({
      timeout: 15_000,
    });
  }
}

for (const seed of new Set(seeds)) {
  test(`generated visit ${seed}`, async ({ server, visit }) => {
    const scene = await prepare(server, seed);
    const { ada, link, channels } = scene;
    const viewport = { width: seed % NARROW_EVERY ? 1100 : 390, height: 700 };
    const page = await visit("about:blank", { as: ada, through: link.url, viewport, reducedMotion: "reduce" });
    const visitor = new Visitor(scene, page);
    try {
      await page.context().addInitScript(watchTraffic);
      await page.goto(`/client/${channels[0]}`);
      for (let step = 0; step < STEPS; step++) await visitor.takeStep();
      await visitor.reconnect();
      const last = await visitor.look();
      const paths = channels.map((channel) => `/client/${channel}`);
      if (channels.includes(last.channel ?? "")) paths.unshift(visitor.page.url().replace(link.url, ""));
      if (last.hasDialog) await visitor.page.keyboard.press("Escape");
      await checkSentences(scene, visitor);
      const storageState = { cookies: await page.context().cookies(), origins: [] };
      await compare(visitor.page, await visit(paths[0] ?? "", { storageState, viewport: TALL }), paths);
    } catch (error) {
      console.log(`The steps of visit ${seed}:\n${visitor.log.join("\n")}`);
      throw error;
    } finally {
      link.close();
    }
  });
}
