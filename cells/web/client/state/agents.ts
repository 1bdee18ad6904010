// The workspace's agents, the one that is open, and the state of their threads.

import { signal } from "@preact/signals";
import { useLayoutEffect, useState } from "preact/hooks";
import { object, string } from "../blocks/json";
import { unescaped } from "../text/markup";
import { type Agent, offers, type Prompt } from "./apps";
import { client } from "./connection";
import { api, myId } from "./http";
import { toTs } from "./message";
import type { Timeline } from "./timeline";

/** A thread's title, prompts or status, or one agent's session in it. */
export interface Part {
  type: "ai_assistant_title" | "ai_assistant_prompts" | "ai_assistant_status" | "ai_agent_session";
  /** Who set it, and when. */
  user: string;
  us: number;
  title?: string;
  prompts?: Prompt[];
  status?: string;
  loading_messages?: string[];
  /** A Unix time in seconds. */
  expires?: number;
  can_stop?: boolean;
  /** The stream with which `processing` ends. */
  stream_us?: number;
  username?: string;
  icon_emoji?: string;
  icon_url?: string;
}

/** What the agent's pane shows. Without a thread or the history, that is a new conversation. */
export interface AgentPlace {
  bot: string;
  threadUs?: number;
  showsHistory?: boolean;
}

export const openAgent = signal<AgentPlace | undefined>(undefined);

export function showAgent(place?: AgentPlace): void {
  openAgent.value = place;
}

export const agents = (): Agent[] => offers.value.agents ?? [];
export const agentOf = (bot?: string): Agent | undefined => agents().find(({ user_id }) => user_id === bot);
/** Apps copy a title from a message's text, which is escaped. */
export const titleOf = (parts: Part[] = []): string =>
  unescaped(parts.find(({ type }) => type === "ai_assistant_title")?.title ?? "");

/** Returns the parts of these threads by timestamp. */
export async function loadParts(channel: string, times: number[]): Promise<Record<string, Part[]>> {
  const args = { channel, threads: times.map(toTs).join() };
  return (await api<{ threads: Record<string, Part[]> }>("client.agentThreads", args)).threads;
}

/** Keeps the newest version of each part, so that responses and events may arrive in any order. */
function newest(parts: Part[]): Part[] {
  const name = ({ type, user }: Part): string => (type === "ai_agent_session" ? user : type);
  return [...new Map(parts.sort((a, b) => a.us - b.us).map((part) => [name(part), part])).values()];
}

/** Follows the state of a thread. The calling component must have the thread as its key. */
export function useParts({ channel, threadUs }: Timeline): Part[] {
  const [parts, setParts] = useState<Part[]>([]);
  const hasAgents = agents().length > 0;
  useLayoutEffect(() => {
    const add = (more: Part[] = []): void => setParts((known) => newest([...known, ...more]));
    const load = (): void => {
      // After a failure, the thread works without its state until the next connection.
      if (hasAgents)
        loadParts(channel, [threadUs]).then(
          (all) => add(all[toTs(threadUs)]),
          () => {},
        );
    };
    const stops = [
      client().on("event", (from, { itemKept, itemDropped, deleted, left, sender, us }) => {
        if (from !== channel) return;
        const isParentDeleted = Number(deleted?.targetUs) === threadUs;
        if (isParentDeleted) setParts([]);
        // A stream that outlives its thread's parent still has a session, so that the user can stop it.
        if (left || isParentDeleted) load();
        const isDropped = ({ type, user }: Part): boolean =>
          (type === "ai_agent_session" && itemDropped?.id === `${threadUs}:with:${user}`) ||
          (type === "ai_assistant_title" && itemDropped?.id === `${threadUs}:title`);
        if (itemDropped) setParts((known) => known.filter((part) => !isDropped(part)));
        const value = itemKept?.id?.startsWith(`${threadUs}:`) && string(object(itemKept.item?.preference).value);
        if (value) add([{ ...JSON.parse(value), user: sender, us: Number(us) }]);
      }),
      client().on("state", (state) => state === "online" && load()),
      client().on("reset", (from) => from === channel && load()),
    ];
    load();
    return () => {
      for (const stop of stops) stop();
    };
  }, [hasAgents]);
  return parts;
}

/** Reports the time of each message that the user sends to a timeline from this tab. Returns a function that stops. */
export function watchSent(list: Timeline, onSent: (us: number) => void): () => void {
  let count = list.sentCount.peek();
  return client().on("event", (channel, { posted, sender, us }) => {
    if (channel !== list.channel || sender !== myId() || !posted || Number(posted.threadUs ?? 0)) return;
    if (list.sentCount.peek() > count) onSent(Number(us));
    count = list.sentCount.peek();
  });
}
