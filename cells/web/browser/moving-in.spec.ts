// What follows an import: first sign-in links, and Slack's links between the messages.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Server } from "../testing/server";
import { inspectWithPhone } from "./accessibility";
import { openPage, row } from "./administration";
import { button, expect, list, test } from "./fixtures";

const SLACK = "https://acme.slack.com/archives";
const members = ["U0INES", "U0OMAR"];
const said = (second: number, text: string, more = {}) => ({
  ts: `170000000${second}.000100`,
  user: "U0OMAR",
  text,
  ...more,
});
const ARCHIVE = {
  "users.json": [
    { id: "U0INES", name: "ines", real_name: "Inês Silva", profile: { email: "ines@example.org" } },
    { id: "U0OMAR", name: "omar", real_name: '=Omar "O"' },
    { id: "U0GONE", name: "gone", deleted: true },
  ],
  "channels.json": [{ id: "C0PLANS", name: "plans", members }],
  "dms.json": [{ id: "D0PAIR", members }],
  "D0PAIR/2023-11-14.json": [said(0, "between us")],
  "plans/2023-11-14.json": [
    said(1, "a question"),
    said(2, "the answer", { thread_ts: "1700000001.000100" }),
    said(3, `See <${SLACK}/C0PLANS/p1700000002000100?cid=C0PLANS|this> and <${SLACK}/C0NONE/p1700000002000100|that>`),
    said(4, "Shared", { attachments: [{ text: "a quote", from_url: `${SLACK}/D0PAIR/p1700000000000100` }] }),
  ],
};

let on: Server;
test.beforeAll(async () => {
  on = await Server.start();
  for (const [name, content] of Object.entries(ARCHIVE)) {
    const path = join(on.directory, "archive", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, JSON.stringify(content));
  }
  await on.admin("import", join(on.directory, "archive"));
});
test.afterAll(() => on.stop());

test("an owner hands out first links, and the old links lead to the imported messages", async ({ visit }) => {
  const owner = await visit("/client/admin/transfer", { as: { id: "", name: "admin", token: "" }, on });
  await button(owner, "Show who needs one").click();
  await expect(button(owner, "Create link")).toHaveCount(2);
  await inspectWithPhone(owner, "first-links");
  await button(row(owner, "ines"), "Create link").click();
  await inspectWithPhone(owner, "first-link");
  await button(owner.getByRole("dialog"), "Create link").click();
  const ines = await visit(await owner.getByRole("textbox", { name: "Link" }).inputValue(), { on });
  await Promise.all([ines.waitForResponse("**/link/confirm"), ines.locator("[type=submit]").click()]);
  await button(owner, "Done").click();

  await button(owner, "Links for everyone").click();
  const [file] = await Promise.all([owner.waitForEvent("download"), button(owner, "Create and download").click()]);
  expect(readFileSync(await file.path(), "utf8")).toMatch(/"link"\r\n"'=Omar ""O""","omar","","http\S+"\r\n$/);
  await expect(owner.getByRole("dialog", { name: "The file has 1 of 2 links" })).toContainText("already been used");
  await button(owner, "Done").click();
  await button(owner, "Refresh the list").click();
  await expect(button(owner, "Create link")).toHaveCount(1);
  await openPage(owner, "Audit log");
  await expect(row(owner, "created a first sign-in link")).toHaveCount(2);
  await expect(row(owner, "signed in with a first sign-in link")).toContainText("Inês");

  await ines.goto("/client/C0PLANS");
  const link = (name: string) => list(ines).getByRole("link", { name, exact: true });
  await expect(link("this")).toHaveAttribute("href", /^\/archives/);
  await expect(link("that")).toHaveAttribute("href", /slack\.com/);
  await inspectWithPhone(ines, "imported-links");
  await link("this").click();
  await expect(ines.locator(".thread article.target")).toContainText("the answer");
  await expect(link("View message")).toHaveAttribute("href", /^\/archives/);
  await link("View message").click();
  await expect(ines.locator("article.target")).toContainText("between us");
});
