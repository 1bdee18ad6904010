import { setRole } from "./administration";
import { button, expect, message, say, team, test } from "./fixtures";

test("a guest's pages show their own conversations and nothing else", async ({ server, visit }) => {
  const { ada, bob, name, channel, path } = await team(server);
  const outsider = await server.person(`${name}-outsider`, "Outsider");
  const other = await server.channel(`${name}-other`, ada);
  await setRole(server, bob, "guest");
  const hidden = await server.post(ada, other, `<@${bob.id}> <!channel> confidential`);
  await server.post(ada, other, `<@${bob.id}> confidential reply`, { thread_ts: hidden });
  const thread_ts = await server.post(bob, channel, "a question");
  await server.post(ada, channel, `<@${bob.id}> an answer`, { thread_ts });
  await server.post(ada, channel, `see ${server.url}/archives/${other}/p${hidden.replace(".", "")}`);

  const page = await visit("/client/unreads", { as: bob });
  for (const [address, shown] of [
    ["/client/unreads", "that you cannot read"],
    ["/client/threads", "an answer"],
    ["/client/activity", "an answer"],
    ["/client/later", "No saved messages"],
    ["/client/drafts", "No drafts"],
    ["/client/files", "No files found"],
    [path, "that you cannot read"],
  ] as const) {
    await page.goto(address);
    await expect(page.getByRole("main")).toContainText(shown);
    await expect(page.locator("body")).not.toContainText("confidential");
  }
  await say(page, `hello @${outsider.name} there`);
  await expect(message(page, "hello")).toHaveClass(/plain/);
  await expect(page.getByText("was not notified")).toBeVisible();
  await expect(button(page, "Add them")).toHaveCount(0);

  await say(page, `/dm @${outsider.name} hello`);
  await expect(page.getByText("Guests can write only to people")).toBeVisible();
});

test("a direct conversation says that the other person is deactivated", async ({ server, visit }) => {
  const { ada, bob } = await team(server);
  const { channel } = await server.api(ada, "conversations.open", { users: bob.id });
  await server.admin("user", "deactivate", bob.id);
  const page = await visit(`/client/${channel.id}`, { as: ada });
  await expect(page.getByText("This person is deactivated")).toBeVisible();
});
