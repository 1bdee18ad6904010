// Other scripts, keyboards and date orders.

import type { Page } from "@playwright/test";
import { dialog, row, setRole } from "./administration";
import { act, anyComposer, button, composer, expect, message, say, team, test } from "./fixtures";

const box = (page: Page) => page.locator(".composer [contenteditable=true]");

async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate((text) => navigator.clipboard.writeText(text), text);
  await anyComposer(page).press("Control+v");
}

test("a pasted address ends where it was pasted, also after an edit", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const page = await visit(path, { as: ada, permissions: ["clipboard-read", "clipboard-write"] });
  await expect(composer(page)).toBeFocused();
  const newest = async () => (await server.texts(bob, channel)).at(-1);
  const cases = [
    ["https://a.example/docs", "を見てください"],
    ["https://a.example/wiki/AKB48のオールナイト", "です"],
    ["https://a.example/wiki/서울", ""],
    ["https://a.example/?q=1", "에서 확인"],
  ];
  for (const mode of ["rich", "plain"]) {
    for (const [address = "", words = ""] of cases) {
      await paste(page, address);
      await page.keyboard.insertText(words);
      await page.keyboard.press("Enter");
      await expect.poll(newest, mode).toBe(`<${address}>${words}`);
    }
    for (const [address, words] of Object.entries({ "https://b.example/a": "/2와", "https://b.example/b": "를" })) {
      await paste(page, address);
      await page.keyboard.insertText(words);
    }
    await page.keyboard.press("Enter");
    await expect.poll(newest, mode).toBe("<https://b.example/a/2>와<https://b.example/b>를");
    if (mode === "rich") await button(page, "Write in markup").click();
  }

  const other = await visit(path, { as: ada });
  await server.post(ada, channel, "<https://a.example/new>を確認");
  await act(other, "を確認", "More actions", "Edit message");
  await other.keyboard.type("!\n");
  await expect.poll(newest).toBe("<https://a.example/new>を確認!");
});

test("inline code keeps its order in Arabic", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  await server.post(ada, channel, "شغّل `./run.sh` الآن");
  const page = await visit(path, { as: ada });
  const lefts = await message(page, "run.sh")
    .locator("code")
    .evaluate(({ firstChild }) =>
      [0, 1, 2, 7].map((offset) => {
        const range = new Range();
        range.setStart(firstChild as Node, offset);
        range.setEnd(firstChild as Node, offset + 1);
        return range.getBoundingClientRect().left;
      }),
    );
  expect(lefts).toEqual(lefts.toSorted((a, b) => a - b));
});

test("shortcuts work on a Russian layout, and wide or narrow letters find names", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const launch = await server.channel("launch-plan", ada);
  await server.channel("デザイン", ada);
  const page = await visit(path, { as: ada });
  await expect(composer(page)).toBeFocused();
  const devtools = await page.context().newCDPSession(page);
  const control = (key: string, code: string) =>
    devtools.send("Input.dispatchKeyEvent", { type: "rawKeyDown", modifiers: 2, key, code });

  for (const [typed, name] of Object.entries({ ｌａｕｎｃｈ: "launch-plan", "＃ﾃﾞｻﾞｲﾝ": "デザイン" })) {
    await control("л", "KeyK");
    await expect(dialog(page)).toBeVisible();
    await page.keyboard.insertText(typed);
    await expect(page.getByRole("option").first()).toContainText(name);
    await page.keyboard.press("Escape");
  }

  for (const [typed, name] of Object.entries({ "これは＃デザ": "デザイン", "：ｔａｄａ": ":tada:" })) {
    await composer(page).fill(typed);
    await expect(page.getByRole("option").first()).toContainText(name);
  }
  await say(page, "＃launch-plan を見て");
  await expect(message(page, "を見て").locator("a.mention")).toHaveAttribute("href", `/client/${launch}`);

  await control("а", "KeyF");
  await expect(page).toHaveURL(/search/);
});

test("the slash of a German keyboard opens the shortcuts, and formats nothing", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada });
  await expect(composer(page).locator("p")).toBeVisible();
  await composer(page).fill("Entwurf");

  const devtools = await page.context().newCDPSession(page);
  const controlAndShift = 10;
  const slash = { key: "/", code: "Digit7", windowsVirtualKeyCode: 55, modifiers: controlAndShift };
  await devtools.send("Input.dispatchKeyEvent", { type: "rawKeyDown", ...slash });
  await expect(dialog(page)).toBeVisible();
  await expect(page.locator(".composer .message-input > p")).toHaveText("Entwurf");
});

test("emoji, dates, reminders and errors follow a German browser", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await setRole(server, ada, "admin");
  const page = await visit(path, { as: ada, locale: "de-DE" });
  const requested: string[] = [];
  page.on("request", (request) => requested.push(new URL(request.url()).pathname));
  await box(page).fill("Hallo");
  expect(requested).not.toContain("/locale-de-emoji.json");
  for (const [typed, name] of Object.entries({ ":Rakete": ":rocket:", ":frankreich": ":fr:", ":tada": ":tada:" })) {
    await box(page).fill(typed);
    await expect(page.getByRole("option").first()).toContainText(name);
  }

  await expect.poll(async () => (await server.api(ada, "users.prefs.get")).prefs.browser_locale).toBe("de-DE");
  await server.api(ada, "reminders.add", { text: "Tee", time: 1, channel });
  await expect(page.locator("article .message-text")).toHaveText([
    "hat in diesem Kanal eine Erinnerung an „Tee“ eingerichtet.",
    "Erinnerung: Tee",
  ]);

  const searched = page.waitForRequest("**/search.messages");
  await page.goto("/client/search?q=on:01/03/2027");
  expect(new URLSearchParams((await searched).postData() ?? "").get("query")).toBe("on:2027-03-01");

  await page.goto("/client/search?q=on:heute");
  await expect(page.getByText("„on:heute“ ist nicht verständlich")).toBeVisible();

  await page.goto("/client/admin/people");
  await page.locator(".admin-table .search-field input").fill(`${bob.name} `);
  await row(page, new RegExp(`@${bob.name}(?!\\d)`))
    .getByRole("button")
    .click();
  await page.getByRole("menuitem", { name: "Umbenennen" }).click();
  await dialog(page).getByRole("textbox").first().fill("x".repeat(5000));
  await page.keyboard.press("Enter");
  await expect(dialog(page).getByRole("alert")).toContainText("Ein Text darf höchstens");
});

test("a browser that asks for Traditional Chinese does not get Simplified", async ({ visit }) => {
  const page = await visit("/signin");
  await page.addInitScript(() => Object.defineProperty(navigator, "languages", { value: ["zh-TW", "zh", "ja"] }));
  await page.reload();
  await expect(page.locator("html")).toHaveAttribute("lang", "ja");
});
