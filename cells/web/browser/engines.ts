// What the tours of the other browser engines share.

import type { Person, Server } from "../testing/server";
import { Driver } from "../testing/webdriver";
import { test as base, expect } from "./fixtures";

export const ENGINES = ["WebKit", "Firefox"] as const;
export const BOX = ".composer [contenteditable=true]";

export const test = base.extend<{ driver: Driver }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads a fixture's dependencies from this pattern.
  driver: async ({}, use) => {
    const driver = new Driver();
    await use(driver);
    await driver.stop();
  },
});

/** Runs in the page. */
function recordErrors(): void {
  // An event without `error` is no exception: the browser has put off a ResizeObserver's call to the next frame.
  addEventListener("error", ({ error }) => error && sessionStorage.setItem("error", String(error)));
  addEventListener("unhandledrejection", ({ reason }) => sessionStorage.setItem("error", String(reason)));
}

/** Loads a page, which records its uncaught errors under `error` in session storage. */
export async function open(driver: Driver, url: string): Promise<void> {
  await driver.command("url", { url });
  await driver.evaluate(recordErrors);
}

export async function signIn(driver: Driver, origin: string, server: Server, person: Person): Promise<void> {
  await open(driver, origin + new URL(await server.admin("user", "link", person.name)).pathname);
  await driver.click("button.primary");
  await expect.poll(() => driver.texts("button")).toContain("Not now");
}
