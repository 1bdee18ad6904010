// Selections, files, scripts, images and the administration in the other browser engines.
//
// WebDriver cannot change a time zone or a keyboard layout, drop a folder, or imitate a phone. Chromium's tests do that.

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import type { Link } from "../testing/link";
import type { Person, Server } from "../testing/server";
import { CONTROL, type Driver, ENTER, ESCAPE } from "../testing/webdriver";
import { setRole } from "./administration";
import { BOX, ENGINES, open, signIn, test } from "./engines";
import { expect, team } from "./fixtures";

const LIST = ".message-list > section";

interface Scene {
  driver: Driver;
  server: Server;
  link: Link;
  ada: Person;
  bob: Person;
  channel: string;
  url: string;
}

const newest = async ({ server, bob, channel }: Scene) => (await server.texts(bob, channel)).at(-1);
const rowOf = (ts: string): string => `main > .pane article[data-us="${ts.replace(".", "")}"]`;
const topOf = (driver: Driver, selector: string): Promise<number | null> =>
  driver.evaluate((one) => document.querySelector(one)?.getBoundingClientRect().top ?? null, selector);

async function copyAndReload(scene: Scene): Promise<void> {
  const { driver, server, ada, bob, channel } = scene;
  const rows: string[] = [];
  for (let line = 1; line <= 55; line++)
    rows.push(rowOf(await server.post(line % 2 ? bob : ada, channel, `line ${line}`)));
  await server.api(ada, "conversations.mark", { channel, ts: await server.post(ada, channel, "end") });
  await open(driver, scene.url);
  await driver.find(BOX);

  const [first = "", last = ""] = [rows[9], rows[54]].map((row) => `${row} .prose`);
  await driver.click(rows[54] ?? "");
  await driver.evaluate((one) => getSelection()?.collapse(document.querySelector(one), 1), last);
  await expect(async () => {
    await driver.evaluate((list) => document.querySelector(list)?.scrollBy(0, -200), LIST);
    expect(await topOf(driver, first)).toBeGreaterThan(100);
  }).toPass({ intervals: [100] });
  await driver.evaluate((one) => getSelection()?.extend(document.querySelector(one) as Node, 0), first);
  await driver.find(rows[30] ?? "");
  await driver.holding(CONTROL, () => driver.type("c"));
  await driver.click(BOX);
  await driver.holding(CONTROL, () => driver.type("v"));
  const pasted = async () => (await driver.texts(`${BOX} p`)).filter((line) => !/^(Ada|Bob) \(.+\)$/.test(line));
  await expect.poll(pasted).toEqual(rows.slice(9).map((_, index) => `line ${index + 10}`));

  const before = (await topOf(driver, first)) ?? 0;
  await driver.command("refresh", {});
  await expect.poll(async () => Math.abs(((await topOf(driver, first)) ?? Infinity) - before)).toBeLessThanOrEqual(2);
  await driver.click(BOX);
  await driver.type(ENTER);
  await expect.poll(() => newest(scene)).toMatch(/^line 10\n.*line 55$/s);
}

async function writeInOtherScripts(scene: Scene): Promise<void> {
  const { driver, server, bob, channel } = scene;
  await driver.type("https://a.example/docs");
  for (const key of "axv") await driver.holding(CONTROL, () => driver.type(key));
  await driver.evaluate(() => document.execCommand("insertText", false, "を見て"));
  await driver.type(ENTER);
  await expect.poll(() => newest(scene)).toBe("<https://a.example/docs>を見て");

  const timestamp = await server.post(bob, channel, "شغّل `./run.sh` الآن");
  for (const name of ["one", "two", "three", "four"])
    await server.api(bob, "reactions.add", { channel, timestamp, name });
  await expect.poll(async () => (await driver.texts(".reactions .emoji")).map((one) => one[0])).toEqual([..."1234"]);
  const isInOrder = (): boolean => {
    const range = new Range();
    const code = document.querySelector("article code") as Element;
    range.setStart(code.firstChild as Node, 0);
    range.setEnd(code.firstChild as Node, 1);
    return range.getBoundingClientRect().left - code.getBoundingClientRect().left < 10;
  };
  expect(await driver.evaluate(isInOrder)).toBe(true);

  await driver.holding(CONTROL, () => driver.type("k"));
  await driver.find("dialog[open] input");
  await driver.evaluate(() => document.execCommand("insertText", false, "ｒｏｏｍ"));
  await expect.poll(async () => (await driver.texts("[role=option]"))[0]).toMatch(/^room-/);
  await driver.type(ESCAPE);
}

async function loseTheNetwork(scene: Scene, folder: string): Promise<void> {
  const { driver, link } = scene;
  await driver.click(BOX);
  link.holdResponses();
  await driver.type(`/unknown ${ENTER}typed meanwhile`);
  link.releaseResponses();
  await driver.find(".returned-text");
  link.loseResponses();
  await driver.type(ENTER);
  await expect.poll(() => newest(scene)).toBe("typed meanwhile");
  link.cut();
  await driver.click(".waiting-actions button:last-child");

  const drawing = await driver.evaluate(() => document.createElement("canvas").toDataURL());
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/clear.png`, Buffer.from(drawing.split(",")[1] ?? "", "base64"));
  const [input] = Object.values(await driver.find(".composer input[type=file]"));
  await driver.evaluate(() => document.querySelector(".composer input[type=file]")?.removeAttribute("hidden"));
  await driver.command(`element/${input}/value`, { text: `${folder}/clear.png` });
  await driver.find(".uploads img");
  rmSync(folder, { recursive: true });
  await driver.click(".composer .send");
  link.restore();
  await driver.evaluate(() => dispatchEvent(new Event("online")));
  await driver.find(".picture");
  await expect.poll(() => scene.server.texts(scene.bob, scene.channel)).not.toContain("typed meanwhile");

  await driver.click(".picture");
  await driver.find(".stage img");
  const origin = await driver.find(".stage");
  const actions = [
    { type: "pointerMove", origin, x: -400, y: 0 },
    { type: "pointerDown", button: 0 },
    { type: "pointerUp", button: 0 },
  ];
  await driver.command("actions", { actions: [{ type: "pointer", id: "mouse", actions }] });
  await expect.poll(() => driver.texts("dialog")).toEqual([]);
}

async function administer({ driver, server, ada, bob }: Scene): Promise<void> {
  await driver.click("a[href='/client/admin']");
  await driver.click(".admin-table .search-field input");
  await driver.type(bob.name);
  await driver.click("thead input");
  await driver.click(".admin-selection .button + .button");
  await driver.click("dialog button[type=submit]");
  await expect.poll(async () => (await server.api(ada, "users.info", { user: bob.id })).user.deleted).toBe(true);
  await expect.poll(() => driver.texts("dialog")).toEqual([]);

  await driver.click("a[href='/client/admin/directory']");
  await driver.click(".admin form .input");
  await driver.type("ldap");
  await driver.evaluate(() => history.back());
  await driver.click("dialog .dialog-actions button");
  await expect.poll(() => driver.evaluate(() => location.pathname)).toBe("/client/admin/directory");
}

for (const engine of ENGINES) {
  test(`a person copies, cancels, attaches and administers in ${engine}`, async ({ server, driver, link }, info) => {
    const [{ ada, bob, channel, path }] = await Promise.all([team(server), driver.start(engine)]);
    const scene = { driver, server, link, ada, bob, channel, url: link.url + path };
    await setRole(server, ada, "owner");
    await signIn(driver, link.url, server, ada);

    await copyAndReload(scene);
    await writeInOtherScripts(scene);
    await loseTheNetwork(scene, info.outputPath("files"));
    await administer(scene);
    expect(await driver.evaluate(() => sessionStorage.getItem("error"))).toBeNull();
  });
}
