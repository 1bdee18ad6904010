import { startApp } from "../testing/app";
import { button, composer, expect, message, say, team, test } from "./fixtures";

const plain = (text: string) => ({ type: "plain_text", text });
const option = (value: string) => ({ text: plain(value), value });
const input = (id: string, element: object) => ({
  type: "input",
  block_id: id,
  label: plain(id),
  element: { action_id: "value", ...element },
});

test("an app's slash command, button, menus and modal work", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  const app = await startApp(server, "deploy");
  try {
    await server.api(ada, "conversations.invite", { channel, users: app.id });
    const page = await visit(path, { as: ada });
    await composer(page).fill("/dep");
    await expect(page.getByRole("option")).toContainText("Start a deployment");
    await say(page, "/deploy web now");
    expect(await app.next({ text: "On my way" })).toMatchObject({ command: "/deploy", text: "web now" });
    await expect(message(page, "On my way")).toContainText("Only visible to you");
    await say(page, "/unknown");
    await expect(page.getByRole("alert")).toContainText("No app has this command");

    const elements = [
      { type: "button", action_id: "open", text: plain("Configure"), value: "42" },
      {
        type: "static_select",
        action_id: "region",
        placeholder: plain("Region"),
        options: ["north", "south"].map(option),
      },
      { type: "external_select", action_id: "tag", placeholder: plain("Tag"), min_query_length: 2 },
    ];
    await server.post(app, channel, "Ready", { blocks: [{ type: "actions", elements }] });
    await button(page, "Region").click();
    await page.getByRole("option", { name: "south" }).click();
    expect((await app.next()).actions).toMatchObject([{ action_id: "region", selected_option: { value: "south" } }]);
    await button(page, "Tag").click();
    await page.getByLabel("Type to search").fill("v1");
    expect(await app.next({ options: [option("v1.2")] })).toMatchObject({ type: "block_suggestion", value: "v1" });
    await page.getByRole("option", { name: "v1.2" }).click();
    expect((await app.next()).actions).toMatchObject([{ selected_option: { value: "v1.2" } }]);

    await button(page, "Configure").click();
    const { actions, trigger_id } = await app.next();
    expect(actions).toMatchObject([{ action_id: "open", value: "42" }]);
    const blocks = [
      input("Reason", { type: "plain_text_input" }),
      input("Checks", { type: "checkboxes", options: [option("smoke")] }),
    ];
    await server.api(app, "views.open", {
      trigger_id,
      view: { type: "modal", title: plain("Deploy"), submit: plain("Go"), blocks },
    });
    await button(page, "Go").click();
    await expect(page.getByText("This field is required.")).toHaveCount(2);
    await page.getByLabel("Reason").fill("no");
    await page.getByLabel("smoke").check();
    await button(page, "Go").click();
    await app.next({ response_action: "errors", errors: { Reason: "Say more" } });
    await expect(page.getByRole("dialog").getByRole("alert")).toHaveText("Say more");
    await page.getByLabel("Reason").fill("a fix");
    await button(page, "Go").click();
    const values = {
      Reason: { value: { value: "a fix" } },
      Checks: { value: { selected_options: [{ value: "smoke" }] } },
    };
    expect((await app.next()).view.state.values).toMatchObject(values);
    await expect(page.getByRole("dialog")).toHaveCount(0);
  } finally {
    app.close();
  }
});

test("a streamed message grows in place", async ({ server, visit }) => {
  const { ada, channel, path } = await team(server);
  const app = await startApp(server, "writer");
  app.close();
  await server.api(ada, "conversations.invite", { channel, users: app.id });
  const page = await visit(path, { as: ada });
  const { ts } = await server.api(app, "chat.startStream", { channel, markdown_text: "Rolling **out" });
  const streamed = message(page, "Rolling");
  await expect(streamed).toHaveAttribute("aria-busy", "true");
  await server.api(app, "chat.appendStream", { channel, ts, markdown_text: `**\n\n${"- step\n".repeat(40)}- done` });
  await expect(streamed.locator("strong")).toHaveText("out");
  await expect(streamed.getByText("done")).toBeInViewport();
  await server.api(app, "chat.stopStream", { channel, ts });
  await expect(streamed).not.toHaveAttribute("aria-busy", "true");
});
