// A server for the test run, and browsers that are signed in to it.

import { readFileSync } from "node:fs";
import {
  type BrowserContext,
  type BrowserContextOptions,
  test as base,
  expect,
  type Locator,
  type Page,
} from "@playwright/test";
import { Link } from "../testing/link";
import { type Person, Server } from "../testing/server";

export { expect };

interface Visit extends BrowserContextOptions {
  /** The person to sign in. */
  as?: Person;
  on?: Server;
  /** The origin to use instead of the server's own. */
  through?: string;
}

interface Fixtures {
  visit(path: string, visit?: Visit): Promise<Page>;
  /** A network to the server that the test can cut. */
  link: Link;
}

/** Fails if the server ignores `WAGGLE_WEB_DIR`. The tests would then run against another client than the wanted one. */
async function checkBundle(server: Server): Promise<void> {
  const folder = process.env.WAGGLE_WEB_DIR;
  if (!folder) return;
  const served = await (await fetch(`${server.url}/app.js`)).text();
  if (served !== readFileSync(`${folder}/app.js`, "utf8"))
    throw new Error(`the server does not serve ${folder}; set WAGGLE to a debug build, which reads WAGGLE_WEB_DIR`);
}

export const test = base.extend<Fixtures, { server: Server }>({
  server: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
    async ({}, use) => {
      const server = await Server.start();
      try {
        await checkBundle(server);
        await use(server);
      } finally {
        await server.stop();
      }
    },
    { scope: "worker" },
  ],
  link: async ({ server }, use) => {
    const link = await Link.to(server.url);
    await use(link);
    link.close();
  },
  // Every test fails on an uncaught error, a script's dialog, a policy violation or a request to another host.
  visit: async ({ browser, server }, use) => {
    const contexts: BrowserContext[] = [];
    const problems: string[] = [];
    await use(async (path, { as, on = server, through = on.url, ...options } = {}) => {
      const context = await browser.newContext({ ...options, baseURL: through });
      contexts.push(context);
      if (as) {
        const code = (await on.admin("user", "link", as.name)).split("/").at(-1);
        const response = await context.request.post("/web/link/confirm", {
          data: { code },
          headers: { origin: through },
        });
        expect(response.status()).toBe(200);
      }
      const page = await context.newPage();
      context.on("weberror", (thrown) => problems.push(String(thrown.error().stack)));
      page.on("dialog", (dialog) => problems.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
      page.on("console", (line) => /Content.Security.Policy/.test(line.text()) && problems.push(line.text()));
      page.on(
        "request",
        (sent) => new URL(sent.url().replace(/^blob:/, "")).hostname === "127.0.0.1" || problems.push(sent.url()),
      );
      await page.goto(path);
      return page;
    });
    for (const context of contexts) await context.close();
    expect(problems).toEqual([]);
  },
});

let teamCount = 0;

/** Creates two people who share a new channel. */
export async function team(server: Server) {
  const number = ++teamCount;
  const [ada, bob] = await Promise.all([server.person(`ada${number}`, "Ada"), server.person(`bob${number}`, "Bob")]);
  const name = `room-${number}`;
  const channel = await server.channel(name, ada, bob);
  return { ada, bob, name, channel, path: `/client/${channel}` };
}

/** The message box, which is a text area until the editor replaces it. */
export const anyComposer = (page: Page) => page.getByRole("textbox", { name: /^Message / });
/** The message box once the editor has loaded. Input before that would race with the replacement. */
export const composer = (page: Page) => anyComposer(page).and(page.locator("[contenteditable]"));
export const button = (scope: Pick<Page, "getByRole">, name: string | RegExp) =>
  scope.getByRole("button", { name, exact: true });
export const list = (page: Page) => page.getByRole("region", { name: "Messages", exact: true });
export const message = (page: Page, text: string | RegExp) => list(page).locator("article").filter({ hasText: text });
export const sidebarLink = (page: Page, name: string) => page.getByRole("navigation").getByRole("link", { name });

export async function say(page: Page, text: string): Promise<void> {
  await composer(page).fill(text);
  await composer(page).press("Enter");
}

/** Uses an action of a message, once that message is no longer pending. */
export async function act(page: Page, text: string, action: string, menuItem?: string): Promise<void> {
  await expect(message(page, text)).toHaveClass(/plain/);
  await message(page, text).hover();
  await button(message(page, text), action).click();
  if (menuItem) await page.getByRole("menuitem", { name: menuItem }).click();
}

/** Presses the letter of a message's action. Letters act only after an arrow key has moved the focus. */
export async function shortcut(article: Locator, letter: string): Promise<void> {
  await article.press("ArrowLeft");
  await article.press(letter);
}

/** Returns a PNG file with a bar chart. */
export async function picture(page: Page, name: string) {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 800, height: 300 });
    const pen = canvas.getContext("2d") as CanvasRenderingContext2D;
    pen.fillStyle = "#faf8f2";
    pen.fillRect(0, 0, 800, 300);
    for (const [index, height] of [210, 228, 196, 220, 205, 96, 78, 70, 74, 62].entries()) {
      pen.fillStyle = index < 5 ? "#c9c6bd" : "#f7bd3b";
      pen.fillRect(44 + index * 73, 270 - height, 54, height);
    }
    return canvas.toDataURL();
  });
  return { name, mimeType: "image/png", buffer: Buffer.from(url.split(",")[1] ?? "", "base64") };
}
