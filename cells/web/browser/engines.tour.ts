// A short visit in the other browser engines. They differ in scrolling, focus, editing and history.

import { BACKSPACE, Driver, ENTER, ESCAPE } from "../testing/webdriver";
import { test as base, expect, team } from "./fixtures";

const test = base.extend<{ driver: Driver }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
  driver: async ({}, use) => {
    const driver = new Driver();
    await use(driver);
    await driver.stop();
  },
});

const BOX = ".composer [contenteditable=true]";
const LAST = "main > .pane .row:last-child article";

async function expectAtEnd(driver: Driver, text: string | RegExp): Promise<void> {
  await expect.poll(() => driver.texts(`${LAST}.plain .message-text`)).toEqual([expect.stringMatching(text)]);
  const gap = (): number => {
    const list = document.querySelector(".message-list > section") as Element;
    return list.scrollHeight - list.clientHeight - list.scrollTop;
  };
  await expect.poll(() => driver.evaluate(gap)).toBeLessThanOrEqual(1);
}

/** Runs in the page. */
function recordErrors(): void {
  // An event without `error` is no exception: the browser has put off a ResizeObserver's call to the next frame.
  addEventListener("error", ({ error }) => error && sessionStorage.setItem("error", String(error)));
  addEventListener("unhandledrejection", ({ reason }) => sessionStorage.setItem("error", String(reason)));
}

async function visitThreadAndDialog(driver: Driver): Promise<void> {
  await driver.type(`hello${ENTER}`);
  await expectAtEnd(driver, "hello");
  await driver.hover(LAST);
  await driver.click("[aria-label='Reply in thread']");
  await driver.find(`.thread ${BOX}`);
  await driver.type(`reply${ENTER}`);
  await expect.poll(() => driver.texts(".thread .plain .message-text")).toEqual(["hello", "reply"]);
  await driver.click("[aria-label='Close thread']");
  await driver.type(`echo${ENTER}`);
  await expectAtEnd(driver, "echo");

  for (const close of [() => driver.type(ESCAPE), () => driver.evaluate(() => history.back())]) {
    await driver.click(".workspace-menu");
    await driver.find("dialog[open]");
    await close();
    await expect.poll(() => driver.texts("dialog, .thread")).toEqual([]);
  }
}

for (const engine of ["WebKit", "Firefox"] as const) {
  test(`a person signs in, reads, writes and goes offline in ${engine}`, async ({ server, driver, link }) => {
    const [{ ada, bob, channel, path }] = await Promise.all([team(server), driver.start(engine)]);
    for (let line = 1; line <= 40; line++) await server.post(line % 4 === 1 ? bob : ada, channel, `line ${line}`);
    const other = await server.channel(`other-${engine.toLowerCase()}`, ada);
    const open = async (to: string): Promise<void> => {
      await driver.command("url", { url: link.url + to });
      await driver.evaluate(recordErrors);
    };
    await open(new URL(await server.admin("user", "link", ada.name)).pathname);
    await driver.click("button.primary");
    await expect.poll(() => driver.texts("button")).toContain("Not now");

    // The second load starts from the offline copy.
    for (const [last, next] of [
      ["line 40", "news"],
      ["news", "more news"],
    ] as const) {
      await open(path);
      await driver.find(BOX);
      await expectAtEnd(driver, last);
      await server.post(bob, channel, next);
      await expectAtEnd(driver, next);
    }

    // Each conversation gets a new message box, and suggestions change its frame.
    for (const id of [other, channel]) await driver.click(`#sidebar-${id}`);
    await expectAtEnd(driver, "more news");
    await driver.type("@");
    await driver.find("[role=listbox]");
    await driver.type(BACKSPACE);
    await server.post(bob, channel, "latest");
    await expectAtEnd(driver, "latest");

    await visitThreadAndDialog(driver);

    // The plain box measures its own height with each key.
    await driver.click("[aria-label='Write in markup']");
    await driver.click(".composer textarea");
    await driver.evaluate(() => document.execCommand("insertText", false, "one\ntwo\n"));
    await driver.type("three");
    await server.post(bob, channel, "meanwhile");
    await expectAtEnd(driver, "meanwhile");

    link.cut();
    await driver.type(ENTER);
    await driver.find("article.pending");
    await driver.command("url", { url: "about:blank" });
    link.restore();
    await open(path);
    await expectAtEnd(driver, /one\s*two\s*three/);
    expect((await server.texts(bob, channel)).slice(-4)).toEqual(["hello", "echo", "meanwhile", "one\ntwo\nthree"]);
    expect(await driver.evaluate(() => sessionStorage.getItem("error"))).toBeNull();
  });
}
