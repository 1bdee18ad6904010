// The earlier conversations with an agent.

import { MessagesSquare } from "lucide";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { focusRegion } from "../navigation/keyboard";
import { type Listing, Paged } from "../navigation/Paged";
import { loadParts, showAgent, titleOf } from "../state/agents";
import { api, myId } from "../state/http";
import { fromSlack, type Message, type SlackMessage, toTs } from "../state/message";
import { plainText } from "../text/markup";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";
import { Empty } from "../ui/states";

/** The most threads whose state the server returns at once. */
const PAGE_THREADS = 20;

interface Entry {
  us: number;
  title: string;
}

interface Page {
  messages: SlackMessage[];
  response_metadata?: { next_cursor?: string };
}

/** Returns the first thing that was asked in a thread, which stands in for a title. */
async function firstText(channel: string, parent: Message): Promise<string> {
  if (parent.kind === "plain" && !parent.isAgentStart) return parent.text;
  const { messages } = await api<Page>("conversations.replies", { channel, ts: toTs(parent.us), limit: 5 });
  return messages.slice(1).find(({ user }) => user === myId())?.text ?? "";
}

function isConversation({ kind, threadUs, isAgentStart, replies }: Message): boolean {
  if (isAgentStart) return replies?.users.includes(myId()) ?? false;
  return kind === "tombstone" || (kind === "plain" && !threadUs);
}

async function load(channel: string, cursor: string): Promise<Listing<Entry>> {
  const page = await api<Page>("conversations.history", { channel, cursor: cursor || undefined, limit: PAGE_THREADS });
  const parents = page.messages.map(fromSlack).filter(isConversation);
  const parts = await loadParts(
    channel,
    parents.map(({ us }) => us),
  );
  const entry = async (parent: Message): Promise<Entry> => ({
    us: parent.us,
    title: titleOf(parts[toTs(parent.us)]) || plainText(await firstText(channel, parent).catch(() => "")),
  });
  return { entries: await Promise.all(parents.map(entry)), next: page.response_metadata?.next_cursor };
}

export function History({ bot, channel }: { bot: string; channel: string }): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => focusRegion(root.current?.querySelector<HTMLElement>(".paged")), []);
  const row = ({ us, title }: Entry): JSX.Element => (
    <li key={us}>
      <button type="button" onClick={() => showAgent({ bot, threadUs: us })}>
        <strong dir="auto">{title || t("Conversation")}</strong>
        <small class="muted">{dateAndTime(us)}</small>
      </button>
    </li>
  );
  const empty = <Empty icon={MessagesSquare} title={t("Nothing here yet")} />;
  return (
    <div ref={root} class="page agent-history">
      <Paged load={(cursor) => load(channel, cursor)} row={row} empty={empty} />
    </div>
  );
}
