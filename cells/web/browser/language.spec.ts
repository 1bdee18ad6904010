import { inspect } from "./accessibility";
import { button, expect, team, test } from "./fixtures";

test("times follow the browser's locale, and texts the chosen language", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const thread_ts = await server.post(bob, channel, "Send {count}");
  for (const text of ["one", "two"]) await server.post(bob, channel, text, { thread_ts });
  const page = await visit(path, { as: ada, locale: "de-DE" });
  const parent = page.locator("article").filter({ hasText: "Send {count}" });
  await expect(parent.locator(".time").first()).toHaveText(/^\d\d?:\d\d$/);
  await expect(parent).toContainText("2 replies");

  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await page.getByRole("dialog").getByText("Preferences").click();
  await page.getByLabel("Language").selectOption({ label: "Deutsch (maschinell übersetzt)" });
  await expect(parent).toContainText("2 Antworten");
  await expect(page.getByRole("textbox", { name: `Nachricht an #${name}` })).toBeVisible();
  await expect(page.locator("html")).toHaveAttribute("lang", "de");
  await inspect(page, "german");

  await page.route("/locale-de.json", (route) => route.abort());
  await page.reload();
  await expect(parent).toContainText("2 replies");
});
