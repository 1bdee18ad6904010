import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { setRole } from "./administration";
import { button, expect, team, test } from "./fixtures";

// The test changes the workspace's settings, so it has a server of its own.
let on: Server;
test.beforeAll(async () => {
  on = await Server.start();
});
test.afterAll(() => on.stop());

test("an administrator's choice of language applies to older messages", async ({ visit }) => {
  const { ada, bob, channel } = await team(on);
  await setRole(on, ada, "admin");
  await on.post(bob, channel, "Zwei Häuser");
  const a = await visit("/client/admin/workspace", { as: ada, on });
  await expect(a.getByLabel("Language of messages")).toHaveValue("english");
  await inspect(a, "search-language");
  await a.getByLabel("Language of messages").selectOption("German");
  await button(a, "Save language").click();
  await expect(a.getByText("Language saved")).toBeVisible();
  const b = await visit("/client/search?q=haus", { as: bob, on });
  await expect.poll(() => b.evaluate(() => [...(CSS.highlights.get("match") ?? [])].map(String))).toEqual(["Häuser"]);
});
