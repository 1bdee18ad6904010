// The page names what is wrong around it: a proxy, the size of its headers, or its own clock.

import { composer, expect, message, team, test } from "./fixtures";

test("a proxy that drops WebSockets is named, and the message waits", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit("/readyz", { as: ada });
  let isBlocked = true;
  await page.routeWebSocket(/connect/, (socket) => (isBlocked ? socket.close() : socket.connectToServer()));
  await page.goto(path);
  await composer(page).fill("despite the proxy");
  await composer(page).press("Enter");
  const notice = page.getByText("A proxy or firewall probably blocks WebSockets");
  await expect(notice).toBeVisible({ timeout: 30_000 });
  isBlocked = false;
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await expect(message(page, "despite the proxy")).toHaveClass(/plain/);
  await expect(notice).toBeHidden();
  expect(await server.texts(bob, channel)).toEqual(["despite the proxy"]);
});

test("a wrong clock and headers that are too large are named", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  const notice = page.getByText("This device’s clock differs from the server’s");
  await expect(composer(page)).toBeVisible();
  await expect(notice).toBeHidden();
  await page.clock.setSystemTime(Date.now() - 8 * 86_400_000);
  await page.reload();
  await expect(notice).toBeVisible();

  const cookie = (number: number) => ({ name: `proxy_${number}`, value: "a".repeat(4000), url: server.url });
  await page.context().addCookies(Array.from({ length: 9 }, (_, number) => cookie(number)));
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await expect(page.getByText("The server refuses this browser’s headers as too large")).toBeVisible();
  await page.reload();
  await expect(page.getByText("raise gateway.header_bytes_max")).toBeVisible();
});
