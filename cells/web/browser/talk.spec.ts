import { act, button, composer, expect, message, picture, say, sidebarLink, team, test } from "./fixtures";

test("two people talk, edit, react, use a thread, pin and delete", async ({ server, visit }) => {
  const { ada, bob, path } = await team(server);
  const [a, b] = await Promise.all([visit(path, { as: ada }), visit(path, { as: bob })]);
  await expect(button(b, /^Account/).getByRole("img", { name: "online" })).toBeVisible();
  await expect(button(a, /^Account/).getByRole("img", { name: "online" })).toBeVisible();
  await composer(a).fill("Lunch at *noon* & `a<b`?");
  await expect(b.getByText("Ada is typing")).toBeVisible();
  await composer(a).press("Enter");
  await expect(message(b, "Lunch").locator("strong")).toHaveText("noon");
  await expect(message(b, "Lunch").locator("code")).toHaveText("a<b");

  await expect(message(a, "Lunch")).toHaveClass(/plain/);
  await composer(a).press("ArrowUp");
  await expect(a.getByLabel("Edit message")).toHaveText("Lunch at noon & a<b?");
  await a.getByLabel("Edit message").fill("Lunch at one?");
  await a.keyboard.press("Enter");
  await expect(message(b, "Lunch at one?")).toContainText("(edited)");

  await act(b, "Lunch", "Add reaction");
  await b.getByLabel("Search emoji").fill("pizza");
  await button(b, "pizza").click();
  await button(a, "pizza, 1 reaction").click();
  await button(b, "pizza, 2 reactions").click();
  await expect(button(a, "pizza, 1 reaction")).toHaveAttribute("aria-pressed", "true");

  await act(b, "Lunch", "Reply in thread");
  for (const text of ["Yes", "Or two"]) {
    await b.getByRole("textbox", { name: "Reply" }).fill(text);
    await b.keyboard.press("Enter");
  }
  await a.getByRole("link", { name: "2 replies" }).click();
  await expect(a.getByRole("complementary").locator(".message-text")).toHaveText([/Lunch/, "Yes", "Or two"]);
  await expect(message(a, "Or two")).toHaveCount(0);
  await b.getByRole("complementary").getByText("Or two").hover();
  await button(b.locator("article", { hasText: "Or two" }), "More actions").click();
  await b.getByRole("menuitem", { name: "Delete message" }).click();
  await button(b, "Delete").click();
  await expect(a.getByRole("link", { name: "1 reply" })).toBeVisible();

  await act(a, "Lunch", "More actions", "Pin to conversation");
  await button(b, "1 pinned").click();
  await expect(b.getByRole("dialog")).toContainText("Lunch at one?");
  await b.keyboard.press("Escape");
  await act(a, "Lunch", "More actions", "Delete message");
  await button(a, "Delete").click();
  await expect(message(b, "This message was deleted.")).toBeVisible();
  await expect(b.getByText("Lunch")).toHaveCount(0);
});

test("completion, drafts, and a message that is too long", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const page = await visit(path, { as: ada });
  for (const [typed, option] of [
    [`@${bob.name}`, "Bob"],
    [`#${name}`, name],
    [":tad", ":tada:"],
  ] as const) {
    await composer(page).pressSequentially(typed);
    await expect(page.getByRole("option", { selected: true })).toContainText(option);
    await page.keyboard.press("Tab");
  }
  await page.reload();
  await expect(composer(page)).toHaveText(`@Bob #${name} 🎉`);
  await composer(page).press("Enter");
  await expect.poll(() => server.texts(bob, channel)).toEqual([`<@${bob.id}> <#${channel}|${name}> :tada:`]);
  await expect(message(page, "🎉")).toContainText(`@Bob #${name}`);
  await say(page, "x".repeat(40_001));
  await expect(page.getByRole("alert")).toContainText("too long");
  expect(await composer(page).textContent()).toHaveLength(40_001);
});

test("files are picked, pasted, dropped and cancelled", async ({ server, visit }) => {
  const { ada, bob, path } = await team(server);
  const [a, b] = await Promise.all([visit(path, { as: ada }), visit(path, { as: bob })]);
  await a.locator("input[type=file]").setInputFiles(await picture(a, "chart.png"));
  const give = (how: string, name: string) =>
    composer(a).evaluate(
      (area, [how, name]) => {
        const data = new DataTransfer();
        data.items.add(new File([`text of ${name}`], name, { type: "text/plain" }));
        const init = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
        area.dispatchEvent(how === "paste" ? new ClipboardEvent(how, init) : new DragEvent(how, init));
      },
      [how, name] as const,
    );
  await give("paste", "pasted.txt");
  await give("drop", "dropped.txt");
  await expect(button(a, /^Remove /)).toHaveCount(3);
  // This upload is held, so it can only end by being cancelled.
  await a.route(
    (url) => !url.pathname.startsWith("/api/") && url.pathname.includes("upload"),
    () => {},
  );
  await give("drop", "cancelled.txt");
  await expect(a.getByRole("progressbar", { name: "Uploading cancelled.txt" })).toBeVisible();
  await say(a, "Three files");
  await button(a, "Edit before sending").click();
  await button(a, "Cancel cancelled.txt").click();
  await composer(a).press("Enter");

  const shared = message(b, "Three files");
  await expect(shared.locator("pre")).toHaveText(["text of pasted.txt", "text of dropped.txt"]);
  await expect(shared.getByRole("img", { name: "chart.png" })).toHaveJSProperty("naturalWidth", 480);
  await expect(composer(a)).toBeEmpty();
  const download = b.waitForEvent("download");
  await shared.getByRole("link", { name: "pasted.txt" }).click();
  expect((await download).suggestedFilename()).toBe("pasted.txt");
});

test("unread counts, notifications and read state are shared by devices", async ({ server, visit }) => {
  const { ada, bob, name, channel } = await team(server);
  const [laptop, phone] = await Promise.all([
    visit("/client/people", { as: ada }),
    visit("/client/people", { as: ada }),
  ]);
  await laptop.addInitScript(() => {
    const shown: string[] = [];
    class Recorded {
      static permission = "default";
      static requestPermission = async () => "granted";
      constructor(title: string, { body }: NotificationOptions) {
        shown.push(`${title}: ${body}`);
      }
    }
    Object.assign(window, { Notification: Recorded, shown });
  });
  await laptop.reload();
  await expect(button(laptop, /^Account/).getByRole("img", { name: "online" })).toBeVisible();
  await button(laptop, "Turn on notifications").click();
  await server.post(bob, channel, "For everyone");
  await server.post(bob, channel, `For <@${ada.id}>`);
  await server.post(bob, (await server.api(bob, "conversations.open", { users: ada.id })).channel.id, "In private");
  await expect(sidebarLink(laptop, `${name} 2 unread 1 mention`)).toBeVisible();
  await expect(sidebarLink(laptop, "away Bob 1 unread")).toBeVisible();
  await expect(laptop).toHaveTitle(/^\(2\)/);
  await expect.poll(() => laptop.evaluate("shown")).toEqual([`Bob in #${name}: For @Ada`, "Bob: In private"]);

  await phone.reload();
  await sidebarLink(phone, `${name} 2 unread 1 mention`).click();
  await expect(phone.locator(".row", { hasText: "New messages" })).toContainText("For everyone");
  await expect(sidebarLink(laptop, name)).toHaveAccessibleName(name);
  await act(phone, "For @Ada", "More actions", "Mark unread");
  await expect(sidebarLink(laptop, `${name} 1 unread`)).toBeVisible();
  await sidebarLink(laptop, "Activity").click();
  await expect(laptop.locator("article .message-text")).toHaveText(["For @Ada"]);
  const other = await visit("/client/people", { as: bob });
  await expect(sidebarLink(laptop, "online Bob")).toBeVisible();
  await other.close();
  await expect(sidebarLink(laptop, "away Bob")).toBeVisible();
});

test("creating, browsing, joining, adding people, switching and searching", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const parent = await server.post(bob, channel, "A question");
  await server.post(bob, channel, "The xylophone arrives on Monday", { thread_ts: parent });
  const [a, b] = await Promise.all([visit(path, { as: ada }), visit(path, { as: bob })]);
  await button(a, "Create a channel").click();
  await a.getByLabel("Name").fill(name);
  await button(a, "Create").click();
  await expect(a.getByRole("alert")).toContainText("already taken");
  await a.getByLabel("Name").fill("Garden Party");
  await button(a, "Create").click();
  await expect(a.getByRole("heading", { level: 1 })).toHaveText("garden-party");
  await say(a, "Bring a chair");
  await server.api(ada, "conversations.create", { name: "surprise", is_private: true });

  await sidebarLink(b, "Browse channels").click();
  await expect(b.getByRole("main")).toContainText("garden-party");
  await expect(b.getByText("surprise")).toHaveCount(0);
  await b.getByRole("main").getByRole("link", { name: "garden-party" }).click();
  await expect(message(b, "Bring a chair")).toBeVisible();
  await button(b, "Join channel").click();
  await say(b, "I have two");
  await expect(message(a, "I have two")).toBeVisible();
  await button(a, "2 members").click();
  await button(a, "Remove Bob").click();
  await expect(sidebarLink(b, "garden-party")).toHaveCount(0);
  await button(a.getByRole("dialog"), "Add people").click();
  await a.getByLabel("Find people").fill(bob.name);
  await a.keyboard.press("Enter");
  await button(a, "Add").click();
  // The message box takes no input while the dialog is open.
  await expect(a.getByRole("dialog")).toHaveCount(0);
  await say(a, "Welcome back");
  await expect(message(b, "Welcome back")).toBeVisible();

  for (const [query, heading] of [
    [bob.name, "Bob"],
    [name, name],
    [`xylophone from:${bob.name}`, "Search"],
  ] as const) {
    await a.keyboard.press("Control+k");
    await a.keyboard.type(query);
    await a.keyboard.press("Enter");
    await expect(a.getByRole("heading", { level: 1 })).toHaveText(heading);
  }
  await a.getByRole("link", { name: "View" }).click();
  await expect(a.getByRole("complementary").locator(".target")).toContainText("xylophone");
});

test("a message is reached, reacted to and answered with the keyboard alone", async ({ server, visit }) => {
  const { ada, bob, channel, path } = await team(server);
  for (const text of ["First", "Second"]) await server.post(bob, channel, text);
  const page = await visit(path, { as: ada });
  await expect(message(page, "Second")).toBeVisible();
  await expect(composer(page)).toBeFocused();
  for (const key of ["Shift+F6", "ArrowUp", "ArrowUp"]) await page.keyboard.press(key);
  await expect(message(page, "First")).toBeFocused();
  for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await expect(button(message(page, "First"), "+1, 1 reaction")).toBeVisible();
  for (const key of ["Tab", "Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await expect(page.getByRole("textbox", { name: "Reply" })).toBeFocused();
  await page.keyboard.press("Escape");
  await expect(message(page, "First")).toBeFocused();
});
