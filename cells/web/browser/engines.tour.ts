// A short visit in the other browser engines. They differ in scrolling, focus, editing and history.

import { BACKSPACE, type Driver, ENTER, ESCAPE } from "../testing/webdriver";
import { BOX, ENGINES, open, signIn, test } from "./engines";
import { expect, team } from "./fixtures";

const LAST = "main > .pane .row:last-child article";

async function expectAtEnd(driver: Driver, text: string | RegExp): Promise<void> {
  await expect.poll(() => driver.texts(`${LAST}.plain .message-text`)).toEqual([expect.stringMatching(text)]);
  const gap = (): number => {
    const list = document.querySelector(".message-list > section") as Element;
    return list.scrollHeight - list.clientHeight - list.scrollTop;
  };
  await expect.poll(() => driver.evaluate(gap)).toBeLessThanOrEqual(1);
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

for (const engine of ENGINES) {
  test(`a person signs in, reads, writes and goes offline in ${engine}`, async ({ server, driver, link }) => {
    const [{ ada, bob, channel, path }] = await Promise.all([team(server), driver.start(engine)]);
    for (let line = 1; line <= 40; line++) await server.post(line % 4 === 1 ? bob : ada, channel, `line ${line}`);
    const other = await server.channel(`other-${engine.toLowerCase()}`, ada);
    await signIn(driver, link.url, server, ada);

    // The second load starts from the offline copy.
    for (const [last, next] of [
      ["line 40", "news"],
      ["news", "more news"],
    ] as const) {
      await open(driver, link.url + path);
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
    await open(driver, link.url + path);
    await expectAtEnd(driver, /one\s*two\s*three/);
    expect((await server.texts(bob, channel)).slice(-4)).toEqual(["hello", "echo", "meanwhile", "one\ntwo\nthree"]);
    expect(await driver.evaluate(() => sessionStorage.getItem("error"))).toBeNull();
  });
}
