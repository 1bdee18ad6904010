// A new user sets up a workspace. After the command that starts the server, everything happens in the browser.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startProvider } from "../testing/provider";
import { Server } from "../testing/server";
import { choose, finish, openPage, row } from "./administration";
import { button, expect, message, say, test } from "./fixtures";

const PASSWORD = "a long password";

test("from the first link to single sign-on, without a terminal", async ({ visit }) => {
  // The setting is needed only because this provider is on loopback.
  const server = await Server.start(["serve", "--set", "outbound.private=true"]);
  const starting = startProvider();
  try {
    const owner = await visit(readFileSync(join(server.directory, "data/sign-in-link"), "utf8").trim());
    await button(owner, "Sign in").click();
    await owner.getByLabel("New password").fill(PASSWORD);
    await button(owner, "Save password").click();
    await openPage(owner, "Administration");
    await choose(owner, "@admin", "Rename");
    await finish(owner, "Save", { "Full name": "Olga" });
    await openPage(owner, "General");
    await owner.getByLabel("Workspace name").fill("Acme Labs");
    await button(owner, "Rename").click();
    await expect(owner).toHaveTitle(/Acme Labs/);

    await openPage(owner, "People");
    await button(owner, "Invite people").click();
    await button(owner, "Create invitation link").click();
    const grace = await visit(await owner.getByLabel("Invitation link").inputValue());
    await finish(owner, "Close");
    await expect(grace.getByRole("heading")).toContainText("Acme Labs");
    await grace.getByLabel("Full name").fill("Grace");
    await grace.getByLabel("User name").fill("grace");
    await grace.getByLabel("Password").fill(PASSWORD);
    await button(grace, "Join").click();
    await choose(owner, "@grace", "Change role");
    await owner.getByRole("radio", { name: /^Administrator/ }).check();
    await finish(owner, "Save");

    const provider = await starting;
    await provider.addPerson("ann");
    await openPage(owner, "Single sign-on");
    const client = await provider.register(await owner.getByLabel("Redirect URL").inputValue());
    await owner.getByLabel("Issuer URL").fill(provider.issuer);
    await owner.getByLabel("Client ID").fill(client.client_id);
    await owner.getByLabel("Client secret").fill(client.client_secret);
    await owner.getByLabel("Name on the sign-in button").fill("Acme ID");
    await owner.getByLabel("Create accounts").check();
    await owner.getByLabel("Email domains").fill("example.com");
    await button(owner, "Save provider").click();
    await expect(button(owner, "Link my account")).toBeVisible();

    const ann = await visit(server.url);
    await button(ann, "Continue with Acme ID").click();
    await provider.signIn(ann, "ann");
    await say(ann, "Hello from the provider");

    const laptop = await visit(server.url);
    await laptop.getByLabel("User name").fill("admin");
    await laptop.getByLabel("Password").fill(PASSWORD);
    await button(laptop, "Sign in").click();
    await expect(message(laptop, "Hello from the provider")).toContainText("ann Example");

    await openPage(grace, "Administration");
    await openPage(grace, "Audit log");
    await expect(row(grace, /renamed the|made|configured|in with single/)).toContainText([
      "ann Example signed in with single sign-on",
      "Olga configured single sign-on",
      "Olga made Grace an administrator",
      "Olga renamed the workspace",
    ]);
  } finally {
    await Promise.all([server.stop(), starting.then((provider) => provider.stop())]);
  }
});
