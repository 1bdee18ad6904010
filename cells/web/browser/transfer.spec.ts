// Exports, imports and quotas, from one server's browser to another's.

import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { openPage, row } from "./administration";
import { button, composer, expect, message, team, test } from "./fixtures";

const OWNER = { id: "", name: "admin", token: "" };
const SOON = { timeout: 30_000 };

async function inspectWidths(page: Page, name: string): Promise<void> {
  await page.setViewportSize({ width: 390, height: 800 });
  await inspect(page, `${name}-phone`);
  await page.setViewportSize({ width: 1280, height: 800 });
  await inspect(page, name);
}

async function download(page: Page): Promise<string> {
  const [file] = await Promise.all([
    page.waitForEvent("download", SOON),
    page.getByRole("link", { name: "Download", exact: true }).click(SOON),
  ]);
  return file.path();
}

const fileOf = (name: string, text: string) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

let source: Server;
let target: Server;
test.beforeAll(async () => {
  [source, target] = await Promise.all([Server.start(), Server.start()]);
});
test.afterAll(() => Promise.all([source.stop(), target.stop()]));

test("an administrator moves a workspace with its files to another server", async ({ visit }) => {
  const { ada, channel, path } = await team(source);
  await source.api(ada, "files.upload", {
    channels: channel,
    filename: "plan.txt",
    content: "step one",
    initial_comment: "The plan",
  });
  const from = await visit("/client/admin/transfer", { as: OWNER, on: source });
  await button(from, "New export").click();
  await button(from, "Start export").click();
  const archive = await download(from);

  const to = await visit("/client/admin/transfer", { as: OWNER, on: target });
  await to.locator("input[type=file]").setInputFiles(fileOf("notes.zip", "not an archive"));
  await expect(to.getByRole("alert")).toContainText("not a ZIP archive", SOON);
  await to.locator("input[type=file]").setInputFiles(archive);
  await expect(to.getByText("Would add 1 attached file")).toBeVisible(SOON);
  await inspectWidths(to, "transfer");
  await button(to, "Import").click();
  await button(to, "Start import").click();
  await expect(to.getByText("Added 1 attached file")).toBeVisible(SOON);
  const reader = await visit(path, { as: ada, on: target });
  await expect(message(reader, "The plan")).toContainText("plan.txt");

  for (const page of [from, to]) await openPage(page, "Audit log");
  await expect(row(from, "finished an export")).toHaveCount(1);
  await expect(row(to, "finished an import or its preview")).toHaveCount(2);
  await expect(row(to, "tried to finish an import")).toHaveCount(1);
});

test("a person meets their quota, and exports their own data", async ({ visit }) => {
  const { ada, channel, path } = await team(source);
  await source.api(ada, "files.upload", { channels: channel, filename: "diary.txt", content: "dear diary".repeat(95) });
  await source.admin("workspace", "quota", "5kB");
  const owner = await visit("/client/admin/storage", { as: OWNER, on: source });
  await button(owner, "Set default quota").click();
  await owner.getByRole("textbox", { name: "Quota" }).fill("1 kB");
  await button(owner, "Save").click();
  await expect(owner.getByRole("row", { name: ada.name })).toContainText(/950 B in 1 file.*Up to 1 kB.*Nearly full/);
  await inspectWidths(owner, "storage");

  const page = await visit(path, { as: ada, on: source });
  await expect(composer(page)).toBeVisible();
  await page.locator("input[type=file]").setInputFiles(fileOf("more.txt", "x".repeat(51)));
  await expect(page.getByText("your files already use 950 B of 1 kB")).toBeVisible();
  await button(page, /^Account/).click();
  await page.getByRole("menuitem", { name: "Profile and settings" }).click();
  await button(page, "Data").click();
  await button(page, "Export my data").click();
  expect(readFileSync(await download(page)).includes("dear diary")).toBe(true);
  await inspectWidths(page, "personal-export");
});
