// Agents on Slack's Bolt: the manual's in Python, and tests/sdk/javascript/agent.mjs.

import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "@playwright/test";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { button, expect, list, say, sidebarLink, team, test } from "./fixtures";

// An agent appears in every header of its workspace, so these tests do not use the shared server.
let on: Server;
let app: ChildProcess;

test.afterEach(async () => {
  app?.kill("SIGKILL");
  await on?.stop();
});

async function startAgent(manifest: string, program: string, ...args: string[]): Promise<void> {
  const file = join(on.directory, "agent.yaml");
  writeFileSync(file, manifest);
  const lines = (await on.admin("app", "create", "--manifest", file)).split("\n");
  const env = Object.fromEntries(lines.map((line) => line.split("=")));
  app = spawn(program, args, { env, stdio: ["pipe", "ignore", "inherit"] });
}

function startJavaScriptAgent(kind: "assistant" | "agent"): Promise<void> {
  const features = { [`${kind}_view`]: { [`${kind}_description`]: "Plans your week." } };
  const manifest = JSON.stringify({ display_information: { name: "Wren" }, features });
  return startAgent(manifest, process.execPath, "../../tests/sdk/javascript/agent.mjs", `${kind}_view`);
}

const proceed = (): void => void app.stdin?.write("\n");

async function openPane(page: Page): Promise<Locator> {
  await button(page, "Ask Wren").click();
  return page.getByRole("complementary", { name: "Wren" });
}

test("the manual's agent follows the open channel, keeps conversations and answers a direct message", async ({
  visit,
}) => {
  on = await Server.start();
  const manual = readFileSync("../../docs/building-apps/agents.md", "utf8");
  const block = (language: string) => manual.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
  const { ada, path } = await team(on);
  const other = await on.channel("launch", ada);
  const page = await visit(path, { as: ada, on });
  await startAgent(block("yaml"), "../../tests/.venv/bin/python", "-c", block("python"));
  const pane = await openPane(page);
  await expect(pane).toContainText("How can I help?");
  await expect(button(pane, "How long is this question?")).toBeVisible();
  await inspect(page, "agent-new");
  await sidebarLink(page, "launch").click();
  const channel = (await on.api(ada, "conversations.list", { types: "im" })).channels[0].id;
  const { ts } = (await on.api(ada, "conversations.history", { channel })).messages[0];
  const greeting = async () =>
    (await on.api(ada, "conversations.replies", { channel, ts, include_all_metadata: true })).messages[1];
  await expect.poll(greeting).toMatchObject({ metadata: { event_payload: { channel_id: other } } });
  await button(pane, "How long is this question?").click();
  await expect(pane).toContainText("That has 5 words. You are reading #launch.");
  await expect(pane.locator(".agent-prompts, .agent-status, .edited")).toHaveCount(0);

  await button(pane, "New conversation").click();
  await expect(pane.locator("article")).toHaveText([/How can I help/]);
  await button(pane, "Earlier conversations").click();
  await expect(pane.getByRole("listitem")).toHaveText([/How long is this question/]);
  await expect(pane.locator(":focus")).toHaveCount(1);
  await inspect(page, "agent-history");
  await pane.getByRole("listitem").click();
  await expect(pane).toContainText("That has 5 words.");
  await pane.getByRole("textbox").press("Escape");
  await expect(button(page, "Ask Wren")).toBeFocused();

  await sidebarLink(page, "Wren").click();
  await say(page, "just three words");
  await expect(page.getByRole("complementary", { name: "Thread" })).toContainText("That has 3 words.");
  await inspect(page, "agent-direct");

  await on.api(ada, "chat.delete", { channel, ts });
  await openPane(page);
  await expect(pane).toContainText("How can I help?");
  await pane.getByRole("textbox").fill("R&D <b>");
  await pane.getByRole("textbox").press("Enter");
  await expect(button(pane, "R&D <b>")).toBeVisible();
  await button(pane, "Earlier conversations").click();
  await expect(pane.getByRole("listitem")).toHaveText([/R&D <b>/, /just three words/, /How long is this question/]);
});

test("on a phone, a guest starts, stops and renames an agent's session", async ({ visit }) => {
  on = await Server.start();
  await startJavaScriptAgent("agent");
  const { ada, bob, name, channel, path } = await team(on);
  const [{ user_id: users }] = (await on.api(ada, "client.appCommands")).agents;
  await on.api(ada, "conversations.invite", { channel, users });
  await on.admin("user", "role", bob.name, "guest");
  const page = await visit(path, {
    as: bob,
    on,
    viewport: { width: 375, height: 740 },
    hasTouch: true,
    isMobile: true,
  });
  const pane = await openPane(page);
  await expect(list(page)).toBeHidden();
  await button(pane, "Plan my week").click();
  await expect(pane.locator(".agent-status")).toContainText("Wren is working…");
  proceed();
  await expect(pane.locator("article[aria-busy=true]")).toContainText(`In #${name}: one,`);
  await inspect(page, "agent-phone");
  await button(pane, "Stop").click();
  await expect(pane.locator(".agent-status")).toHaveText("Wren is waiting for you");
  await expect(pane.locator("article[aria-busy=true]")).toHaveCount(0);
  await button(pane, "This week").click();
  await page.getByLabel("Title").fill("Week 12");
  await button(page, "Save").click();
  await expect(button(pane, "Week 12")).toBeVisible();
  // The new title can arrive before the answer that closes the dialog. Back would then close only the dialog.
  await expect(page.getByLabel("Title")).toHaveCount(0);
  await page.goBack();
  await expect(list(page)).toBeVisible();
  await inspect(page, "agent-closed");
});

test("a stream continues after its conversation's owner is killed, and takes feedback", async ({ visit }) => {
  on = await Server.start(["up", "--nodes", "3"]);
  await startJavaScriptAgent("assistant");
  const { ada, name, path } = await team(on);
  const page = await visit(path, { as: ada, on });
  const pane = await openPane(page);
  await button(pane, "Plan my week").click();
  await expect(pane.locator(".agent-status")).toContainText("is thinking…Opening the calendar");
  proceed();
  await expect(pane.locator("article[aria-busy=true]")).toContainText("one,");
  const channel = (await on.api(ada, "conversations.list", { types: "im" })).channels[0].id;
  const { owner } = JSON.parse(await on.run("cluster", "placement", channel, "--json")).placement;
  const victim = on.ready.nodes?.find(({ node }) => node === owner);
  if (!victim) throw new Error(`the owner ${owner} is no node of the cluster`);
  process.kill(victim.pid, "SIGKILL");
  proceed();
  await expect(pane.locator("article").last()).toContainText(`In #${name}: one, two, three.`);
  await expect(pane.locator(".block-task")).toHaveText(/complete.*Three meetings, no conflicts$/);
  await expect(pane.locator("article")).toHaveCount(3);
  await expect(pane.locator(".agent-status")).toHaveCount(0);
  await button(pane, "Good").click();
  await expect(pane).toContainText("Noted: Good");
  await inspect(page, "agent-answer");
});
