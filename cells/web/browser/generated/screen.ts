// What a visitor can see of a page. These functions run in the browser, and use none of the client's state.

/** A text field. `place` is `CHANNEL/THREAD` for a message box, the message's time for an edit, or else its label. */
export interface Box {
  kind: "message" | "edit" | "field";
  place: string;
  text: string;
}

export interface Control {
  name: string;
  area: "dialog" | "action" | "message" | "thread" | "sidebar" | "page";
  x: number;
  y: number;
}

export interface Screen {
  channel?: string;
  hasDialog: boolean;
  /** Whether the focus is where letters can be shortcuts. */
  isInList: boolean;
  focused?: Box;
  /** The box with the caret, or else the message boxes around the focus. */
  apparent: Box[];
  boxes: Box[];
}

declare global {
  interface Window {
    traffic: { requests: number; writes: number; commands: Set<string>; isConnected: boolean };
  }
}

/** Follows the page's requests, socket and stored files, so that a step can wait for them instead of for a fixed time. */
export function watchTraffic(): void {
  const traffic = { requests: 0, writes: 0, commands: new Set<string>(), isConnected: false };
  const send = fetch;
  window.traffic = traffic;
  window.fetch = (...request) => {
    traffic.requests++;
    return send(...request).finally(() => traffic.requests--);
  };
  const { put } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.put = function (...values) {
    traffic.writes++;
    for (const end of ["complete", "abort"]) this.transaction.addEventListener(end, () => traffic.writes--);
    return put.apply(this, values);
  };
  window.WebSocket = class extends WebSocket {
    constructor(url: string | URL, protocols?: string | string[]) {
      super(url, protocols);
      traffic.isConnected = false;
      traffic.commands.clear();
      this.addEventListener("message", ({ data }) => {
        const { re, welcome } = JSON.parse(data);
        traffic.isConnected ||= Boolean(welcome);
        traffic.commands.delete(String(re));
      });
    }

    override send(text: string): void {
      const { id, open } = JSON.parse(text);
      if (open) traffic.commands.add(String(id));
      super.send(text);
    }
  };
}

/** Waits for two frames in which nothing is loading. Returns what is still loading at the timeout. */
export async function settle({ isOnline, timeoutMs }: { isOnline: boolean; timeoutMs: number }): Promise<string> {
  const endMs = Date.now() + timeoutMs;
  for (let calm = 0; calm < 2;) {
    await new Promise(requestAnimationFrame);
    const { writes, commands, isConnected } = window.traffic;
    const requests = window.traffic.requests + commands.size;
    const busy = document.querySelector(".skeleton, .editor [aria-busy=true]")?.parentElement?.className;
    calm = writes > 0 || (isOnline && (requests > 0 || !isConnected || busy !== undefined)) ? 0 : calm + 1;
    if (Date.now() > endMs) return JSON.stringify({ requests, writes, isConnected, busy });
  }
  return "";
}

export function readScreen(): Screen {
  const focus = document.activeElement ?? document.body;
  const dialog = [...document.querySelectorAll("dialog[open]")].at(-1);
  const channelOf = (path = "") => path.match(/^\/(?:client|archives)\/([A-Z]\w+)/)?.[1];
  const channel = channelOf(location.pathname);
  const describe = (field: HTMLElement): Box => {
    const text = (field as HTMLInputElement).value ?? field.textContent;
    if (field.closest(".editor.inline"))
      return { kind: "edit", place: field.closest("article")?.dataset.us ?? "", text };
    if (!field.closest(".composer")) return { kind: "field", place: field.ariaLabel ?? field.id, text };
    if (channel) {
      const thread = field.closest(".thread") && location.href.match(/thread(?:\/|_ts=)([\d.]+)/)?.[1];
      return { kind: "message", place: `${channel}/${thread?.replace(".", "") ?? 0}`, text };
    }
    const root = field.closest(":has(article[data-us])")?.querySelector<HTMLElement>("article[data-us]");
    const link = root?.querySelector<HTMLAnchorElement>("a.time");
    return { kind: "message", place: `${channelOf(link?.pathname)}/${root?.dataset.us}`, text };
  };
  const selector = "textarea, [contenteditable=true], input:is(:not([type]), [type=text], [type=search])";
  const fields = [...(dialog ?? document).querySelectorAll<HTMLElement>(selector)].filter((one) =>
    one.checkVisibility({ visibilityProperty: true }),
  );
  const focused = fields.find((one) => one === focus);
  const around = focus.closest("select, .pane") ?? document;
  const apparent = focused ? [focused] : fields.filter((one) => one.closest(".composer") && around.contains(one));
  return {
    channel,
    hasDialog: Boolean(dialog),
    isInList: Boolean(focus.closest("article, .sidebar")),
    focused: focused && describe(focused),
    apparent: apparent.map(describe),
    boxes: fields.map(describe),
  };
}

/** Returns the controls that a click would reach. In a dialog with a form, that is only the button that closes it. */
export function readControls(): Control[] {
  const areas = {
    dialog: "dialog",
    action: ".message-actions",
    message: "article",
    thread: ".thread .page-header, .thread .toggle",
    sidebar: ".sidebar",
    page: "body",
  };
  const selector = document.querySelector("dialog[open]")
    ? "dialog :is([role=menuitem], [role=option], .emoji-grid:first-of-type button, .dialog-title button)"
    : "button:enabled, a[href^='/client'], a[href^='/archives'], .toggle, .message-input, article .message-text";
  return [...document.querySelectorAll<HTMLElement>(selector)].flatMap((one) => {
    const { left, top, width, height } = one.getBoundingClientRect();
    const [x, y] = [left + Math.min(width / 2, 40), top + height / 2];
    if (!one.contains(document.elementFromPoint(x, y))) return [];
    const area = Object.entries(areas).find(([, within]) => one.closest(within))?.[0] as Control["area"];
    // Times and counts differ from run to run.
    const name = (one.ariaLabel ?? one.textContent).replace(/\d+|\s[AP]M/g, "").trim();
    return { name: one.matches(".message-text") ? `text ${name}` : name, area, x, y };
  });
}

/** Returns the content that two browsers of the same person must agree on. */
export function readContent(): string[] {
  const parts = ".message-text, .reactions [aria-pressed], .thread-summary strong, .saved-flag, .pinned";
  const messages = [...document.querySelectorAll<HTMLElement>("article.plain")].map((one) =>
    [one.dataset.us, ...[...one.querySelectorAll(parts)].map((part) => part.ariaLabel ?? part.textContent)].join(" | "),
  );
  const others = [...document.querySelectorAll(".sidebar [data-channel] bdi, .read-only, main h1")];
  const drafts = [...document.querySelectorAll<HTMLInputElement>(".composer .message-input")].flatMap(
    (one) => (one.value ?? one.textContent).match(/[a-z]+/g) ?? [],
  );
  return [...messages, ...others.map((one) => one.textContent), drafts.join(" ")];
}

/** Pastes an indented line of a page that preserves its spaces. Returns false unless the rich editor has the focus. */
export function pasteLine(line: string): boolean {
  const box = document.activeElement;
  if (!box?.matches("[contenteditable=true]")) return false;
  const clipboardData = new DataTransfer();
  clipboardData.setData("text/plain", `.\n  ${line}`);
  clipboardData.setData("text/html", `<span style="white-space: pre-wrap">.\n  ${line}</span>`);
  box.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
  return true;
}
