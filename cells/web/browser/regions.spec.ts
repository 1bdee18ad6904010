// A browser and a program follow a failover to a storing region with another host name.

import { expect, type Page, test } from "@playwright/test";
import { WebSocket } from "ws";
import { Client } from "../sdk/src/index";
import { Link } from "../testing/link";
import { Server } from "../testing/server";
import { composer, list, message, picture, say, team } from "./fixtures";

/** Browsers take every name under `localhost` for a secure context, which the service worker needs. */
const DOMAIN = "chat.localhost";
const SLOWLY = { timeout: 60_000 };

test.use({ serviceWorkers: "allow" });

let on: Server;
let links: [Link, Link];
const named = (index: 0 | 1): string => links[index].url.replace("127.0.0.1", `region-${index + 1}.${DOMAIN}`);

/** Node.js cannot resolve the regions' names. */
class LoopbackSocket extends WebSocket {
  constructor(url: string, protocol: string) {
    super(`ws://127.0.0.1:${new URL(url).port}/connect`, protocol);
  }
}

test.beforeEach(async () => {
  links = [await Link.to(), await Link.to()];
  const settings = [
    `actors.public_url=${named(0)}`,
    `actors.region_urls=${named(0)},${named(1)}`,
    `gateway.cookie_domain=${DOMAIN}`,
  ];
  const regions = ["--storing-regions=2", "--nodes=1", "--region-rtt-ms=2"];
  on = await Server.start(["up", ...regions, ...settings.map((one) => `--set=${one}`)]);
  const gateways = on.ready.nodes?.filter(({ node }) => node.endsWith("node-1")) ?? [];
  for (const [index, link] of links.entries()) link.add(gateways[index]?.base_url ?? "");
});
test.afterEach(async () => {
  for (const link of links) link.close();
  on.signal("SIGCONT");
  await on.stop();
});

async function sharePicture(page: Page, text: string): Promise<void> {
  await page.locator(".composer input[type=file]").setInputFiles(await picture(page, "chart.png"));
  await say(page, text);
  await expectPicture(page, text);
}

async function expectPicture(page: Page, text: string): Promise<void> {
  const image = message(page, text).locator("img[src*='/web/files/']");
  await expect.poll(() => image.evaluate((img: HTMLImageElement) => img.naturalWidth), SLOWLY).toBeGreaterThan(0);
}

/** Adds the standby, and opens a channel in the home. */
async function prepare(page: Page, mode: string): ReturnType<typeof team> {
  const room = await team(on);
  const { ada, path } = room;
  await on.admin("workspace", "standby", "--region", "region-2", "--mode", mode);
  const code = (await on.admin("user", "link", ada.name)).split("/").at(-1) ?? "";
  await page.goto(`${named(0)}/healthz`);
  await page.evaluate(
    (code) => fetch("/web/link/confirm", { method: "POST", body: new URLSearchParams({ code }) }),
    code,
  );
  await page.goto(named(0) + path);
  await sharePicture(page, "before");
  await page.waitForFunction(() => navigator.serviceWorker.controller);
  await expect.poll(() => on.inRegion(1, "region", "workspaces"), SLOWLY).toContain("ready");
  return room;
}

test("a page and a program continue in the standby when their home falls silent", async ({ page }) => {
  test.slow();
  const { bob, channel, path } = await prepare(page, "sync");
  const program = new Client({
    url: `${named(0).replace("http", "ws")}/connect`,
    token: bob.token,
    WebSocket: LoopbackSocket,
  });
  try {
    const received: string[] = [];
    program.on("event", (_, { posted }) => posted && received.push(posted.content?.text ?? ""));
    await expect.poll(() => program.state).toBe("online");

    // Both regions store these two posts, but their senders get no response.
    links[0].loseResponses();
    links[1].cut();
    const sent = program.send("post", { channel, content: { text: "by program" } });
    await expect.poll(() => on.texts(bob, channel)).toContain("by program");
    await say(page, "unanswered");
    await expect.poll(() => on.texts(bob, channel)).toContain("unanswered");
    links[0].freeze();
    for (const { node, pid } of on.ready.nodes ?? []) if (!node.startsWith("region-2")) process.kill(pid, "SIGKILL");
    links[1].restore();
    await say(page, "meanwhile");
    await on.inRegion(1, "region", "failover", "--from", "region-1");
    await sent;
    await expect(message(page, "meanwhile")).toHaveClass(/plain/, SLOWLY);
    await sharePicture(page, "afterwards");

    // A new page needs a new token, and thus the cookie.
    await composer(page).fill("a draft");
    await page.reload();
    await expect(composer(page)).toHaveText("a draft", SLOWLY);
    await composer(page).press("Enter");
    const texts = ["by program", "unanswered", "meanwhile", "afterwards", "a draft"];
    await expect.poll(() => received, SLOWLY).toEqual(texts);
    for (const text of texts) await expect(message(page, text)).toHaveCount(1);
    await expectPicture(page, "afterwards");
    await expect(list(page).locator("img[src^='/web/files/']")).toHaveCount(0);
    expect(page.url()).toBe(named(0) + path);
  } finally {
    program.close();
  }
});

// `tests/run nightly regions` runs these. The links between the regions pass through the process that they stop.
if (process.env.WAGGLE_ALL_FAILOVERS) {
  test("a page that posts leaves a home that is cut off from its standby", async ({ page }) => {
    await prepare(page, "sync");
    on.signal("SIGSTOP");
    await on.inRegion(1, "region", "failover", "--from", "region-1");
    await say(page, "cut off");
    await expect(message(page, "cut off")).toHaveClass(/plain/, SLOWLY);
    await sharePicture(page, "afterwards");
  });

  test("a page drops what an async failover has lost, and gets it back once", async ({ page }) => {
    const { path } = await prepare(page, "async");
    on.signal("SIGSTOP");
    await say(page, "orphaned");
    await expect(message(page, "orphaned")).toHaveClass(/plain/);
    links[0].cut();
    await say(page, "meanwhile");
    await on.inRegion(1, "region", "failover", "--from", "region-1");
    await expect(message(page, "orphaned")).toHaveCount(0, SLOWLY);
    await expect(message(page, "meanwhile")).toHaveClass(/plain/, SLOWLY);
    await expect(message(page, "orphaned")).toHaveCount(0);
    on.signal("SIGCONT");
    await expect(list(page).locator("article.plain")).toHaveText([/before/, /meanwhile/, /orphaned/], SLOWLY);
    expect(page.url()).toBe(named(0) + path);
  });
}
