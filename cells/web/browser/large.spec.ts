// A workspace that is too large for the first load to list its people.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Server } from "../testing/server";
import { composer, expect, message, say, team, test } from "./fixtures";

const id = (number: number) => `U0PERSON${String(number).padStart(3, "0")}`;

test("people and channels are found and shown without listing the workspace", async ({ visit }) => {
  const server = await Server.start();
  try {
    const archive = join(server.directory, "archive");
    const people = Array.from({ length: 60 }, (_, n) => ({ id: id(n), name: `p${n}`, real_name: `Given Family${n}` }));
    mkdirSync(archive);
    writeFileSync(join(archive, "users.json"), JSON.stringify(people));
    writeFileSync(join(archive, "channels.json"), "[]");
    await server.admin("import", archive);
    const { ada, bob, channel, path } = await team(server);
    const [harbour] = [await server.channel("harbour", bob), await server.channel("lighthouse", bob)];
    await server.post(bob, channel, `earlier <@${id(10)}>`);
    const page = await visit(path, { as: ada, on: server });
    await expect(message(page, "earlier")).toContainText("@Given Family10");
    await say(page, "connected");
    await expect(message(page, "connected")).toHaveClass(/plain/);

    const listings: string[] = [];
    page.on(
      "request",
      (sent) => /\/api\/(users\.(list|info)|conversations\.list)/.test(sent.url()) && listings.push(sent.url()),
    );
    await server.post(bob, channel, `live <@${id(20)}>`);
    await expect(message(page, "live")).toContainText("@Given Family20");
    await say(page, "pasted @p30, see #harbour.");
    await expect.poll(() => server.texts(bob, channel)).toContain(`pasted <@${id(30)}>, see <#${harbour}|harbour>.`);
    await say(page, "@Given Family31 and 请＠p32确认。");
    await expect.poll(() => server.texts(bob, channel)).toContain(`<@${id(31)}> and 请<@${id(32)}>确认。`);
    await server.api(bob, "conversations.invite", { channel, users: id(58) });
    await composer(page).pressSequentially("@given f");
    await expect(page.getByRole("option", { selected: true })).toContainText("@p58");
    await composer(page).fill("");
    await composer(page).pressSequentially("@family47");
    await expect(page.getByRole("option", { selected: true })).toContainText("@p47");
    await composer(page).fill("");

    await page.keyboard.press("Control+k");
    const field = page.getByRole("dialog").locator("input");
    await field.fill("family5");
    await expect(page.getByRole("option").filter({ hasText: "@p53" })).toBeVisible();
    await field.fill("lighth");
    await expect(page.getByRole("option", { selected: true })).toContainText("lighthouse");
    await page.keyboard.press("Enter");
    await expect(page.getByText("You are not a member of this channel.")).toBeVisible();
    expect(listings).toEqual([]);
  } finally {
    await server.stop();
  }
});
