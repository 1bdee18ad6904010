// Drives Debian's WebKit and Firefox through WebDriver. Playwright needs its own patched builds of these browsers.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "@playwright/test";
import type { Untyped } from "./server";

const COMMAND_TIMEOUT_MS = 60_000;
const ELEMENT_TIMEOUT_MS = 15_000;
/** An element that keeps its place for this many frames has stopped moving. */
const STILL_FRAMES = 3;
export const CONTROL = "\uE009";
export const [BACKSPACE, ENTER, ESCAPE] = ["\uE003", "\uE007", "\uE00C"];

const FIREFOX_PREFERENCES = {
  "services.settings.server": "data:,#remote-settings-dummy/v1",
  "network.trr.mode": 5,
  "network.dns.disablePrefetch": true,
  "network.proxy.failover_direct": false,
  "network.proxy.allow_bypass": false,
  "network.captive-portal-service.enabled": false,
  "network.connectivity-service.enabled": false,
  "dom.push.connection.enabled": false,
  "toolkit.telemetry.enabled": false,
  "datareporting.usage.uploadEnabled": false,
  "browser.region.update.enabled": false,
  "browser.newtabpage.enabled": false,
  "media.gmp-manager.updateEnabled": false,
  "dom.ipc.processPrelaunch.enabled": false,
};

/** Each browser sends whatever is not for loopback to `proxy`, which refuses it. */
const ENGINES = {
  WebKit: (proxy: number) => ({
    program: "WebKitWebDriver",
    args: [],
    capabilities: {
      "webkitgtk:browserOptions": {
        args: ["--automation", `--proxy=http://127.0.0.1:${proxy}`, "--ignore-host=127.0.0.1", "--geometry=1280x800"],
      },
    },
  }),
  Firefox: (proxy: number) => ({
    program: "../../tests/servers/geckodriver",
    args: ["run", "--websocket-port=0"],
    capabilities: {
      "moz:firefoxOptions": {
        binary: "/usr/bin/firefox-esr",
        args: ["-headless"],
        // The capability `proxy` would apply only after the browser has started.
        prefs: {
          ...FIREFOX_PREFERENCES,
          "network.proxy.type": 1,
          "network.proxy.http": "127.0.0.1",
          "network.proxy.http_port": proxy,
          "network.proxy.ssl": "127.0.0.1",
          "network.proxy.ssl_port": proxy,
        },
      },
    },
  }),
};

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** Runs in the page. */
async function untilStill(selector: string, frames: number): Promise<void> {
  let last = "";
  for (let still = 0; still < frames;) {
    await new Promise(requestAnimationFrame);
    const place = JSON.stringify(document.querySelector(selector)?.getBoundingClientRect() ?? null);
    still = place === last ? still + 1 : 0;
    last = place;
  }
}

/** Runs in the page. Records what the next press of the mouse reaches, if that is not the element. */
function recordMiss(selector: string): void {
  const record = (event: Event): void => {
    const target = event.target as Element;
    if (!target.closest(selector)) sessionStorage.setItem("miss", (target.cloneNode() as Element).outerHTML);
  };
  addEventListener("pointerdown", record, { capture: true, once: true });
}

export class Driver {
  private readonly proxy = createServer((socket) => socket.destroy());
  private readonly directory = mkdtempSync(join(tmpdir(), "waggle-browser-"));
  private child?: ChildProcess;
  private url = "";

  async start(engine: keyof typeof ENGINES): Promise<void> {
    const { program, args, capabilities } = ENGINES[engine](await listen(this.proxy));
    // WebKit's driver cannot report a port of its own choice.
    const placeholder = createServer();
    const port = await listen(placeholder);
    await once(placeholder.close(), "close");
    const settings = {
      TMPDIR: this.directory,
      WEBKIT_DISABLE_COMPOSITING_MODE: "1",
      MOZ_REMOTE_SETTINGS_DEVTOOLS: "1",
    };
    this.child = spawn(program, [...args, "--host=127.0.0.1", `--port=${port}`], {
      env: { ...process.env, ...settings },
      stdio: "ignore",
      detached: true,
    });
    await once(this.child, "spawn");
    this.url = `http://127.0.0.1:${port}`;
    await expect(() => this.command("status")).toPass({ timeout: COMMAND_TIMEOUT_MS });
    const alwaysMatch = { ...capabilities, timeouts: { implicit: ELEMENT_TIMEOUT_MS } };
    const { sessionId } = await this.command("session", { capabilities: { alwaysMatch } });
    this.url += `/session/${sessionId}`;
  }

  /** Ends the driver's process group, which includes the browser, even if either hangs. */
  async stop(): Promise<void> {
    this.proxy.close();
    if (this.child?.pid && this.child.exitCode === null && this.child.signalCode === null) {
      process.kill(-this.child.pid, "SIGKILL");
      await once(this.child, "exit");
    }
    rmSync(this.directory, { recursive: true, force: true });
  }

  async command(path: string, body?: object): Promise<Untyped> {
    const post = body && {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    const response = await fetch(`${this.url}/${path}`, { ...post, signal: AbortSignal.timeout(COMMAND_TIMEOUT_MS) });
    const { value } = await response.json();
    if (!response.ok)
      throw new Error(`WebDriver's ${path} ${post?.body ?? ""} failed: ${value.error}: ${value.message}`);
    return value;
  }

  /** Runs a function in the page. */
  evaluate<Args extends unknown[], Result>(run: (...args: Args) => Result, ...args: Args): Promise<Result> {
    return this.command("execute/sync", { script: `return (${run})(...arguments)`, args });
  }

  /** Waits for an element. */
  find(selector: string): Promise<object> {
    return this.command("element", { using: "css selector", value: selector });
  }

  texts(selector: string): Promise<string[]> {
    return this.evaluate((all) => [...document.querySelectorAll(all)].map((one) => one.textContent), selector);
  }

  /** Waits until an element has stopped moving. The pointer would otherwise go to where it was. */
  async hover(selector: string, ...then: object[]): Promise<void> {
    const origin = await this.find(selector);
    await this.evaluate(untilStill, selector, STILL_FRAMES);

    const actions = [{ type: "pointerMove", origin, x: 0, y: 0 }, ...then];
    await this.command("actions", { actions: [{ type: "pointer", id: "mouse", actions }] });
  }

  /** Fails if the click reaches another element. */
  async click(selector: string): Promise<void> {
    await this.evaluate(recordMiss, selector);
    await this.hover(selector, { type: "pointerDown", button: 0 }, { type: "pointerUp", button: 0 });
    expect(await this.evaluate(() => sessionStorage.getItem("miss")), `the click on ${selector}`).toBeNull();
  }

  /** Keeps a modifier pressed during other steps. */
  async holding(value: string, steps: () => Promise<void>): Promise<void> {
    const act = (type: string) =>
      this.command("actions", { actions: [{ type: "key", id: "keyboard", actions: [{ type, value }] }] });
    await act("keyDown");
    await steps();
    await act("keyUp");
  }

  /** Presses keys, wherever the focus is. */
  async type(keys: string): Promise<void> {
    const actions = [...keys].flatMap((value) => ["keyDown", "keyUp"].map((type) => ({ type, value })));
    await this.command("actions", { actions: [{ type: "key", id: "keyboard", actions }] });
  }
}
