import type { Page } from "@playwright/test";
import { Link } from "../testing/link";
import { inspect } from "./accessibility";
import { button, expect, team, test } from "./fixtures";

const expectLanguage = (page: Page, tag: string) => expect(page.locator("html")).toHaveAttribute("lang", tag);

test("times follow the browser's locale, and texts the chosen language", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const thread_ts = await server.post(bob, channel, "Send {count}");
  for (const text of ["one", "two"]) await server.post(bob, channel, text, { thread_ts });
  const page = await visit(path, { as: ada, locale: "it-IT" });
  const parent = page.locator("article").filter({ hasText: "Send {count}" });
  await expect(parent.locator(".time").first()).toHaveText(/^\d\d?:\d\d$/);
  await expect(parent).toContainText("2 replies");

  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await page.getByRole("dialog").getByText("Preferences").click();
  await page.getByLabel("Language").selectOption({ label: "Deutsch (maschinell übersetzt)" });
  await expect(parent).toContainText("2 Antworten");
  await expect(page.locator(".message.system").last()).toContainText("dem Kanal beigetreten");
  await expect(page.getByRole("textbox", { name: `Nachricht an #${name}` })).toBeVisible();
  await expectLanguage(page, "de");
  await inspect(page, "german");

  await page.route("/locale-de.json", (route) => route.abort());
  await page.reload();
  await expect(parent).toContainText("2 replies");
});

test("the sign-in page follows the browser, and loads only the chosen catalogue", async ({ visit }) => {
  const traditional = await visit("/signin", { locale: "zh-TW" });
  await expect(button(traditional, "Sign in")).toBeVisible();

  const page = await visit("/signin", { locale: "de-AT" });
  await expect(button(page, "Anmelden")).toBeVisible();
  const requested: string[] = [];
  page.on("request", (request) => requested.push(...(request.url().match(/locale-.*/) ?? [])));
  await page.getByLabel("Sprache").selectOption("ja");
  await expectLanguage(page, "ja");
  await expect(page.getByLabel("言語")).toHaveValue("ja");
  expect(requested).toEqual(["locale-ja.json"]);
  await inspect(page, "japanese-sign-in");
});

test("the choice follows to a second device, and browsers do not overwrite each other", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const stored = async () => (await server.api(ada, "users.prefs.get")).prefs;
  const laptop = await visit(path, { as: ada, locale: "pt-PT" });
  await expectLanguage(laptop, "pt-BR");
  await expect.poll(stored).toMatchObject({ browser_locale: "pt-BR" });
  await visit(path, { as: ada, locale: "it-IT" });
  await expect.poll(stored).toMatchObject({ browser_locale: "en-US" });
  const phone = await visit(path, { as: ada, locale: "es-MX" });
  await expect.poll(stored).toMatchObject({ browser_locale: "es-ES" });

  // A device's own choice becomes that of a user who has made none.
  await laptop.evaluate(() => localStorage.setItem("waggle:language", "fr"));
  await laptop.reload();
  await expect.poll(stored).toMatchObject({ locale: "fr-FR", browser_locale: "es-ES" });
  // It is used up, so it cannot become the next person's.
  await expect.poll(() => laptop.evaluate(() => localStorage.getItem("waggle:language"))).toBeNull();
  await expectLanguage(await visit(path, { as: ada, locale: "en-US" }), "fr");
  // An open page is not reloaded while it may be in use.
  await expect.poll(() => phone.evaluate(() => Object.values(localStorage))).toContain("fr-FR");
  await expectLanguage(phone, "es");
  await phone.reload();
  await expectLanguage(phone, "fr");
});

test("the installed app caches only its own catalogue, and starts offline with it", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const link = await Link.to(server.url);
  try {
    const page = await visit(path, { as: ada, locale: "zh", through: link.url, serviceWorkers: "allow" });
    const cached = () =>
      page.evaluate(async () => {
        const lists = await Promise.all((await caches.keys()).map(async (name) => (await caches.open(name)).keys()));
        return lists.flat().flatMap(({ url }) => url.match(/locale-.*/) ?? []);
      });
    await expect.poll(cached, { timeout: 60_000 }).toEqual(["locale-zh-CN.json"]);
    link.cut();
    await page.reload();
    await expectLanguage(page, "zh-CN");
  } finally {
    link.close();
  }
});
