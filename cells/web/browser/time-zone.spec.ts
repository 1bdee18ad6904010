import { inspect } from "./accessibility";
import { button, composer, expect, message, team, test } from "./fixtures";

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

test("an open tab follows midnight and the device's new zone", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const ts = await server.post(bob, channel, "before");
  const page = await visit(path, { as: ada, timezoneId: undefined });
  const devtools = await page.context().newCDPSession(page);
  const time = message(page, "before").locator(".time");
  for (const timeZone of ["Asia/Kolkata", "America/Sao_Paulo"]) {
    await devtools.send("Emulation.setTimezoneOverride", { timezoneId: timeZone });
    const expected = new Date(Number(ts) * 1000).toLocaleTimeString("en-US", { timeZone, timeStyle: "short" });
    await expect(time).toHaveText(expected);
  }
  await expect
    .poll(async () => (await server.api(ada, "users.info", { user: ada.id })).user.tz)
    .toBe("America/Sao_Paulo");

  await composer(page).fill("good morning");
  await button(page, "Schedule for later").click();
  await page.getByRole("menuitem", { name: /^Tomorrow at 9:00/ }).click();
  const scheduled = async () => (await server.api(ada, "chat.scheduledMessages.list")).scheduled_messages[0]?.post_at;
  await expect.poll(async () => new Date((await scheduled()) * 1000).getUTCHours()).toBe(12);

  await page.clock.setFixedTime(Number(ts) * 1000);
  await expect(page.locator(".divider.day").last()).toHaveText("Today");
  await page.clock.setFixedTime(Number(ts) * 1000 + 86_400_000);
  await expect(page.locator(".divider.day").last()).toHaveText("Yesterday");
});
