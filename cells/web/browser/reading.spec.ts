import { inspect, inspectWithPhone } from "./accessibility";
import { act, button, composer, expect, list, message, picture, sidebarLink, team, test } from "./fixtures";

const PHONE = { viewport: { width: 375, height: 740 }, hasTouch: true, isMobile: true };

test("a thread opens at its first unread reply, and is read at its end", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  const thread_ts = await server.post(ada, channel, "Release plan");
  for (let old = 1; old <= 10; old++) await server.post(ada, channel, `old ${old}`, { thread_ts });
  for (let fresh = 1; fresh <= 40; fresh++) await server.post(bob, channel, `new ${fresh}`, { thread_ts });
  const unread = async () => (await server.api(ada, "subscriptions.thread.list")).threads[0]?.unread_count;
  await expect.poll(unread).toBe(40);
  const page = await visit(`${path}/thread/${thread_ts.replace(".", "")}`, { as: ada });
  const thread = page.getByRole("complementary", { name: "Thread" });
  const first = thread.locator(".row", { hasText: /New messages.*new 1$/ });
  const reopen = async (): Promise<void> => {
    await button(thread, "Close thread").click();
    await list(page).getByRole("link", { name: "50 replies" }).click();
  };
  await expect(first).toBeInViewport();
  await inspectWithPhone(page, "thread-unread");
  await reopen();
  await expect(first).toBeInViewport();
  expect(await unread()).toBe(40);
  await button(thread, "Jump to latest").click();
  await expect.poll(unread).toBe(0);
  await Promise.all([page.waitForResponse("**/notifications/thread"), reopen()]);
  await expect(thread.getByText("new 40")).toBeInViewport();
});

test("a link leads into the browser's other workspace, and Back returns", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  const inOrchard = (...words: string[]) => server.run("admin", ...words, "--workspace", "orchard");
  await server.run("admin", "workspace", "create", "orchard");
  const id = await inOrchard("user", "create", "eve");
  const eve = { id, name: "eve", token: await inOrchard("token", "create", "--user", id) };
  const there = await server.channel("harvest", eve);
  const url = `${server.url}/archives/${there}/p${(await server.post(eve, there, "Ripe")).replace(".", "")}`;
  await server.post(ada, channel, `See <${url}|the report>`);
  const page = await visit(path, { as: ada });
  await expect(message(page, "See")).toContainText("a conversation that you cannot read");
  await page.getByRole("link", { name: "the report" }).click();
  await expect(page.getByRole("alert")).toContainText("does not exist");

  const code = (await inOrchard("user", "link", "eve")).split("/").at(-1);
  await page.request.post("/web/link/confirm", { data: { code }, headers: { origin: server.url } });
  await page.goto(path);
  await expect(message(page, "See")).toContainText("This link opens your workspace orchard.");
  await inspectWithPhone(page, "link-elsewhere");
  await page.getByRole("link", { name: "the report" }).click();
  await expect(message(page, "Ripe")).toHaveClass(/target/);
  await page.goBack({ waitUntil: "commit" });
  await expect(message(page, "See")).toBeVisible();
});

test("Back closes the image viewer, and a closed viewer takes no step of its own", async ({ server, visit }) => {
  const { ada, name, path } = await team(server);
  const page = await visit("/client/later", { as: ada, ...PHONE });
  await page.locator(".page-header .narrow-only").tap();
  await sidebarLink(page, name).tap();
  await page.locator(".composer input[type=file]").setInputFiles(await picture(page, "chart.png"));
  await button(page, "Send").tap();
  const viewer = page.getByRole("dialog", { name: "chart.png" });
  for (const close of [() => page.goBack(), () => button(viewer, "Close").tap(), () => button(viewer, "Close").tap()]) {
    await list(page).locator(".picture").tap();
    await expect(viewer).toBeVisible();
    await close();
    await expect(viewer).toBeHidden();
    await expect(page).toHaveURL(path);
  }
  await page.goBack();
  await expect(page).toHaveURL("/client");
});

test("suggestions stay on the screen at 200 % zoom", async ({ server, visit }) => {
  const { ada, path } = await team(server);
  const page = await visit(path, { as: ada, viewport: { width: 640, height: 320 }, deviceScaleFactor: 2 });
  const expectWhole = async (): Promise<void> => {
    for (const key of ["ArrowUp", "ArrowDown"]) {
      await expect(page.getByRole("listbox")).toBeInViewport({ ratio: 1 });
      await page.keyboard.press(key);
      await expect(page.getByRole("listbox").getByRole("option", { selected: true })).toBeInViewport({ ratio: 0.95 });
    }
  };
  await composer(page).pressSequentially(":sm");
  await expectWhole();
  await inspect(page, "zoomed-suggestions");
  await page.setViewportSize({ width: 640, height: 240 });
  await expectWhole();
  await page.goto("/client/search");
  await page.locator(".search-box input").pressSequentially("has:");
  await expectWhole();
});

test("one Escape undoes Mark unread", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  await server.post(bob, channel, "Budget");
  const page = await visit(path, { as: ada });
  await act(page, "Budget", "More actions", "Mark unread");
  await expect(page.getByText("Marked as unread")).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(page.getByText("Marked as unread")).toBeHidden();
  const counts = () => server.api(ada, "conversations.counts", { channels: channel });
  await expect.poll(counts).toMatchObject({ channels: [{ unread_count: 0 }] });
});
