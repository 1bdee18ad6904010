// Who is online among the people on screen, and who is typing.

import { signal } from "@preact/signals";
import type { Client } from "@waggle/client";
import { useEffect } from "preact/hooks";
import { client } from "./connection";
import { api, myId } from "./http";
import { refresher } from "./refresher";
import { route } from "./router";

const WATCH_DELAY_MS = 150;
const TYPING_SHOWN_MS = 5000;
const INPUT_EVENTS = ["keydown", "pointerdown", "pointermove", "wheel", "input"];

const active = signal<ReadonlySet<string>>(new Set());
/** The number of components that show each user. */
const shown = new Map<string, number>();
let watchTimer: ReturnType<typeof setTimeout> | undefined;

function count(user: string, step: number): void {
  const total = (shown.get(user) ?? 0) + step;
  if (total > 0) shown.set(user, total);
  else shown.delete(user);
  watchSoon();
}

/** A hidden page shows nobody. */
function watchSoon(): void {
  clearTimeout(watchTimer);
  watchTimer = setTimeout(() => client().watch(document.hidden ? [] : [...shown.keys()]), WATCH_DELAY_MS);
}

/** Reports the user's input to the server, which shows them as away when they are idle. */
export function reportActivity(to: Client): void {
  to.activity();
  for (const name of INPUT_EVENTS) addEventListener(name, () => to.activity(), { capture: true, passive: true });
  document.addEventListener("visibilitychange", () => {
    if (!document.hidden) to.activity();
    watchSoon();
  });
}

/** Asks for the typing indicators of the open conversation only. */
export function reportShown(to: Client): void {
  const report = (): void => {
    const { channel } = route.peek();
    to.show(channel && !document.hidden ? [channel] : []);
  };
  route.subscribe(report);
  document.addEventListener("visibilitychange", report);
}

/** Returns whether a user is online, and watches the user for as long as the component is mounted. */
export function useIsActive(user: string): boolean {
  useEffect(() => {
    count(user, 1);
    return () => count(user, -1);
  }, [user]);
  return active.value.has(user);
}

export function presenceChanged(nowActive: string[], nowAway: string[]): void {
  // The choice may have been made on another device.
  if ((isAway.peek() ? nowActive : nowAway).includes(myId())) refreshAway();
  active.value = new Set([...active.value, ...nowActive].filter((user) => !nowAway.includes(user)));
}

/** Whether the user has chosen to appear as away. */
export const isAway = signal(false);

const refreshAway = refresher(async () => {
  isAway.value = Boolean((await api<{ manual_away?: boolean }>("users.getPresence")).manual_away);
});

export async function setAway(isWanted: boolean): Promise<void> {
  await api("users.setPresence", { presence: isWanted ? "away" : "auto" });
  isAway.value = isWanted;
}

export const typists = signal<{ channel: string; user: string; threadUs: number }[]>([]);

export function stoppedTyping(channel: string, user: string): void {
  const rest = typists.value.filter((other) => other.channel !== channel || other.user !== user);
  if (rest.length < typists.value.length) typists.value = rest;
}

export function startedTyping(channel: string, user: string, threadUs: number): void {
  stoppedTyping(channel, user);
  const entry = { channel, user, threadUs };
  typists.value = [...typists.value, entry];
  setTimeout(() => {
    typists.value = typists.value.filter((other) => other !== entry);
  }, TYPING_SHOWN_MS);
}
