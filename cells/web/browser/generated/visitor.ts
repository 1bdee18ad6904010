// A person who clicks, presses keys and loses the network at random, and types a sentence after each step.

import { createHash } from "node:crypto";
import { expect, type Page } from "@playwright/test";
import type { Link } from "../../testing/link";
import type { Person, Server } from "../../testing/server";
import { type Ledger, type Sentence, toUs } from "./ledger";
import { type Box, type Control, pasteLine, readControls, readScreen, type Screen, settle } from "./screen";

const SETTLE_TIMEOUT_MS = 15_000;
/** Each starts with the letter of a shortcut. */
const WORDS = ["eat", "end", "tea", "red", "art", "map", "use"];
const MOVES = ["Tab", "Shift+Tab", "F6", "Shift+F6", "Shift+F6 ArrowUp", "Shift+F6 ArrowUp ArrowUp"];
const KEYS = ["Escape", "Alt+ArrowDown", "Alt+ArrowUp", "Control+k", "Control+Shift+Y"];
/** Controls that discard or move text on purpose, change the meaning of Enter, or lead out of the visit. */
const AVOIDED =
  /^(Delete|Discard|Schedule|Code block|Sign out|Leave|Join|Close conv|Attach|Copy|Turn on|Custom|Browse|People)|call| sending$|^(Cancel|Remove) file/;

export interface Scene {
  seed: number;
  server: Server;
  link: Link;
  ledger: Ledger;
  ada: Person;
  bob: Person;
  /** A private channel, a public one and a direct conversation. */
  channels: [string, string, string];
  /** What Ada may type in the switcher. The last is a person with whom she has no conversation. */
  names: string[];
  /** Whether the visit also pastes, uploads, deletes, uses the switcher and Back, and gets late responses. */
  isExtended: boolean;
}

/** Shows an address without loading the page again. */
export const route = (page: Page, path: string): Promise<void> =>
  page.evaluate((href) => {
    const link = document.body.appendChild(Object.assign(document.createElement("a"), { href }));
    link.click();
    link.remove();
  }, path);

export class Visitor {
  readonly log: string[] = [];
  readonly everLeft = new Set<string>();
  private readonly left = new Set<string>();
  private step = 0;
  private isOnline = true;
  /** Whether the network is only holding the responses. */
  private isLate = false;
  /** Whether keys have moved the focus since the last click or sentence. */
  private hasMoved = false;
  private otherTab?: Page;

  constructor(
    private readonly scene: Scene,
    public page: Page,
  ) {}

  /** Each option has its own random number, so a new control in the client changes few of a seed's choices. */
  private random(option: string): number {
    return createHash("sha256").update(`${this.scene.seed}/${this.step}/${option}`).digest().readUInt32BE() / 2 ** 32;
  }

  private pick<T>(options: T[], name: (option: T) => string = String, weight = (_: T) => 1): T | undefined {
    const score = (option: T): number => this.random(name(option)) ** (1 / weight(option));
    return options.toSorted((a, b) => score(b) - score(a))[0];
  }

  private note(text: string): void {
    this.log.push(`${this.step}: ${text}`);
  }

  async look(): Promise<Screen> {
    const loading = await this.page.evaluate(settle, { isOnline: this.isOnline, timeoutMs: SETTLE_TIMEOUT_MS });
    if (loading) throw new Error(`the page keeps loading: ${loading}`);
    return this.page.evaluate(readScreen);
  }

  async takeStep(): Promise<void> {
    this.step++;
    const screen = await this.look();
    if (screen.hasDialog) await this.leaveDialog();
    else if (this.isAstray(screen)) await this.goHome();
    else await this.act(screen);
    await this.type(await this.look());
  }

  /** Other conversations are shared with other seeds. */
  private isAstray({ channel }: Screen): boolean {
    return channel !== undefined && !this.scene.channels.includes(channel);
  }

  private async goHome(): Promise<void> {
    const channel = this.scene.channels.find((one) => !this.left.has(one));
    this.note(`open ${channel}`);
    await route(this.page, `/client/${channel}`);
  }

  private async act(screen: Screen): Promise<void> {
    const hasThread = this.page.url().includes("thread/");
    const more = Number(this.scene.isExtended);
    const steps: [name: string, weight: number, take: () => Promise<unknown>][] = [
      ["action", 6, () => this.useMessage()],
      ["message", 2, () => this.click("message")],
      ["thread", hasThread ? 8 : 0, () => this.click("thread")],
      ["sidebar", 2, () => this.click("sidebar")],
      ["page", 3, () => this.click("page")],
      ["home", screen.boxes.length > 0 ? 0 : 12, () => this.goHome()],
      ["keys", screen.isInList && this.hasMoved ? 20 : 4, () => this.pressKeys(screen)],
      ["back", Number(hasThread) + more, () => this.goBack()],
      ["reload", 0.7, () => this.reload()],
      ["tab", this.otherTab ? 3 : Number(this.isOnline), () => this.changeTab()],
      ["network", this.isOnline ? 2 : 4, () => (this.isOnline ? this.cut() : this.reconnect())],
      ["late", this.isOnline ? 3 * more : 0, async () => this.holdResponses()],
      ["switch", (this.isOnline ? 1 : 5) * more, () => this.useSwitcher()],
      ["attach", 3 * more, () => this.attach(screen)],
      ["delete", 1.5 * more, () => this.deleteMessage(screen)],
      ["post", 3, () => this.postAsBob(screen)],
      ["membership", this.isOnline ? 0.5 : 4, () => this.changeMembership(screen)],
    ];
    await this.pick(
      steps,
      ([name]) => name,
      ([, weight]) => weight,
    )?.[2]();
  }

  private async click(area: Control["area"]): Promise<Control | undefined> {
    const all = (await this.page.evaluate(readControls)).filter((one) => one.area === area && !AVOIDED.test(one.name));
    const weight = ({ name }: Control): number => (/thread|reaction|More actions|Edit message/.test(name) ? 3 : 1);
    const control = this.pick(all, ({ name }) => name, weight);
    if (!control) return undefined;
    this.note(`click "${control.name}" (${area})`);
    const before = control.name === "Send" ? (await this.look()).boxes : [];
    await this.page.mouse.click(control.x, control.y);
    this.hasMoved = false;
    // A caret within an earlier sentence would split it.
    if (/^(Message |Reply$)/.test(control.name)) await this.page.keyboard.press("Control+End");
    const sent = before.length > 0 && (await this.look()).focused;
    if (sent) this.mark(sent, "sent");
    return control;
  }

  private async useMessage(): Promise<void> {
    const texts = (await this.page.evaluate(readControls)).filter(({ name }) => name.startsWith("text "));
    const message = this.pick(texts, ({ name }) => name);
    if (!message) return;
    this.note(`point at "${message.name}"`);
    await this.page.mouse.move(message.x, message.y);
    await this.click("action");
  }

  /** If the conversation does not open at once, Ada gives up and goes on writing. */
  private async useSwitcher(): Promise<void> {
    const { names } = this.scene;
    const name = this.pick(names, String, (one) => (one === names.at(-1) ? 3 : 1)) ?? "";
    await this.press("Control+k");
    await this.page.getByRole("dialog").getByRole("textbox").fill(name);
    this.note(`choose ${name}`);
    await this.look();
    await this.press("Enter");
    this.hasMoved = false;
    if ((await this.look()).hasDialog) await this.press("Escape");
  }

  private async attach({ focused, channel }: Screen): Promise<void> {
    if (focused?.kind !== "message" || !channel) return;
    const name = `file ${this.code()}`;
    this.note(`attach "${name}"`);
    const picker = this.page.locator(".composer:focus-within input[type=file]");
    await picker.setInputFiles({ name, mimeType: "application/octet-stream", buffer: Buffer.from(name) });
    this.scene.ledger.sentences.push({ text: name, place: focused.place, state: "draft", isFile: true });
  }

  private async deleteMessage({ channel }: Screen): Promise<void> {
    const own = this.page.locator("main > .pane article.plain[aria-label^='Ada,']:not([data-awaits]):visible").last();
    if (!channel || this.left.has(channel) || (await own.count()) === 0) return;
    const us = (await own.getAttribute("data-us")) ?? "";
    const shown = await own.locator(".message-text, .files").allTextContents();
    this.note(`delete "${shown}"`);
    await own.focus();
    await own.getByRole("button", { name: "More actions" }).press("Enter");
    await this.page.getByRole("menuitem", { name: "Delete message" }).click();
    await this.page.getByRole("button", { name: "Delete", exact: true }).click();
    this.hasMoved = false;
    this.scene.ledger.delete(channel, us, shown.join(" "));
  }

  private async leaveDialog(): Promise<void> {
    if (this.random("choose") < 0.75 && (await this.click("dialog"))) return;
    await this.press("Escape");
  }

  private async press(keys: string): Promise<void> {
    this.note(`press ${keys}`);
    for (const key of keys.split(" ")) await this.page.keyboard.press(key);
  }

  private async pressKeys({ focused, isInList }: Screen): Promise<void> {
    const isSteering = isInList && this.hasMoved && (await this.page.locator("article.plain:focus").count()) > 0;
    const arrows = focused?.text ? [] : ["ArrowUp"];
    const keys = this.pick(isSteering ? ["t", "a", "u", "m", "Escape"] : [...MOVES, ...KEYS, ...arrows]) ?? "";
    for (const key of keys.split(" ")) {
      const now = (await this.page.evaluate(readScreen)).focused;
      // With a waiting message, the key would take that back.
      if (key === "ArrowUp" && (now?.text || (now && (await this.page.locator("article.pending").count())))) return;
      this.hasMoved ||= /Tab|F6/.test(key) || (key === "ArrowUp" && !now);
      await this.press(key);
    }
  }

  private async goBack(): Promise<void> {
    // Back passes over a closed dialog's entry, which has the current address. It must not leave the client.
    const earlier = "navigation.entries().slice(0, navigation.currentEntry.index)";
    if (!(await this.page.evaluate(`${earlier}.findLast(({ url }) => url !== location.href)?.sameDocument`))) return;
    this.note("go back");
    await this.page.goBack();
  }

  /** Without a network, the page is closed first and opened when the network is back. */
  private async reload(): Promise<void> {
    this.note("reload");
    const url = this.page.url();
    if (!this.isOnline) {
      await this.page.goto("about:blank");
      await this.restoreNetwork();
    }
    await this.page.goto(url);
    await this.page.locator(".sidebar .workspace").waitFor({ state: "attached" });
    this.hasMoved = false;
  }

  private async changeTab(): Promise<void> {
    const [old, isNew] = [this.page, !this.otherTab];
    const closes = !isNew && this.random("close") < 0.5;
    this.note(isNew ? "open a tab" : closes ? "close the tab" : "change tabs");
    this.page = this.otherTab ?? (await old.context().newPage());
    this.otherTab = closes ? undefined : old;
    if (isNew) await this.page.goto(old.url());
    // Playwright lets every tab keep the focus.
    await (closes ? old.close() : old.evaluate(() => dispatchEvent(new Event("blur"))));
    await this.page.bringToFront();
    // Keys may have moved the focus when this tab was last in front.
    this.hasMoved = !isNew;
  }

  private async cut(): Promise<void> {
    const isDeaf = this.random("deaf") < 0.3;
    this.note(isDeaf ? "lose the responses" : "cut the network");
    if (isDeaf) this.scene.link.loseResponses();
    else this.scene.link.cut();
    this.isOnline = false;
  }

  private holdResponses(): void {
    this.note("hold the responses");
    this.scene.link.holdResponses();
    this.isOnline = false;
    this.isLate = true;
  }

  private async restoreNetwork(): Promise<void> {
    this.note("restore the network");
    this.isOnline = true;
    if (this.isLate) {
      this.isLate = false;
      return this.scene.link.releaseResponses();
    }
    this.scene.link.restore();
    for (const tab of this.page.context().pages()) {
      await tab.evaluate(() => {
        window.traffic.isConnected = false;
        dispatchEvent(new Event("online"));
      });
    }
  }

  /** What arrives now must move neither the screen nor the focus, unless it takes their conversation away. */
  async reconnect(): Promise<void> {
    if (this.isOnline) return;
    const place = ({ focused, hasDialog }: Screen) => ({ url: this.page.url(), box: focused?.place, hasDialog });
    const screen = await this.look();
    const before = place(screen);
    await this.restoreNetwork();
    await this.awaitMembership();
    const after = place(await this.look());
    // A conversation that could not be loaded gets its message box only now.
    if (!this.everLeft.has(screen.channel ?? ""))
      expect(after, "a late response has moved the screen").toEqual({ ...before, box: before.box ?? after.box });
  }

  private async postAsBob({ channel = this.scene.channels[0] }: Screen): Promise<void> {
    const { ledger, bob } = this.scene;
    const roots = ledger.posted.filter(
      (one) => one.channel === channel && !one.isReply && !ledger.deleted.has(toUs(one.ts)),
    );
    const root = this.random("reply") < 0.5 ? this.pick(roots, ({ text }) => text) : undefined;
    this.note(root ? `Bob replies to "${root.text}"` : "Bob posts");
    await ledger.post(bob, channel, `News ${this.code().toUpperCase()}`, root?.ts);
  }

  private async changeMembership({ channel = "" }: Screen): Promise<void> {
    const { server, ada, bob, channels } = this.scene;
    if (!channels.slice(0, 2).includes(channel)) return;
    const returns = this.left.delete(channel);
    this.note(`Bob ${returns ? "adds Ada to" : "removes Ada from"} ${channel}`);
    if (returns) await server.api(bob, "conversations.invite", { channel, users: ada.id });
    else await server.api(bob, "conversations.kick", { channel, user: ada.id });
    if (!returns) for (const set of [this.left, this.everLeft]) set.add(channel);
    if (this.isOnline) await this.awaitMembership();
  }

  /** A box that disappears in the middle of a sentence cannot hold all of it. */
  private async awaitMembership(): Promise<void> {
    const { channel = "" } = await this.look();
    if (!this.everLeft.has(channel)) return;
    await expect(this.page.locator("main > .pane > .composer")).toHaveCount(this.left.has(channel) ? 0 : 1);
    if (this.left.has(channel)) await this.checkRefused(channel);
  }

  /** What the server has refused after a removal stays on screen, even if the channel does not. */
  private async checkRefused(channel: string): Promise<void> {
    const { ledger, bob, channels } = this.scene;
    if (channel === channels[0]) await expect(this.page.locator(".message-list")).toHaveCount(0);
    const sent = ledger.sentences.filter(({ place, state }) => place === `${channel}/0` && state === "sent");
    const lost = async (): Promise<string[]> => {
      const found = JSON.stringify(await ledger.read(bob, channel)) + (await this.page.locator("main").textContent());
      return sent.map(({ text }) => text).filter((text) => !found.includes(text));
    };
    await expect.poll(lost, "sentences that are neither posted nor shown").toEqual([]);
  }

  /** Two letters that no other step has. */
  private code(): string {
    return String.fromCharCode(122 - Math.floor(this.step / 26), 97 + (this.step % 26));
  }

  private mark({ place }: Box, state: Sentence["state"]): void {
    for (const one of this.scene.ledger.sentences) if (one.place === place && one.state === "draft") one.state = state;
  }

  private async type(screen: Screen): Promise<void> {
    const { apparent, focused, isInList } = screen;
    if (apparent.length === 0 || this.isAstray(screen) || (!focused && isInList && this.hasMoved)) return;
    // A search for a sentence would leave nothing to choose.
    if (screen.hasDialog && this.random("search") < 0.7) return;
    const text = `${this.pick(WORDS)} ${this.code()}`;
    const pastes = this.scene.isExtended && this.random("paste") < 0.2;
    const isPasted = pastes && (await this.page.evaluate(pasteLine, `${text} `));
    this.note(`${isPasted ? "paste" : "type"} "${text}"`);
    if (!isPasted) await this.page.keyboard.type(`${text} `);
    const { boxes } = await this.page.evaluate(readScreen);
    const box = boxes.find((one) => one.text.includes(text) && apparent.some(({ place }) => place === one.place));
    if (!box)
      throw new Error(`"${text}" is not in ${JSON.stringify(apparent)}; the boxes are ${JSON.stringify(boxes)}`);
    if (box.kind === "field") return;
    if (isPasted && !box.text.includes(`  ${text}`)) throw new Error(`"${text}" has lost its indent: "${box.text}"`);
    if (!box.text.trimEnd().endsWith(text)) throw new Error(`"${text}" is not at the caret: "${box.text}"`);
    if (box.kind === "message") this.hasMoved = false;
    this.scene.ledger.sentences.push({ text, place: box.place, state: "draft" });
    const sends = this.random("send") < 0.6 && (box.kind === "message" || this.isOnline);
    if (!sends && box.kind === "message") return;
    await this.press(sends ? "Enter" : "Escape");
    this.mark(box, sends ? "sent" : "abandoned");
  }
}
