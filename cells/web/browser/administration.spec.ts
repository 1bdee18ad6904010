// Each administration page's actions, and their effect on another person's open client.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Server } from "../testing/server";
import { choose, dialog, finish, openPage, pickPerson, review, row, setRole, submit } from "./administration";
import { act, button, composer, expect, message, picture, say, sidebarLink, team, test } from "./fixtures";

// These tests change the workspace's settings, so they have a server of their own.
let on: Server;
test.beforeAll(async () => {
  on = await Server.start();
});
test.afterAll(() => on.stop());

/** Returns a team in which Ada has this role. */
async function ledBy(role: string) {
  const people = await team(on);
  await setRole(on, people.ada, role);
  return people;
}

test("people: role, name, sign-in, deactivation, erasure and transfer", async ({ visit }) => {
  const { ada, bob, channel, path } = await ledBy("owner");
  const heir = await on.person("heir", "<b>Grace</b> Hopper");
  await on.post(bob, channel, "soon forgotten");
  const [a, b] = await Promise.all([visit(path, { as: ada, on }), visit("/client/admin/people", { as: bob, on })]);
  await expect(b.getByText("Only for administrators")).toBeVisible();
  await expect(composer(a)).toHaveAttribute("contenteditable");
  const loaded = await a.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
  const names = loaded.flatMap((url) => url.match(/[^/]+\.(?:js|css)$/)?.[0].replace(/-\w+/, "") ?? []);
  expect(names.sort()).toEqual(["RichInput.js", "app.css", "app.js", "chunk.js"]);
  await openPage(a, "Administration");

  await button(a, "Actions for Ada").focus();
  for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await a.keyboard.press(key);
  await a.getByRole("menuitem", { name: "Change role" }).press("Enter");
  await expect(a.getByRole("radio", { name: /^Member/ })).toBeFocused();
  await review(a, "role");
  for (const key of ["ArrowUp", "Enter"]) await a.keyboard.press(key);
  await expect(row(a, bob.name)).toContainText("Administrator");
  await expect(button(a, "Actions for Bob")).toBeFocused();
  await expect(row(b, ada.name)).toContainText("Owner");
  await expect(row(b, ada.name).getByRole("button")).toHaveCount(0);
  await setRole(on, bob, "member");
  await expect(b.getByText("Only for administrators")).toBeVisible();

  await choose(a, bob.name, "Rename");
  await finish(a, "Save", { "Full name": "Robert" });
  await expect(button(b, /^Account/)).toContainText("Robert");
  await choose(a, bob.name, "Sign-in details");
  await expect(dialog(a)).toContainText("1 browser");
  await finish(a, "Close");
  for (const [action, reason] of Object.entries({
    "Send a sign-in link": /mail/,
    "Reset two-factor": /does not use/,
  })) {
    await choose(a, bob.name, action);
    await submit(a, action);
    await expect(a.getByRole("alert")).toContainText(reason);
    await finish(a, "Close");
  }
  for (const action of ["End sessions", "Deactivate"]) {
    await choose(a, bob.name, action);
    await finish(a, action);
    await expect(b.getByLabel("User name")).toBeVisible();
  }
  await expect(on.api(bob, "auth.test")).rejects.toThrow();
  await review(a, "people");
  await choose(a, bob.name, "Reactivate");
  await finish(a, "Reactivate");
  expect((await on.api(ada, "users.info", { user: bob.id })).user.deleted).toBe(false);

  await choose(a, bob.name, "Erase");
  await a.getByLabel("Also delete their messages").check();
  await expect(dialog(a)).toContainText("Messages1");
  await submit(a, "Erase", { "to confirm": "someone else" });
  await expect(a.getByRole("alert")).toContainText("does not match");
  await review(a, "erase");
  await submit(a, "Erase", { "to confirm": bob.name });
  await expect(dialog(a)).toContainText("The deletion is complete.");
  await finish(a, "Done");
  await expect(row(a, "Deleted user")).toContainText("Erased");
  expect(await on.texts(ada, channel)).toEqual([]);

  await choose(a, heir.name, "Transfer ownership");
  await finish(a, "Transfer ownership");
  await expect(row(a, ada.name)).toContainText("Administrator");
  await openPage(a, "Audit log");
  await expect(row(a, "Ada transferred ownership to <b>Grace</b> Hopper")).toBeVisible();
  await expect(row(a, "Ada made Deleted user an administrator")).toBeVisible();
  await expect(row(a, "Ada tried to send a sign-in link")).toContainText("Refused");
  await expect(row(a, "Ada signed in")).toBeVisible();
  await review(a, "audit");
});

test("channels: members, announcements, archiving and deletion", async ({ visit }) => {
  const { ada, bob, path } = await ledBy("admin");
  await on.api(bob, "conversations.create", { name: "hidden", is_private: true });
  const [a, b] = await Promise.all([visit("/client/admin/channels", { as: ada, on }), visit(path, { as: bob, on })]);
  await button(a, "Create channel").click();
  await finish(a, "Create", { Name: "Draft", Description: "What everyone should know" });
  await choose(a, "draft", "Rename");
  await submit(a, "Save", { Name: "hidden" });
  await expect(a.getByRole("alert")).toHaveText("That name is already taken. Choose another.");
  await finish(a, "Save", { Name: "news" });
  await expect(row(a, "hidden")).toHaveCount(0);
  await choose(a, "news", "Members");
  await submit(a, "Add people");
  await pickPerson(a, bob);
  await submit(a, "Add");
  await expect(button(a, "Remove Bob")).toBeVisible();
  await review(a, "members");
  await finish(a, "Close");
  await sidebarLink(b, "news").click();
  await expect(b.getByRole("heading", { level: 1 })).toHaveText("news");
  await say(b, "first");

  await choose(a, "news", "Who may post");
  await a.getByLabel("Who may post").selectOption("admins");
  await a.getByLabel("reply in threads").check();
  await finish(a, "Save");
  await expect(b.getByText("Only certain people can post")).toBeVisible();
  await b.reload();
  await act(b, "first", "Reply in thread");
  await expect(b.getByRole("textbox")).toHaveAccessibleName("Reply");
  await expect(b.getByLabel("Also send to channel")).toHaveCount(0);
  await expect(row(a, "news")).toContainText("Announcements");
  await review(a, "channels");
  await choose(a, "news", "Who may post");
  await pickPerson(a, bob);
  await review(a, "posting");
  await finish(a, "Save");
  await expect(composer(b)).toBeVisible();

  await choose(a, "news", "Archive");
  await finish(a, "Archive");
  await expect(b.getByText("This channel is archived.")).toBeVisible();
  await choose(a, /news.*Archived/, "Unarchive");
  await expect(composer(b)).toBeVisible();
  const outsider = await visit(b.url(), { as: await on.person("outsider"), on });
  await expect(message(outsider, "first")).toBeVisible();
  await choose(a, "news", "Delete");
  await submit(a, "Delete channel", { "to confirm": "news" });
  for (const page of [b, outsider]) await expect(page.getByText("no longer available")).toBeVisible();
  await expect(sidebarLink(b, "news")).toHaveCount(0);
  await expect(row(a, "news")).toHaveCount(0);
});

test("moderation: reports, others’ messages and files, and public links", async ({ visit }) => {
  const { bob, ada, channel, path } = await team(on);
  const moderator = await on.person("moderator");
  await setRole(on, moderator, "admin");
  const direct = (await on.api(ada, "conversations.open", { users: bob.id })).channel.id;
  await on.post(ada, direct, "a private insult");
  await on.post(ada, channel, "buy cheap watches");
  const [m, b] = await Promise.all([visit(path, { as: moderator, on }), visit(path, { as: bob, on })]);
  await b.locator("input[type=file]").setInputFiles(await picture(b, "leak.png"));
  await say(b, "see this");
  await expect(message(b, "see this")).toHaveClass(/plain/);
  const file = (await on.api(bob, "files.list")).files[0].id;
  const link = (await on.api(bob, "files.sharedPublicURL", { file })).file.permalink_public;
  await act(b, "watches", "More actions", "Report message");
  await b.getByLabel("Spam").check();
  await finish(b, "Report", { Note: "Third time today" });
  await sidebarLink(b, "Ada").click();
  await act(b, "insult", "More actions", "Report message");
  await b.getByLabel("Abuse").check();
  await review(b, "report");
  await finish(b, "Report");

  await openPage(m, "Reports 2");
  await expect(m.getByRole("article")).toHaveText([/watches.*Third time today/, /you cannot read it/]);
  await review(m, "moderation");
  await button(m, "Delete message").click();
  await finish(m, "Delete");
  await expect(m.getByRole("article")).toHaveCount(1);
  await button(m, "Dismiss").click();
  await expect(m.getByText("There are no open reports.")).toBeVisible();
  expect((await fetch(link)).ok).toBe(true);
  await choose(m, "leak.png", "Revoke link");
  await finish(m, "Revoke link");
  expect((await fetch(link)).ok).toBe(false);

  // The moderator has not joined the channel.
  await m.goto(path);
  await act(m, "see this", "More actions", "Delete leak.png");
  await finish(m, "Delete");
  await expect(message(m, "see this")).toContainText("This file is not available.");
  await act(m, "see this", "More actions", "Delete message");
  await finish(m, "Delete");
  await expect(message(m, /see this|watches/)).toHaveCount(0);
  expect(await on.texts(bob, channel)).toEqual([]);
});

test("user groups, apps, webhooks and tokens", async ({ visit }) => {
  const { ada, bob, channel } = await ledBy("admin");
  const a = await visit("/client/admin/groups", { as: ada, on });
  await button(a, "Create group").click();
  await finish(a, "Create", { Name: "Design" });
  await choose(a, "Design", "Edit");
  await finish(a, "Save", { Handle: "@designers", Description: "Product and brand" });
  await choose(a, "@designers", "Members");
  await submit(a, "Add people");
  for (const person of [ada, bob]) await pickPerson(a, person);
  await submit(a, "Add");
  await submit(a, "Remove Ada");
  await expect(row(a, "Design")).toContainText("1 member");
  await finish(a, "Close");
  await review(a, "groups");
  await choose(a, "Design", "Disable");
  await expect(row(a, "Design")).toContainText("Disabled");

  const secret = async (label: string) => {
    const value = await dialog(a).getByLabel(label, { exact: true }).inputValue();
    await finish(a, "Done");
    return value;
  };
  const works = (token: string) => on.api({ token }, "auth.test").then(Boolean, () => false);
  await openPage(a, "Apps");
  await button(a, "Create app").click();
  await submit(a, "Create");
  await expect(dialog(a)).toContainText("shown only once");
  await review(a, "secrets");
  const first = await secret("SLACK_BOT_TOKEN");
  await choose(a, "my-app", "Edit manifest");
  const manifest = JSON.parse(await a.getByLabel("Manifest").inputValue());
  manifest.features.slash_commands = [{ command: "/deploy", description: "Start a deployment" }];
  await submit(a, "Save", { Manifest: "{" });
  await expect(a.getByRole("alert")).toContainText("manifest");
  manifest.settings.event_subscriptions.bot_events = ["function_executed"];
  await submit(a, "Save", { Manifest: JSON.stringify(manifest) });
  await expect(dialog(a)).toContainText("Waggle has no workflows");
  await finish(a, "Done");
  await choose(a, "my-app", "Edit manifest");
  await expect(a.getByLabel("Manifest")).toHaveValue(/Start a deployment/);
  await expect(dialog(a)).toContainText("Waggle has no workflows");
  await finish(a, "Close");
  await choose(a, "my-app", "Rotate a secret");
  await a.getByRole("radio", { name: /^Tokens/ }).check();
  await submit(a, "Rotate");
  const second = await secret("SLACK_BOT_TOKEN");
  expect([await works(first), await works(second)]).toEqual([false, true]);
  await review(a, "apps");
  await choose(a, "my-app", "Remove");
  await finish(a, "Remove");
  expect(await works(second)).toBe(false);

  await openPage(a, "Webhooks and tokens");
  await button(a, "Create webhook").click();
  await dialog(a).getByLabel("Channel", { exact: true }).selectOption(channel);
  await submit(a, "Create", { "Name of the bot": "alerts" });
  const url = await secret("Webhook URL");
  const posts = async () => (await fetch(url, { method: "POST", body: '{"text":"disk full"}' })).ok;
  await button(a, "Create token").click();
  await a.getByLabel("Acts as").selectOption({ label: "@alerts" });
  await submit(a, "Create", { Scopes: "pins:read, chat:write" });
  const token = await secret("Token");
  expect([await posts(), await works(token)]).toEqual([true, true]);
  await review(a, "tokens");
  for (const text of ["#room-", "pins:read"]) {
    await choose(a, text, "Revoke");
    await finish(a, "Revoke");
    await expect(row(a, text)).toHaveCount(0);
  }
  expect([await posts(), await works(token)]).toEqual([false, false]);
});

test("permissions reach an open client, and let a member edit emoji", async ({ visit }) => {
  const { ada, bob, path } = await ledBy("admin");
  const [a, b] = await Promise.all([visit("/client/admin/permissions", { as: ada, on }), visit(path, { as: bob, on })]);
  await say(b, "a typo");
  await expect(button(b, /^(Invite people|Create a channel)$/)).toHaveCount(2);
  for (const label of ["Invite people", "Remove people", "Use @channel"])
    await a.getByLabel(label).selectOption("admins");
  await a.getByLabel("Edit custom emoji").selectOption("members");
  await a.getByLabel("Edit their own messages").selectOption("never");
  await button(a, "Save").click();
  await expect(a.getByText("Permissions saved")).toBeVisible();
  await review(a, "permissions");
  await expect(button(b, "Invite people")).toHaveCount(0);
  await say(b, "@channel wake up");
  await expect(message(b, "wake up")).toContainText("You may not use @channel");
  await act(b, "a typo", "More actions");
  await expect(b.getByRole("menuitem", { name: /message$/ })).toHaveText(["Delete message"]);
  await b.keyboard.press("Escape");

  await openPage(b, "Customise");
  await expect(b.getByRole("navigation").getByRole("listitem")).toHaveText(["Emoji"]);
  await button(b, "Add emoji").click();
  await b.getByLabel("Picture").setInputFiles(await picture(b, "bars.png"));
  await finish(b, "Add", { Name: ":bars:" });
  await choose(b, ":bars:", "Rename");
  await finish(b, "Save", { Name: "latency" });
  await choose(b, ":latency:", "Add an alias");
  await finish(b, "Add", { Name: "faster" });
  await expect(b.getByRole("img", { name: ":faster:" })).not.toHaveJSProperty("naturalWidth", 0);
  await review(b, "emoji");
  await choose(b, ":faster:", "Remove");
  await finish(b, "Remove");
  expect(Object.keys((await on.api(ada, "emoji.list")).emoji)).toEqual(["latency"]);
});

test("a long list of people has pages, and its search covers all of them", async ({ visit }) => {
  const count = 260;
  const archive = join(on.directory, "archive");
  const person = (_: unknown, n: number) => ({
    id: `U0P${10_000_000 + n}`,
    name: `p${n}`,
    real_name: `Given Family${n}`,
    profile: { email: `given.family${n}@example.org` },
  });
  mkdirSync(archive);
  writeFileSync(join(archive, "users.json"), JSON.stringify(Array.from({ length: count }, person)));
  writeFileSync(join(archive, "channels.json"), "[]");
  await on.admin("import", archive);
  const a = await visit("/client/admin/people", { as: (await ledBy("admin")).ada, on });
  await a.getByLabel("Search people").fill("given");
  await button(a, "Next page").click();
  await expect(a.getByText(`51–100 of ${count}`)).toBeVisible();
  await expect(row(a, "Given")).toHaveCount(50);
  await a.getByLabel("Search people").fill(`family${count - 1}@`);
  await expect(row(a, "Given")).toHaveCount(1);
  await a.getByLabel("Filter by role").selectOption("admin");
  await expect(a.getByText("Nothing matches your search.")).toBeVisible();
});

// This test comes last, because it deletes the workspace.
test("retention, and renaming and deleting the workspace", async ({ visit }) => {
  const { ada, bob, path } = await ledBy("owner");
  const [a, b] = await Promise.all([visit("/client/admin/retention", { as: ada, on }), visit(path, { as: bob, on })]);
  for (const [name, days] of Object.entries({ "Messages and files": "90", "Audit entries": "400" })) {
    await button(a.getByRole("region", { name }), "Change").click();
    await a.getByLabel("For a number of days").check();
    await a.getByRole("spinbutton").fill(days);
    await a.getByLabel("I understand").check();
    await finish(a, "Save");
    await expect(a.getByRole("region", { name })).toContainText(`Kept for ${days} days`);
  }
  await review(a, "retention");
  await openPage(a, "Audit log");
  await expect(row(a, "Ada set the retention of messages and files to 90 days")).toBeVisible();
  // The earlier tests have run most commands.
  await a.getByLabel(/^Search the/).fill("ran ");
  await expect(row(a, / ran /), "entries without a sentence").toHaveText([]);

  await openPage(a, "General");
  await a.getByLabel("Workspace name").fill("Acme");
  await button(a, "Rename").click();
  await expect(b).toHaveTitle(/Acme/);
  await review(a, "workspace");
  await button(a, "Delete workspace").click();
  await submit(a, "Delete workspace", { "to confirm": "Acme" });
  await expect(a.getByRole("heading", { level: 1 })).toHaveText("The workspace is deleted");
  await expect(b.getByLabel("User name")).toBeVisible();
});
