// An OpenID Connect provider on loopback: oidc-provider-mock, or Keycloak if WAGGLE_KEYCLOAK is set.
// A server reaches it only with `--set outbound.private=true`.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Page } from "@playwright/test";

const PASSWORD = "provider password";

export interface Provider {
  issuer: string;
  register(redirectUrl: string): Promise<{ client_id: string; client_secret: string }>;
  /** Adds "NAME Example", whose verified address is NAME@example.com. */
  addPerson(name: string): Promise<unknown>;
  /** Completes the provider's sign-in page. */
  signIn(page: Page, name: string): Promise<void>;
  stop(): Promise<void>;
}

/** Runs a script of tests/servers until it prints its URL. */
async function launch(script: string, argument: string) {
  const child = spawn(resolve("../../tests/servers", script), [argument], { stdio: ["ignore", "pipe", "pipe"] });
  const ended = once(child, "exit");
  const errors: string[] = [];
  child.stderr.on("data", (text) => errors.push(String(text)));
  const url = await new Promise<string>((ready, failed) => {
    createInterface({ input: child.stdout }).on("line", (line) => {
      const found = /http:\/\/127\.0\.0\.1:\d+/.exec(line);
      if (found) ready(found[0]);
    });
    ended.then(() => failed(new Error(`${script} ended before it was ready:\n${errors.join("")}`)), failed);
  });
  const stop = async () => {
    // The script of Keycloak passes this signal on to the server. SIGKILL would leave that running.
    child.kill("SIGTERM");
    await ended;
  };
  return { url, stop };
}

async function send(method: string, url: string, body: object, more: object = {}): Promise<Response> {
  const headers = { "content-type": "application/json", ...more };
  const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${method} ${url} failed: ${await response.text()}`);
  return response;
}

async function startMock(): Promise<Provider> {
  const { url, stop } = await launch("sso/run", "provider");
  return {
    issuer: url,
    register: async (redirect) => (await send("POST", `${url}/oauth2/clients`, { redirect_uris: [redirect] })).json(),
    addPerson: (name) =>
      send("PUT", `${url}/users/${name}`, {
        name: `${name} Example`,
        email: `${name}@example.com`,
        email_verified: true,
      }),
    async signIn(page, name) {
      await page.locator("input[name=sub]").fill(name);
      await page.getByRole("button", { name: "Authorize", exact: true }).click();
    },
    stop,
  };
}

async function startKeycloak(): Promise<Provider> {
  const directory = mkdtempSync(join(tmpdir(), "waggle-keycloak-"));
  const { url, stop } = await launch("keycloak/run", directory);
  const issuer = `${url}/realms/master`;
  const create = async (kind: string, resource: object) => {
    const body = new URLSearchParams("grant_type=password&client_id=admin-cli&username=admin&password=admin");
    const grant = await (await fetch(`${issuer}/protocol/openid-connect/token`, { method: "POST", body })).json();
    await send("POST", `${url}/admin/realms/master/${kind}`, resource, {
      authorization: `Bearer ${grant.access_token}`,
    });
  };
  return {
    issuer,
    async register(redirect) {
      const [clientId, secret] = ["waggle", "a secret+with/signs"];
      const attributes = { "pkce.code.challenge.method": "S256" };
      await create("clients", { clientId, secret, publicClient: false, redirectUris: [redirect], attributes });
      return { client_id: clientId, client_secret: secret };
    },
    addPerson: (name) =>
      create("users", {
        username: name,
        firstName: name,
        lastName: "Example",
        email: `${name}@example.com`,
        emailVerified: true,
        enabled: true,
        credentials: [{ type: "password", value: PASSWORD }],
      }),
    async signIn(page, name) {
      await page.locator("#username").fill(name);
      await page.locator("#password").fill(PASSWORD);
      await page.locator("#kc-login").click();
    },
    stop: () => stop().then(() => rmSync(directory, { recursive: true, force: true })),
  };
}

export const startProvider = process.env.WAGGLE_KEYCLOAK ? startKeycloak : startMock;
