import { inspect } from "./accessibility";
import { button, expect, team, test } from "./fixtures";

test("each device reports its time zone once, and a manual choice stays", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const zone = async () => (await server.api(ada, "users.info", { user: ada.id })).user.tz;
  const desk = await visit(path, { as: ada, timezoneId: "America/New_York" });
  await expect.poll(zone).toBe("America/New_York");
  const laptop = await visit(path, { as: ada, timezoneId: "Asia/Tokyo" });
  await expect.poll(zone).toBe("Asia/Tokyo");

  const writes: string[] = [];
  const setting = async (page: typeof desk) => {
    page.on("request", (request) => request.url().endsWith("users.prefs.set") && writes.push(request.url()));
    await page.reload();
    await button(page, /^Account/).click();
    await page.getByRole("menuitem", { name: "Profile and settings" }).click();
    await button(page, "Preferences").click();
    return page.getByLabel("Time zone");
  };
  const atDesk = await setting(desk);
  await expect(atDesk.locator(":checked")).toHaveText("Automatic (Asia/Tokyo)");
  await desk.setViewportSize({ width: 390, height: 800 });
  await inspect(desk, "time-zone-phone");
  await atDesk.selectOption("Europe/Paris");
  await expect
    .poll(async () => (await server.api(ada, "users.prefs.get")).prefs)
    .toMatchObject({ tz: "Europe/Paris", tz_automatic: false });

  await laptop.evaluate(() => localStorage.clear());
  const onLaptop = await setting(laptop);
  await expect(onLaptop).toHaveValue("Europe/Paris");
  await inspect(laptop, "time-zone");
  await onLaptop.selectOption("");
  await expect(atDesk.locator(":checked")).toHaveText("Automatic (Asia/Tokyo)");
  expect(writes).toHaveLength(2);
});
