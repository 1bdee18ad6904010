// Invitations, addresses, forgotten passwords, second factors and several workspaces, with a real mail server.

import type { Page } from "@playwright/test";
import { startMailServer, totp } from "../testing/mail";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { button, composer, expect, list, picture, say, team, test } from "./fixtures";

const PHONE = { width: 390, height: 780 };
let mail: Awaited<ReturnType<typeof startMailServer>>;
let on: Server;

test.beforeEach(async () => {
  mail = await startMailServer();
  on = await Server.start(["serve", ...mail.settings]);
});
test.afterEach(async () => {
  mail.stop();
  await on.stop();
});

async function submit(page: Page, fields: Record<string, string>, action: string): Promise<void> {
  for (const [label, text] of Object.entries(fields)) await page.getByLabel(label, { exact: true }).fill(text);
  await button(page, action).click();
}

/** Sets up an authenticator, and returns the recovery codes. */
async function enrol(page: Page, name: string): Promise<string[]> {
  const key = await page.locator(".enrolment code").innerText();
  await inspect(page, `${name}-setup`);
  const fullWidth = totp(key).replace(/\d/g, (digit) => String.fromCharCode(0xff10 + Number(digit)));
  await submit(page, { "One-time code": fullWidth }, "Turn on");
  const items = page.getByRole("list", { name: "Recovery codes" }).getByRole("listitem");
  await expect(items).toHaveCount(10);
  await inspect(page, `${name}-codes`);
  const codes = await items.allInnerTexts();
  await button(page, "I have saved them").click();
  return codes;
}

test("a person joins by domain, must set up a second factor, and resets the password", async ({ visit }) => {
  test.slow();
  const owner = await visit(await on.admin("user", "link", "admin"), { on });
  await button(owner, "Sign in").click();
  await submit(owner, { "New password": "the owner's own" }, "Save password");
  await expect(composer(owner)).toBeVisible();
  await owner.goto("/client/admin/invitations");
  await button(owner, "Invite by email").click();
  await submit(owner, { "Email addresses": "Lind, Bob <bob@example.org>; nonsense" }, "Send invitations");
  await expect(owner.getByRole("alert")).toContainText("nonsense: This is not an email address");
  await expect(owner.getByLabel("Email addresses")).toHaveValue("nonsense");
  await owner.keyboard.press("Escape");
  await button(owner, "Create a link").click();
  await owner.getByLabel("Reusable").check();
  await submit(owner, { "Allowed domains (optional)": "@example.org" }, "Create link");
  const link = await owner.getByRole("textbox", { name: "Invitation link" }).inputValue();
  await button(owner, "Done").click();
  await expect(owner.getByText("Anyone at example.org")).toBeVisible();
  await inspect(owner, "invitations");

  const ann = await visit(link, { on, viewport: PHONE });
  await submit(ann, { "Email address": "ann@example.org" }, "Email me a link");
  await ann.goto(await mail.link("ann@example.org", "invitation"));
  await submit(ann, { "User name": "ann", Password: "soon forgotten" }, "Join");
  await say(ann, "Hello");

  await owner.goto("/client/admin/security");
  await button(owner, "Your own setup").click();
  await button(owner, "Set up two-factor sign-in").click();
  await enrol(owner, "settings");
  await expect(owner.getByText("You have 10 recovery codes left")).toBeVisible();
  await button(owner, "Email").click();
  await submit(owner, { "Email address": "owner@example.org" }, "Send verification link");
  await expect(owner.getByText("We sent a link to owner@example.org")).toBeVisible();
  await inspect(owner, "email");
  await owner.keyboard.press("Escape");
  await button(owner, "Require it of everyone").click();
  await button(owner, "Require").click();
  await expect(button(owner, "Stop requiring it")).toBeVisible();
  await inspect(owner, "security");
  await owner.goto(await mail.link("owner@example.org", "Verify"));
  await button(owner, "Verify").click();
  await expect(owner.getByRole("heading")).toHaveText("Your address is verified");

  const [recoveryCode = ""] = await enrol(ann, "phone");
  await expect(ann.getByRole("navigation", { name: "Tabs" })).toBeVisible();
  const laptop = await visit("/", { on });
  await button(laptop, "No password, or forgotten it?").click();
  await submit(laptop, { "User name or email": "ann@example.org" }, "Email me a link");
  await laptop.goto(await mail.link("ann@example.org", "Reset"));
  await button(laptop, "Sign in").click();
  await expect(laptop.getByLabel("One-time code")).toBeFocused();
  await submit(laptop, { "One-time code": recoveryCode }, "Verify");
  await submit(laptop, { "New password": "well remembered" }, "Save password");
  await expect(composer(laptop)).toBeVisible();
  await expect(ann.getByLabel("Password")).toBeVisible();
});

test("two tabs show two workspaces at once", async ({ visit }) => {
  const { ada, path } = await team(on);
  const first = await visit(path, { as: ada, on });
  await composer(first).fill("a draft");
  await on.run("admin", "workspace", "create", "other");
  await on.run("admin", "user", "create", "--workspace", "other", "eve");
  const second = await first.context().newPage();
  await second.goto(await on.run("admin", "user", "link", "--workspace", "other", "eve"));
  await button(second, "Sign in").click();
  await button(second, "Not now").click();
  await expect(button(second, /^Switch workspace/)).toContainText("other");

  await first.reload();
  await expect(composer(first)).toHaveText("a draft");
  await first.locator(".composer input[type=file]").setInputFiles(await picture(first, "chart.png"));
  await say(first, "A picture");
  const width = () =>
    list(first)
      .locator("img[src*='/web/files/']")
      .evaluate((img: HTMLImageElement) => img.naturalWidth);
  await expect.poll(width).toBeGreaterThan(0);

  // The link in a notification names no workspace.
  await second.goto(path);
  await expect(list(second)).toContainText("A picture");
  await button(second, /^Switch workspace/).click();
  await inspect(second, "workspaces");
  await second.getByRole("link", { name: "other @eve" }).click();
  await button(second, /^Account.*eve/).click();
  await second.getByRole("menuitem", { name: "Sign out" }).click();
  await expect(button(second, /^Switch workspace/)).toContainText("demo");
  await say(first, "Still here");
  await expect(list(second)).toContainText("Still here");
});
