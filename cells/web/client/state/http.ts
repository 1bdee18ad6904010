// Requests to the server: the cookie routes under /web/, and the Web API with a short-lived token.

import { signal, untracked } from "@preact/signals";
import { Backoff, newKey } from "@waggle/client";
import { language, t } from "../ui/i18n";
import { forgetCopy } from "./copies";
import { checkRegion, inRegion, learnRegions, requestSignal } from "./regions";
import { chooseWorkspace, tabWorkspace } from "./tab";
import type { SlackUser } from "./users";

const ATTEMPTS_MAX = 5;
const REQUEST_TIMEOUT_MS = 30_000;
const TOKEN_MARGIN_S = 60;
/** The server logs a wrong clock from the same difference. */
const CLOCK_OFFSET_MAX_MS = 300_000;

export interface Session {
  token: string;
  expires_in: number;
  has_password: boolean;
  needs_current_password?: boolean;
  should_set_password?: boolean;
  has_mail?: boolean;
  has_calls?: boolean;
  region_origins?: string[];
  team: { id: string; name: string; domain: string };
  user: SlackUser;
}

export const session = signal<Session | undefined>(undefined);
/** The socket closes before a sign-out is answered. The page must stay until it has removed its drafts. */
export const isSigningOut = signal(false);
/** The server's time at the last request, in ms, if this device's clock differed from it. */
export const serverTimeIfOff = signal<number | undefined>(undefined);
/** Whether the server has warned that a timer which the user has just set will be late. */
export const isTimerLate = signal(false);
let tokenUntilMs = 0;
/** False while the page shows only its offline copy. */
export const hasBooted = signal(false);
let boot: (() => Promise<void>) | undefined;
let booting: Promise<void> | undefined;

/** Makes the socket and the Web API wait for `load`. History that is read before its cursors could miss events. */
export function bootWith(load: () => Promise<void>): void {
  boot = load;
}

export const myId = () => session.peek()?.user.id ?? "";

/** A failed request. `code` is the server's error, or `unreachable`. */
export class RequestError extends Error {
  constructor(
    readonly code: string,
    /** A sentence from the server that can be shown. */
    readonly sentence?: string,
  ) {
    super(sentence ?? code);
  }
}

/** The server adds this notice to its pages. One from the browser's cache lacks it. */
function showRehearsal(): void {
  if (document.querySelector(".rehearsal")) return;
  const textContent = t("Rehearsal: this is a copy, not the real server.");
  document.body.append(Object.assign(document.createElement("p"), { className: "rehearsal", textContent }));
}

async function post<Result>(path: string, init: RequestInit): Promise<Result> {
  const body = await fetch(
    untracked(() => inRegion(path)),
    { method: "POST", signal: requestSignal(REQUEST_TIMEOUT_MS), ...init },
  )
    .then((response) => {
      if (response.headers.has("waggle-rehearsal")) showRehearsal();
      return response.json();
    })
    .catch(() => ({ error: "unreachable" }));
  if (["unreachable", "service_unavailable"].includes(body.error)) checkRegion();
  if (body.warning?.includes("clock_paused")) isTimerLate.value = true;
  if (!body.ok)
    throw new RequestError(body.error, body.message ?? (body.error === "invalid_query" ? body.errors?.[0] : undefined));
  return body;
}

/** Repeats a request that is safe to repeat while it fails for a passing reason, such as a failover. */
export async function retrying<Result>(request: () => Promise<Result>): Promise<Result> {
  const backoff = new Backoff({ initialMs: 300 });
  const passing = ["unreachable", "service_unavailable", "internal_error", "token_expired"];
  let inDoubt: RequestError | undefined;
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (["unreachable", "internal_error"].includes(error.code)) inDoubt = error;
      // A passing refusal says nothing about an earlier attempt that got no answer.
      if (error.code === "ratelimited") throw inDoubt ?? error;
      if (!passing.includes(error.code)) throw error;
      if (attempt === ATTEMPTS_MAX) throw inDoubt ?? error;
      if (error.code === "token_expired") tokenUntilMs = 0;
      await new Promise((resolve) => setTimeout(resolve, backoff.next()));
    }
  }
}

/** Selects this tab's session among the browser's cookies. */
export const workspaceHeader = (team = tabWorkspace()) => ({ "waggle-workspace": team });

/** Calls a cookie route, by default in this tab's workspace. */
export function web<Result>(route: string, body: object = {}, team?: string): Promise<Result> {
  return post(`/web/${route}`, {
    headers: { "content-type": "application/json", "accept-language": language, ...workspaceHeader(team) },
    body: JSON.stringify(body),
    credentials: "include",
  });
}

/** Calls a route that describes the session, and compares the two clocks. */
export async function webSession<Result>(route: "boot" | "token"): Promise<Result> {
  const sentMs = Date.now();
  const answer = await web<Result & { clock_ms?: number }>(route, { clock_ms: sentMs });
  // The device may have slept during the request, so any time between its start and its end is right.
  const serverMs = answer.clock_ms ?? sentMs;
  const isOff = serverMs < sentMs - CLOCK_OFFSET_MAX_MS || serverMs > Date.now() + CLOCK_OFFSET_MAX_MS;
  serverTimeIfOff.value = isOff ? serverMs : undefined;
  return answer;
}

export function adoptSession(answer: Session): void {
  const { token, expires_in, has_password, needs_current_password, should_set_password, has_mail, team, user } = answer;
  if (!session.peek()) chooseWorkspace(team.id);
  // The offline copy has no token, and does not name the regions.
  if (token) learnRegions(answer.region_origins);
  tokenUntilMs = Date.now() + Math.max(expires_in - TOKEN_MARGIN_S, expires_in / 2) * 1000;
  session.value = {
    token,
    expires_in,
    has_password,
    needs_current_password,
    should_set_password,
    has_mail,
    has_calls: answer.has_calls,
    team,
    user,
  };
}

/** Returns a valid token. If the session has ended or is now another user's, the page starts again. */
export async function token(renew = false): Promise<string> {
  if (!hasBooted.peek()) {
    booting ??= boot?.().finally(() => {
      booting = undefined;
    });
    await booting;
  }
  if (renew || Date.now() > tokenUntilMs) {
    const renewed = await webSession<Session>("token").catch((error) => {
      if (!["not_signed_in", "two_factor_required"].includes(error.code)) throw error;
    });
    if (!renewed || renewed.user.id !== myId() || renewed.team.id !== session.peek()?.team.id) {
      forgetCopy(session.peek()?.team.id);
      if (!isSigningOut.peek()) location.assign("/");
      throw new RequestError("not_signed_in");
    }
    adoptSession(renewed);
  }
  return session.peek()?.token ?? "";
}

/** Calls a Web API method. Retries share one idempotency key, and end when `abort` is signalled. */
export function api<Result>(
  method: string,
  args: Record<string, unknown> | FormData = {},
  abort?: AbortSignal,
): Promise<Result> {
  const key = newKey();
  const text = (value: unknown) => (typeof value === "object" ? JSON.stringify(value) : String(value));
  const body =
    args instanceof FormData
      ? args
      : new URLSearchParams(
          Object.entries(args).flatMap(([name, value]) => (value == null ? [] : [[name, text(value)]])),
        );
  return retrying(async () => {
    // Any wait would send a request that begins during a render only after that render.
    const isValid = hasBooted.peek() && Date.now() <= tokenUntilMs;
    const bearer = isValid ? (session.peek()?.token ?? "") : await token();
    const headers = { authorization: `Bearer ${bearer}`, "idempotency-key": key };
    abort?.throwIfAborted();
    return post(`/api/${method}`, { body, headers });
  });
}

const LIST_PAGES_MAX = 20;

/** Reads a listing that has cursors, up to 20,000 entries. */
export async function apiList<Entry>(method: string, field: string, args: object = {}): Promise<Entry[]> {
  type Listing = Record<string, Entry[]> & { response_metadata?: { next_cursor?: string } };
  const entries: Entry[] = [];
  let cursor: string | undefined;
  for (let page = 0; page < LIST_PAGES_MAX; page++) {
    const listing = await api<Listing>(method, { ...args, limit: 999, cursor });
    entries.push(...(listing[field] ?? []));
    cursor = listing.response_metadata?.next_cursor;
    if (!cursor) break;
  }
  return entries;
}

/** Returns the address at which this page reaches one of the server's URLs, which may name another host. */
export function pathOf(url: string): string {
  return inRegion(url.replace(/^https?:\/\/[^/]+\/*/, "/"));
}
