import type { Page } from "@playwright/test";
import { Link } from "../testing/link";
import { Server, type Untyped } from "../testing/server";
import { button, composer, expect, list, message, say, sidebarLink, team, test } from "./fixtures";

const notice = (page: Page) => page.getByText("Reconnecting");
const delivered = (page: Page) => list(page).locator("article.plain .message-text");

test("one person goes offline, writes, and returns", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const link = await Link.to(server.url);
  try {
    const page = await visit(path, { as: ada, through: link.url });
    await say(page, "online");
    await expect(delivered(page)).toHaveText(["online"]);
    link.cut();
    await expect(notice(page)).toBeVisible();
    await say(page, "written offline");
    await expect(message(page, "written offline")).toHaveClass(/pending/);
    await server.post(bob, channel, "missed");
    await server.post(
      bob,
      (await server.api(bob, "conversations.open", { users: ada.id })).channel.id,
      "Are you there?",
    );
    link.restore();
    await expect(delivered(page)).toHaveText(["online", "missed", "written offline"]);
    await expect(notice(page)).toBeHidden();
    await expect(sidebarLink(page, "Bob 1 unread")).toBeVisible();

    // The server stores this message, and the page is reloaded before it learns that.
    link.loseResponses();
    await say(page, "unanswered");
    await expect.poll(() => server.texts(bob, channel)).toContain("unanswered");
    link.restore();
    await page.reload();
    await say(page, "last");
    const all = ["online", "missed", "written offline", "unanswered", "last"];
    await expect(delivered(page)).toHaveText(all);
    await expect(list(page).locator(".pending")).toHaveCount(0);
    expect(await server.texts(bob, channel)).toEqual(all);

    link.cut();
    await say(page, "refused");
    await server.api(bob, "conversations.archive", { channel });
    link.restore();
    await expect(message(page, "refused")).toContainText("Not sent. This channel is archived.");
    await button(page, "Discard").click();
    await expect(message(page, "refused")).toHaveCount(0);
  } finally {
    link.close();
  }
});

test("a change whose response was lost is not reported as refused", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  let attempts = 0;
  await page.route("**/api/conversations.create", async (route) => {
    if (++attempts > 1) return route.fulfill({ status: 429, json: { ok: false, error: "ratelimited" } });
    await route.fetch();
    await route.abort();
  });
  await button(page, "Create a channel").click();
  await page.getByLabel("Name").fill("lost-response");
  await button(page, "Create").click();
  await expect(page.getByRole("alert")).toContainText("it may have taken effect");
  expect(JSON.stringify(await server.api(ada, "users.conversations", {}))).toContain("lost-response");
});

test("the notice appears only after two seconds without a connection", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  await page.clock.install();
  await page.reload();
  await expect(button(page, /^Account/).getByRole("img", { name: "online" })).toBeVisible();
  await page.clock.pauseAt(Date.now() + 15_000);
  await page.evaluate(() => {
    // New sockets fail, and the page gives up the current one.
    Object.defineProperty(WebSocket.prototype, "addEventListener", { value: () => {} });
    dispatchEvent(new Event("offline"));
  });
  await page.clock.runFor(1990);
  await expect(notice(page)).toBeHidden();
  await page.clock.runFor(20);
  await expect(notice(page)).toBeVisible();
});

/** Reloads a page, and returns the growing list of the nodes that welcome it. */
async function observe(page: Page): Promise<string[]> {
  const nodes: string[] = [];
  page.on("websocket", (socket) =>
    socket.on("framereceived", ({ payload }) => {
      const node = JSON.parse(String(payload)).welcome?.node;
      if (node) nodes.push(node);
    }),
  );
  await page.reload();
  await expect(list(page)).toBeVisible();
  await expect.poll(() => nodes.length).toBeGreaterThan(0);
  return nodes;
}

test("a cell is drained and a node is killed in the middle of a conversation", async ({ visit }) => {
  const cluster = await Server.start(["up", "--cells", "3", "--nodes", "1"]);
  try {
    const { ada, bob, channel, path } = await team(cluster);
    const [a, b] = await Promise.all([visit(path, { as: ada, on: cluster }), visit(path, { as: bob, on: cluster })]);
    const [nodes] = await Promise.all([observe(a), observe(b)]);
    const current = () => cluster.ready.nodes?.find(({ node }) => node === nodes.at(-1)) as Untyped;
    const said: string[] = [];
    const exchange = async (when: string) => {
      for (const [page, text] of [
        [a, `ping ${when}`],
        [b, `pong ${when}`],
      ] as const) {
        await say(page, text);
        said.push(text);
        for (const reader of [a, b]) await expect(delivered(reader)).toHaveText(said, { timeout: 60_000 });
      }
    };
    await exchange("before");
    const row = await message(a, "ping before").elementHandle();

    const drained = current();
    await Promise.all([cluster.run("cluster", "drain", drained.cell), exchange("during the drain")]);
    await expect.poll(() => current().cell, { timeout: 60_000 }).not.toBe(drained.cell);
    await exchange("after the drain");

    const connections = nodes.length;
    process.kill(current().pid, "SIGKILL");
    await exchange("after the kill");
    expect(nodes.length).toBeGreaterThan(connections);

    expect(await row?.evaluate((element) => element.isConnected)).toBe(true);
    await expect(composer(a)).toBeFocused();
    for (const page of [a, b]) await expect(page.getByRole("alert").or(notice(page))).toHaveCount(0);
    expect(await cluster.texts(ada, channel)).toEqual(said);
  } finally {
    await cluster.stop();
  }
});
