// Checks the main views with axe-core in both themes and at both widths.
// With WAGGLE_SCREENSHOTS set to a directory, it also saves a picture of each.

import { Client } from "@waggle/client";
import { WebSocket } from "ws";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { act, button, composer, expect, message, picture, say, sidebarLink, test } from "./fixtures";
import { createSample } from "./sample";

const DEVICES = {
  wide: { viewport: { width: 1280, height: 760 } },
  narrow: { viewport: { width: 390, height: 780 }, hasTouch: true, isMobile: true },
};

for (const [width, device] of Object.entries(DEVICES)) {
  test(`the main views are accessible on a ${width} screen`, async ({ visit }) => {
    const server = await Server.start();
    const { ada, bob, channel, thread } = await createSample(server);
    const colleague = new Client({ url: `${server.url.replace("http", "ws")}/connect`, token: bob.token, WebSocket });
    try {
      const page = await visit(`/client/${channel}/thread/${thread}`, { as: ada, on: server, ...device });
      const open = async (name: string) => {
        if (width === "narrow") await button(page, "Show conversations").or(sidebarLink(page, "Home")).last().click();
        await sidebarLink(page, name).click();
      };
      await expect(page.getByText("this release 👍")).toBeVisible();
      await inspect(page, `thread-${width}`);
      await button(page, "Close thread").click();
      await message(page, "release notes").getByText("Could you").click();
      await inspect(page, `channel-${width}`);
      await act(page, "release notes", "Add reaction");
      await inspect(page, `emoji-${width}`);
      await page.keyboard.press("Escape");
      await open("design");
      const log = {
        name: "start-up.txt",
        mimeType: "text/plain",
        buffer: Buffer.from("load settings\nopen database\nready"),
      };
      await page.locator("input[type=file]").setInputFiles([await picture(page, "chart.png"), log]);
      await say(page, "Start-up time, before and after");
      if (width === "narrow") await button(page, "Send").click();
      await expect(page.getByText("open database")).toBeVisible();
      await inspect(page, `content-${width}`);
      await composer(page).fill("Thanks @");
      await inspect(page, `completion-${width}`);
      await open("Browse channels");
      await inspect(page, `browse-${width}`);
      await page.keyboard.press("Control+k");
      await page.keyboard.type("release");
      await inspect(page, `switcher-${width}`);
      await page.keyboard.press("Enter");
      await expect(page.getByRole("status").filter({ hasText: /\d+ message/ })).toBeVisible();
      await inspect(page, `search-${width}`);
      await open("general");
      await inspect(page, `empty-${width}`);
      if (width === "narrow") {
        await button(page, "Show conversations").click();
        await inspect(page, "sidebar-narrow");
      }
      await button(page, /^Account/).click();
      await page.getByRole("menuitem", { name: "Profile and settings" }).click();
      await inspect(page, `settings-${width}`);
      await page.goto("/signin");
      await expect(page.getByLabel("Password")).toBeVisible();
      await inspect(page, `sign-in-${width}`);
    } finally {
      colleague.close();
      await server.stop();
    }
  });
}
