// Presence follows the user's input.

import { composer, expect, team, test } from "./fixtures";

test("a page without input shows its user as away, until they return", async ({ visit, server }) => {
  const { ada, bob, path } = await team(server);
  const page = await visit(path, { as: ada });
  const presence = async () => (await server.api(bob, "users.getPresence", { user: ada.id })).presence;
  await page.clock.install();
  await page.reload();
  await expect(composer(page)).toBeVisible();
  await expect.poll(presence).toBe("active");

  await page.clock.fastForward("11:00");
  await expect.poll(presence).toBe("away");
  expect(await server.api(ada, "users.getPresence")).toMatchObject({ online: true, auto_away: true });

  await page.clock.fastForward("00:05");
  await page.keyboard.press("Shift");
  await expect.poll(presence).toBe("active");
});
