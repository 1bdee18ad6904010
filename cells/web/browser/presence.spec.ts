// Presence follows the user's input.

import { composer, expect, team, test } from "./fixtures";

test("a page without input shows its user as away, until they return", async ({ visit, server }) => {
  const { ada, bob, path } = await team(server);
  const page = await visit(path, { as: ada });
  const presence = async () => (await server.api(bob, "users.getPresence", { user: ada.id })).presence;
  await expect(composer(page)).toBeVisible();
  await expect.poll(presence).toBe("active");

  await page.clock.setSystemTime(Date.now() + 11 * 60_000);
  await expect.poll(presence, { timeout: 30_000 }).toBe("away");
  expect(await server.api(ada, "users.getPresence")).toMatchObject({ online: true, auto_away: true });

  await page.clock.setSystemTime(Date.now() + 12 * 60_000);
  await page.keyboard.press("Shift");
  await expect.poll(presence).toBe("active");
});
