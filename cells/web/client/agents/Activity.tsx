// What agents show above a thread's message box: suggested prompts, and what they are doing.

import { CircleStop, CornerDownRight } from "lucide";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { AuthorPicture, authorName } from "../messages/MessageRow";
import type { Part } from "../state/agents";
import type { Prompt } from "../state/apps";
import { api, myId } from "../state/http";
import { type Message, toTs } from "../state/message";
import { pendingIn, sendMessage } from "../state/pending";
import type { Timeline } from "../state/timeline";
import { escaped } from "../text/markup";
import { Button } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { reporting } from "../ui/overlay";

/** The time for which each loading message is shown. */
const TURN_MS = 3000;

interface Props {
  list: Timeline;
  parts: Part[];
  /** The manifest's prompts, for a conversation in which the user has not written yet. */
  prompts?: Prompt[];
}

/** Prompts are offered until the user's next message. */
function Prompts({ list, parts, prompts: initial = [] }: Props): JSX.Element | null {
  const { channel, threadUs } = list;
  const { prompts = initial, title, us = 0 } = parts.find(({ type }) => type === "ai_assistant_prompts") ?? {};
  const isAnswer = (one: Message): boolean => one.user === myId() && one.us > us && !one.isAgentStart;
  const isOver = threadUs > 0 && (!list.isLoaded || list.messages.some(isAnswer));
  if (isOver || prompts.length === 0 || pendingIn(list).length > 0) return null;
  const send = (text: string): void => {
    sendMessage({ channel, threadUs, content: { text: escaped(text) } });
    list.sentCount.value++;
  };
  return (
    <fieldset class="agent-prompts">
      <legend dir="auto">{title || t("Suggested prompts")}</legend>
      {prompts.map(({ title, message }) => (
        <button key={title + message} type="button" title={message} onClick={() => send(message)}>
          <Icon of={CornerDownRight} size={16} /> <bdi>{title}</bdi>
        </button>
      ))}
    </fieldset>
  );
}

function Status({ list, parts, bot }: Props & { bot: string }): JSX.Element | null {
  const [turn, setTurn] = useState(0);
  const isCurrent = ({ expires = 0 }: Part): boolean => expires * 1000 > Date.now();
  const session = parts.find(({ type, user }) => type === "ai_agent_session" && user === bot);
  const hasEnded = session?.stream_us && !list.find(session.stream_us)?.isStreaming;
  const isProcessing = session?.status === "processing" && isCurrent(session) && !hasEnded;
  const repliedUs = list.messages.findLast(({ user, kind }) => user === bot && kind === "plain")?.us ?? 0;
  const endedUs = Math.max(repliedUs, isProcessing ? 0 : (session?.us ?? 0));
  const note = parts.find(
    (one) => one.type === "ai_assistant_status" && one.user === bot && one.status && one.us > endedUs && isCurrent(one),
  );
  const isBusy = isProcessing || note !== undefined;
  useEffect(() => {
    const timer = isBusy ? setInterval(() => setTurn((before) => before + 1), TURN_MS) : undefined;
    return () => clearInterval(timer);
  }, [isBusy]);
  const resting = { suspended: t("is waiting for you"), closed: t("has ended this conversation") };
  const text = note?.status ?? (isProcessing ? t("is working…") : resting[session?.status as keyof typeof resting]);
  if (!text) return null;
  const { username, icon_emoji: iconEmoji, icon_url: iconUrl, loading_messages: loading = [] } = note ?? session ?? {};
  const author: Message = { us: 0, text, kind: "plain", user: bot, username, iconEmoji, iconUrl };
  const stop = (): void =>
    reporting(api("client.agentStop", { channel_id: list.channel, thread_ts: toTs(list.threadUs) }));
  return (
    <div class={`agent-status ${isBusy ? "busy" : ""}`}>
      <AuthorPicture message={author} />
      <p>
        <strong>
          <bdi>{authorName(author)}</bdi>
        </strong>{" "}
        <bdi>{text}</bdi>
        <small aria-hidden="true" dir="auto">
          {loading[turn % loading.length]}
        </small>
      </p>
      {isProcessing && session.can_stop && (
        <Button look="small" icon={CircleStop} onClick={stop}>
          {t("Stop")}
        </Button>
      )}
    </div>
  );
}

export function Activity(props: Props): JSX.Element | null {
  props.list.changes.track();
  if (props.parts.length === 0 && !props.prompts) return null;
  return (
    <>
      <Prompts {...props} />
      <div role="status">
        {[...new Set(props.parts.map(({ user }) => user))].map((bot) => (
          <Status key={bot} {...props} bot={bot} />
        ))}
      </div>
    </>
  );
}
