// An agent's pane beside the open page. Each conversation in it is a thread of the user's direct conversation.

import "../main";
import { History as HistoryIcon, SquarePen, X } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { Composer } from "../composer/Composer";
import { useThreadReading, useUnreadReplies } from "../inbox/reading";
import { Avatar } from "../messages/Avatar";
import { MessageList, PendingRows } from "../messages/MessageList";
import { DropZone, prepare } from "../screens/Conversation";
import { directChannel } from "../screens/people";
import { type AgentPlace, showAgent, titleOf, useParts, watchSent } from "../state/agents";
import type { Agent } from "../state/apps";
import { notice } from "../state/connection";
import {
  type Conversation,
  conversationChanges,
  ensureConversation,
  refreshConversation,
  unreadCount,
} from "../state/conversations";
import { api } from "../state/http";
import { toTs, toUs } from "../state/message";
import { conversationPath, route } from "../state/router";
import { type Timeline, timeline } from "../state/timeline";
import { displayName } from "../state/users";
import { addDialogEntry } from "../ui/back";
import { Field, Form, IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, Dialog, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { Activity } from "./Activity";
import { History } from "./History";

/** The screens on which the pane covers the page, as in `narrow.css`. */
const COVERING = "(max-width: 1020px)";
const TITLE_CHARS_MAX = 200;

interface Props {
  agent: Agent;
  place: AgentPlace;
}

interface ChatProps {
  agent: Agent;
  of: Conversation;
  /** 0 before the first message to an agent that starts no thread itself. */
  threadUs: number;
}

function close(): void {
  showAgent();
  requestAnimationFrame(() => document.querySelector<HTMLElement>(".ask-agent")?.focus());
}

function Header({ bot, children }: { bot: string; children?: ComponentChildren }): JSX.Element {
  return (
    <header class="page-header">
      <Avatar id={bot} size={28} />
      <div class="agent-heading">
        <h2 dir="auto">{displayName(bot)}</h2>
        {children}
      </div>
      <IconButton icon={SquarePen} label={t("New conversation")} onClick={() => showAgent({ bot })} />
      <IconButton
        icon={HistoryIcon}
        label={t("Earlier conversations")}
        onClick={() => showAgent({ bot, showsHistory: true })}
      />
      <IconButton icon={X} label={t("Close")} onClick={close} />
    </header>
  );
}

function Rename({ list, title }: { list: Timeline; title: string }): JSX.Element {
  const thread = { channel_id: list.channel, thread_ts: toTs(list.threadUs) };
  return (
    <Dialog label={t("Rename the conversation")}>
      <Form
        submit={t("Save")}
        onSubmit={(values) => api("agents.sessions.rename", { ...thread, ...values }).then(closer())}
      >
        <Field label={t("Title")} name="title" defaultValue={title} maxLength={TITLE_CHARS_MAX} required autofocus />
      </Form>
    </Dialog>
  );
}

function Introduction({ agent }: { agent: Agent }): JSX.Element {
  return (
    <div class="introduction">
      <Avatar id={agent.user_id} size={56} />
      <h2 dir="auto">{displayName(agent.user_id)}</h2>
      <p class="muted" dir="auto">
        {agent.description}
      </p>
    </div>
  );
}

function Replies({ agent, of, list }: ChatProps & { list: Timeline }): JSX.Element {
  useMemo(() => prepare(list, of, undefined), [list]);
  const { onCaughtUp } = useThreadReading(of, list, useUnreadReplies(of, list.threadUs));
  return (
    <MessageList
      timeline={list}
      label={t("Replies")}
      canAct
      introduction={<Introduction agent={agent} />}
      onCaughtUp={onCaughtUp}
    />
  );
}

function Welcome({ agent, list }: { agent: Agent; list: Timeline }): JSX.Element {
  useLayoutEffect(() => watchSent(list, (threadUs) => showAgent({ bot: agent.user_id, threadUs })), [list]);
  return (
    <div class="agent-welcome">
      <Introduction agent={agent} />
      <PendingRows timeline={list} />
    </div>
  );
}

/** The last context that an agent was told, as its direct conversation, thread and open conversation. */
let toldContext = "";

function Chat(props: ChatProps): JSX.Element {
  conversationChanges.track();
  const { agent, of, threadUs } = props;
  const [list, beside] = [timeline(of.id, threadUs), route.value.channel];
  const parts = useParts(list);
  const title = titleOf(parts);
  useEffect(() => {
    const context = [of.id, threadUs, beside].join();
    if (context === toldContext) return;
    toldContext = context;
    const args = { channel_id: of.id, thread_ts: threadUs ? toTs(threadUs) : undefined, context_channel_id: beside };
    api("client.agentContext", args).catch(() => {
      toldContext = "";
    });
  }, [beside, notice.value]);
  return (
    <DropZone list={list} isEnabled>
      <Header bot={agent.user_id}>
        {title && (
          <button
            type="button"
            dir="auto"
            title={t("Rename the conversation")}
            onClick={() => show(<Rename list={list} title={title} />)}
          >
            {title}
          </button>
        )}
      </Header>
      {threadUs ? <Replies {...props} list={list} /> : <Welcome agent={agent} list={list} />}
      {unreadCount(of) > 0 && (
        <a class="agent-status" href={conversationPath(of.id)}>
          {t("New messages outside this conversation")}
        </a>
      )}
      <Activity list={list} parts={parts} prompts={agent.suggested_prompts} />
      <Composer timeline={list} label={t("Ask {name}", { name: displayName(agent.user_id) })} canBroadcast={false} />
    </DropZone>
  );
}

/** Opens the direct conversation. For a new conversation, it tells the app, and an assistant gets a thread. */
async function enter(place: AgentPlace): Promise<{ place: AgentPlace; of: Conversation; threadUs: number }> {
  const of = ensureConversation(await directChannel([place.bot]));
  if (!of.info) await refreshConversation(of.id);
  if (place.threadUs || place.showsHistory) return { place, of, threadUs: place.threadUs ?? 0 };
  const beside = route.peek().channel;
  const args = { id: of.id, type: "messages", context_channel_id: beside };
  const threadUs = toUs((await api<{ thread_ts?: string }>("apps.home.dispatchOpenEvent", args)).thread_ts ?? "0");
  toldContext = [of.id, threadUs, beside].join();
  return { place, of, threadUs };
}

/** Escape closes the pane. If it covers the page, so do Back and any navigation. */
function useClosing(): void {
  const first = useRef(route.value).current;
  useLayoutEffect(() => {
    if (route.value !== first && matchMedia(COVERING).matches) showAgent();
  }, [route.value]);
  useLayoutEffect(() => {
    const pane = document.querySelector<HTMLElement>("aside.agent");
    if (!pane) return;
    pane.onkeydown = (event) => void (event.key === "Escape" && !event.defaultPrevented && close());
    pane.oncancel = (event) => void (event.target === pane && close());
    if (pane.toggleAttribute("data-covering", matchMedia(COVERING).matches)) addDialogEntry();
  }, []);
}

export function AgentPane({ agent, place }: Props): JSX.Element {
  const { bot, threadUs, showsHistory } = place;
  const { value, placeholder } = useLoaded(() => enter(place), [place]);
  useClosing();
  const isEntered = value?.place === place;
  useLayoutEffect(() => {
    if (isEntered && !threadUs && value.threadUs) showAgent({ bot, threadUs: value.threadUs });
  }, [value]);
  if (value && !showsHistory && (threadUs || isEntered)) {
    const shownUs = threadUs ?? value.threadUs;
    return <Chat key={shownUs} agent={agent} of={value.of} threadUs={shownUs} />;
  }
  return (
    <div class="pane">
      <Header bot={bot}>{showsHistory && <span>{t("Earlier conversations")}</span>}</Header>
      {value && showsHistory ? <History bot={bot} channel={value.of.id} /> : placeholder}
    </div>
  );
}
