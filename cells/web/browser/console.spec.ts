// The operator console, on a cluster of three cells behind the load balancer of `waggle up`.

import type { Page } from "@playwright/test";
import { Client } from "@waggle/client";
import { WebSocket } from "ws";
import { issueOf } from "../console/state/remedies";
import { quantile } from "../console/state/samples";
import { Server } from "../testing/server";
import { inspect } from "./accessibility";
import { button, expect, test } from "./fixtures";

const MARKUP = "<img src=x onerror=alert(1)>";

const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const tile = (page: Page, name: string) => page.getByRole("listitem", { name, exact: true });
const reading = (page: Page, label: string) => page.locator(`.plot dt:text-is("${label}") + dd`);
const open = (page: Page, name: string) => page.getByRole("navigation").getByRole("link", { name }).click();

async function lookUp(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox").fill(text);
  await page.getByRole("textbox").press("Enter");
}

test("a workspace's administrator is refused, and a link works once", async ({ visit, server }) => {
  const page = await visit("/console/", { as: { id: "", name: "admin", token: "" } });
  await expect(page.getByRole("heading", { name: "Operators only" })).toBeVisible();
  await inspect(page, "console-refused");
  const link = await server.run("admin", "console", "link", "--name", MARKUP);
  await page.goto(link);
  await expect(page.getByText("The cluster is healthy")).toBeVisible();
  expect(page.url()).not.toContain("signin");
  await open(page, "Audit log");
  await expect(page.getByRole("row").filter({ hasText: "console.sign_in" })).toContainText(MARKUP);
  await button(page, "Sign out").click();
  await expect(page.getByRole("heading", { name: "Operators only" })).toBeVisible();
  await page.goto(link);
  await expect(page.getByRole("heading", { name: "This link does not work" })).toBeVisible();
});

test.describe("a cluster", () => {
  test.describe.configure({ mode: "serial" });
  let cluster: Server;
  let clients: Client[] = [];
  let say: () => Promise<string>;
  const link = () => cluster.run("admin", "console", "link", "--name", "grace");

  test.beforeAll(async () => {
    cluster = await Server.start(["up", "--cells", "3", "--nodes", "1"]);
    const ada = await cluster.person("ada", "Ada Lovelace");
    const channel = await cluster.channel("incidents", ada);
    const gateways = cluster.ready.nodes?.filter(({ node }) => node !== "store") ?? [];
    clients = gateways.map(({ base_url = "" }) => {
      return new Client({ url: `${base_url.replace("http", "ws")}connect`, token: ada.token, WebSocket });
    });
    say = () => cluster.post(ada, channel, "confidential");
  });

  test.afterAll(async () => {
    for (const client of clients) client.close();
    await cluster.stop();
  });

  test("is shown live, and a message is followed from its channel to its trace", async ({ visit }) => {
    const page = await visit(await link(), { on: cluster, viewport: { width: 1280, height: 860 } });
    await expect(region(page, "cell-2").getByRole("listitem")).toContainText(/node-2.*up.*slots/);
    await expect(region(page, "Slots")).toContainText("4,096 of 4,096 owned");
    await expect(page.locator(".slot-map path")).toHaveCount(3);
    await expect(reading(page, "Open")).toHaveText("3");
    const talk = setInterval(() => say().catch(() => undefined), 100);
    try {
      for (const label of ["Deliveries/s", "Events/s"]) await expect(reading(page, label)).toHaveText(/[1-9]/);
      for (const label of ["Delivery p99", "Persist p99"]) await expect(reading(page, label)).toHaveText(/\d m?s$/);
      await expect(region(page, "Busiest channels")).toContainText("incidents");
      await inspect(page, "console-overview");
    } finally {
      clearInterval(talk);
    }

    await open(page, "Inspect");
    await region(page, "Workspaces").getByRole("link", { name: "demo" }).click();
    await expect(region(page, "Channels")).toContainText("incidents");
    await inspect(page, "console-workspace");
    await lookUp(page, "@nobody");
    await expect(page.getByRole("alert")).toHaveText('there is no user "nobody"');
    await lookUp(page, "@ada");
    await expect(region(page, "@ada")).toContainText("Ada Lovelace");
    const ts = await say();
    await region(page, "Conversations").getByRole("link", { name: "incidents" }).click();
    const { owner } = JSON.parse(await cluster.run("cluster", "placement", "incidents", "--json")).placement;
    await expect(region(page, "#incidents")).toBeVisible();
    await expect(region(page, "Placement").locator(".node-name")).toHaveText(owner);
    await expect(page.locator("main")).not.toContainText("confidential");
    await inspect(page, "console-channel");
    await page.getByRole("link", { name: ts }).click();
    await expect(tile(page, `append on ${owner}`)).toContainText("to 3 gateways");
    await expect(page.getByRole("listitem", { name: /^push on node-/ })).toHaveCount(3);
    await inspect(page, "console-trace");
    await lookUp(page, "yesterday");
    await expect(page.getByRole("alert")).toContainText("is not a valid message reference");
  });

  test("is drained after a dry run, undrained from the issue's remedy, and audited", async ({ visit }) => {
    const page = await visit(await link(), { on: cluster });
    const slots = async () => JSON.parse(await cluster.run("cluster", "status", "--json")).cells[1].slots;
    const [dialog, before] = [page.getByRole("dialog"), await slots()];
    await button(page, "Drain cell-2").click();
    await expect(dialog).toContainText(`Dry run: ${before.toLocaleString("en")} slots would move`);
    await inspect(page, "console-dry-run");
    expect(await slots()).toBe(before);
    await button(dialog, "Drain cell-2").click();
    await expect(dialog.getByRole("status")).toHaveText("cell-2 is drained", { timeout: 60_000 });
    await expect(dialog).toContainText(`${before.toLocaleString("en")} slots moved`);
    expect(await slots()).toBe(0);
    await inspect(page, "console-drained");
    await button(dialog, "Done").click();
    await expect(tile(page, "node-2")).toContainText(/drained.*0 slots/);

    await open(page, "Health");
    await expect(page.getByRole("article").filter({ hasText: "cell-2 is drained" })).toContainText(
      "waggle cluster undrain cell-2",
    );
    await inspect(page, "console-health");
    await button(page, "Undrain cell-2").click();
    await button(dialog, "Undrain cell-2").click();
    await expect(dialog.getByRole("status")).toHaveText("cell-2 is no longer drained", { timeout: 60_000 });
    await button(dialog, "Done").click();
    expect(await slots()).toBe(before);

    await open(page, "Audit log");
    await expect(page.getByRole("row").nth(1)).toContainText("cluster.undrain");
    await inspect(page, "console-audit");
    await page.getByRole("textbox").fill("cluster.drain");
    await expect(page.locator("tbody tr")).toHaveText([
      /grace.*console.*cluster.drain.*done.*(?<!true )percent=100 target=cell-2/,
      /grace.*console.*cluster.drain.*done.*dry_run=true/,
    ]);
  });

  test("shows a dead node with its remedy, also on a phone", async ({ visit }) => {
    const page = await visit(await link(), { on: cluster, viewport: { width: 390, height: 780 } });
    await expect(tile(page, "node-3")).toContainText("up");
    const pid = cluster.ready.nodes?.find(({ node }) => node === "node-3")?.pid;
    if (!pid) throw new Error("the ready line has no node-3");
    process.kill(pid, "SIGKILL");
    await expect(tile(page, "node-3")).toContainText("dead", { timeout: 60_000 });
    await inspect(page, "console-narrow");
    await open(page, "Health");
    await expect(page.getByRole("article").filter({ hasText: "node-3 is dead" })).toContainText("Restart it");
    await page.context().setOffline(true);
    await expect(page.getByText("Not live: retrying")).toBeVisible();
  });
});

test("a standby region is shown with its lag, and then as lost", async ({ visit }) => {
  const on = await Server.start(["up", "--storing-regions", "2", "--nodes", "1"]);
  try {
    await on.admin("workspace", "standby", "--region", "region-2");
    const page = await visit(await on.run("admin", "console", "link"), { on });
    const standby = region(page, "Other storing regions").getByRole("cell");
    await expect(standby).toHaveText(["region-2", "reachable", /\d m?s$/, "1 workspace", "0", "0"], {
      timeout: 60_000,
    });
    const home = ["demo", "region-1", "region-2", "async", "ready", /\d m?s$/];
    await expect(region(page, "Homes and standbys").getByRole("cell")).toHaveText(home);
    const other = await visit(await on.inRegion(1, "console", "link"), { on });
    await expect(region(other, "Homes and standbys").getByRole("cell")).toHaveText(home);
    await other.close();
    // Neither the store node nor the only member can be drained.
    await expect(region(page, "cell-1").getByRole("listitem")).toHaveText([/node-1/]);
    await expect(region(page, "region-1")).toContainText("store");
    await expect(button(page, /^Drain/)).toHaveCount(0);

    for (const { node, pid } of on.ready.nodes ?? []) if (node.startsWith("region-2")) process.kill(pid, "SIGKILL");
    await expect(standby.nth(1)).toHaveText("unreachable", { timeout: 60_000 });
    await inspect(page, "console-region-lost");
    await open(page, "Health");
    await expect(page.getByRole("article").filter({ hasText: "region-2 is unreachable" })).toContainText("Repair it");
  } finally {
    await on.stop();
  }
});

test("quantiles add the nodes' buckets, and skip a node that has restarted", () => {
  const of = (nodes: Record<string, number[]>) => ({
    bounds_us: [100, 200, 1000],
    nodes: Object.fromEntries(Object.entries(nodes).map(([node, delivery]) => [node, { delivery, persist: [] }])),
  });
  const before = of({ a: [500, 0, 0], b: [0, 0, 0], restarted: [9, 0, 0] });
  const now = of({ a: [598, 0, 0], b: [0, 0, 2], restarted: [0, 0, 900], joined: [0, 0, 900] });
  expect([0.49, 0.99].map((share) => quantile(before, now, "delivery", share))).toEqual([50, 600]);
  expect(quantile(now, now, "delivery", 0.99)).toBeUndefined();
});

test("an issue's command is split from its text, and an unknown issue is still shown", () => {
  const command = "waggle admin cluster cert b --role gateway";
  expect(
    issueOf(`the certificate of b expires in 2 days; issue a new one (no restart needed): ${command}`),
  ).toMatchObject({
    problem: "The certificate of b expires in 2 days",
    command,
  });
  expect(issueOf("cell-2 is gray: in the last 15 s, a; b").move).toEqual({ target: "cell-2", isDrain: true });
  expect(issueOf("something new").problem).toBe("something new");
});
