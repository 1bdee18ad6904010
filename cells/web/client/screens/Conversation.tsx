// A conversation with its thread pane.

import { Hash, Upload, UserPlus, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { Activity } from "../agents/Activity";
import { useAnswerThread } from "../agents/entries";
import { attachFiles, Composer } from "../composer/Composer";
import { isTouchScreen } from "../composer/input";
import { UnsentList } from "../composer/UnsentPage";
import { useChannelReading, useThreadReading, useUnreadReplies } from "../inbox/reading";
import { MessageList } from "../messages/MessageList";
import { hasMovedByKeyboard } from "../navigation/typing";
import { titleOf, useParts } from "../state/agents";
import { client } from "../state/connection";
import {
  type Conversation,
  conversation,
  conversationChanges,
  isDirect,
  label,
  refreshConversation,
  unreadCount,
} from "../state/conversations";
import { leavesForLink } from "../state/elsewhere";
import { api, hasBooted, myId } from "../state/http";
import { loadPins, pins } from "../state/pins";
import { listName, type ReadingPosition, readingPositions } from "../state/positions";
import { isGuest, may, mayPost } from "../state/rights";
import { conversationPath, isNarrow, navigate, type Route, returnTo, route } from "../state/router";
import { type Timeline, timeline } from "../state/timeline";
import { recordVisit } from "../state/visits";
import { InlineMrkdwn } from "../text/Mrkdwn";
import { Button, IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t, tx } from "../ui/i18n";
import { reporting, show, toast } from "../ui/overlay";
import { Splitter } from "../ui/Splitter";
import { Empty, useLoaded } from "../ui/states";
import { Header } from "./ConversationHeader";
import { ConversationIcon } from "./ConversationIcon";
import { addPeople } from "./Details";
import { FirstRun, firstRunStep } from "./FirstRun";
import { Invitations } from "./Invitations";
import { FollowButton } from "./NotificationSettings";
import { PageHeader } from "./PageHeader";

/** With more unread messages, a conversation opens at its read mark instead of its end. */
const UNREAD_IN_FIRST_PAGE_MAX = 50;

const THREAD_PX_MIN = 320;
const THREAD_PX_MAX = 1200;

const canWrite = (of: Conversation) => of.isMember && !of.info?.is_archived;

/** Browsers list a folder as a file, which then cannot be read. */
function droppedFiles({ items }: DataTransfer): File[] {
  const files = [...items].filter((item) => !item.webkitGetAsEntry()?.isDirectory);
  if (files.length < items.length) toast(t("A folder cannot be attached. Attach its files, or a ZIP file of it."));
  return files.flatMap((item) => item.getAsFile() ?? []);
}

/** A pane that attaches dropped files to its draft. */
export function DropZone({
  list,
  isEnabled,
  children,
}: {
  list: Timeline;
  isEnabled: boolean;
  children: ComponentChildren;
}) {
  const [isOver, setOver] = useState(false);
  const handle = (event: DragEvent) => {
    if (!isEnabled || !event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    setOver(event.type === "dragover");
    if (event.type === "drop") attachFiles(list, droppedFiles(event.dataTransfer));
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the attach button does the same for keyboards.
    <div class="pane" onDragOver={handle} onDrop={handle} onDragLeave={handle}>
      {children}
      {isOver && (
        <div class="drop-hint">
          <Icon of={Upload} size={32} /> {t("Drop files to attach them")}
        </div>
      )}
    </div>
  );
}

function Introduction({ of }: { of: Conversation }) {
  conversationChanges.track();
  const direct =
    of.others[0] === myId()
      ? t("This space is yours, for notes and drafts.")
      : t("This is the start of your conversation. Nobody else can read it.");
  return (
    <div class="introduction">
      <span class={of.info?.is_im ? undefined : "emblem"}>
        <ConversationIcon of={of} size={of.info?.is_im ? 56 : 30} />
      </span>
      <h2>{isDirect(of) ? <bdi>{label(of)}</bdi> : tx("Welcome to {name}", { name: <bdi>{label(of)}</bdi> })}</h2>
      <p class="muted" dir="auto">
        {isDirect(of) ? (
          direct
        ) : (
          <InlineMrkdwn text={of.info?.purpose?.value || t("This is the start of the channel.")} />
        )}
      </p>
      {!isDirect(of) &&
        canWrite(of) &&
        !isGuest.value &&
        (of.info?.is_general ? (
          may("invite") &&
          firstRunStep() === "done" && (
            <Button icon={UserPlus} onClick={() => show(<Invitations />)}>
              {t("Invite a colleague")}
            </Button>
          )
        ) : (
          <Button icon={UserPlus} onClick={() => reporting(addPeople(of))}>
            {t("Add people")}
          </Button>
        ))}
      {of.info?.is_general && <FirstRun />}
    </div>
  );
}

function ReadOnlyBar({ of: { id: channel, info } }: { of: Conversation }) {
  const unarchive = () => api("conversations.unarchive", { channel }).then(() => refreshConversation(channel));
  return (
    <div class="read-only">
      <p>{info?.is_archived ? t("This channel is archived.") : t("You are not a member of this channel.")}</p>
      {info?.is_archived
        ? may("archive_channels") && <Button onClick={() => reporting(unarchive())}>{t("Unarchive")}</Button>
        : !info?.is_private && (
            <Button look="primary" onClick={() => reporting(client().send("join", { channel }))}>
              {t("Join channel")}
            </Button>
          )}
    </div>
  );
}

/** The composer, or in an announcement channel the reason why there is none. */
function MessageBox({ of, list, label }: { of: Conversation; list: Timeline; label: string }) {
  conversationChanges.track();
  if (mayPost(of, list.threadUs > 0)) return <Composer timeline={list} label={label} canBroadcast={mayPost(of)} />;
  return (
    <div class="read-only">
      <p>
        {t("Only certain people can post in this channel.")} {mayPost(of, true) && t("You can reply in threads.")}
      </p>
    </div>
  );
}

/** Loads the window that the visit needs: around the target, around the first unread message, or at the end. */
export function prepare(list: Timeline, of: Conversation, targetUs: number | undefined): void {
  const isFarBehind = !list.threadUs && unreadCount(of) > UNREAD_IN_FIRST_PAGE_MAX;
  const aroundUs = targetUs ?? (isFarBehind ? of.readUs : 0);
  if (list.isCopy.peek() && (!targetUs || list.find(targetUs))) {
    list.isLoaded = true;
    if (hasBooted.peek()) void list.open(aroundUs);
    return;
  }
  const isUsable = list.isLoaded && of.isMember && (aroundUs ? list.find(aroundUs) : !list.hasNewer);
  if (isUsable) return;
  list.isLoaded = false;
  void list.open(aroundUs);
}

/** Where a list starts: at a linked message, where the reader had been, or by default. */
interface Arrival {
  number: number;
  targetUs?: number;
  position?: ReadingPosition;
}

/** Returns a new arrival whenever the address asks the list to move. */
function useArrival(list: Timeline, targetUs: number | undefined): Arrival {
  const arrival = useRef<Arrival | undefined>(undefined);
  return useMemo(() => {
    const last = arrival.current;
    const number = (last?.number ?? 0) + 1;
    const returned = readingPositions.onReturn(listName(list));
    // Opening or closing a thread changes the address too, but must leave the list alone.
    if (returned && (!last || targetUs || last.targetUs)) arrival.current = { number, position: returned };
    else if (targetUs) arrival.current = { number, targetUs };
    arrival.current ??= { number, position: readingPositions.latest(listName(list)) };
    return arrival.current;
  }, [route.value]);
}

function ChannelMessages({ of, targetUs }: { of: Conversation; targetUs?: number }) {
  conversationChanges.track();
  const list = timeline(of.id);
  const arrival = useArrival(list, targetUs);
  useMemo(() => prepare(list, of, arrival.targetUs ?? (arrival.position?.us || undefined)), [arrival, hasBooted.value]);
  useAnswerThread(of, list);
  const reading = useChannelReading(of, list);
  useEffect(() => {
    recordVisit(of.id);
    if (hasBooted.value && (!pins.value[of.id] || !of.isMember)) loadPins(of.id).catch(() => {});
  }, [hasBooted.value]);
  return (
    <MessageList
      key={arrival.number}
      timeline={list}
      label={t("Messages")}
      canAct={canWrite(of)}
      targetUs={arrival.targetUs}
      linkedUs={targetUs}
      position={arrival.position}
      introduction={<Introduction of={of} />}
      {...reading}
    />
  );
}

/** The header and the toolbar stay in the document from one conversation to the next, which makes switching faster. */
function ChannelPane({ of, targetUs }: { of: Conversation; targetUs?: number }) {
  conversationChanges.track();
  const list = timeline(of.id);
  return (
    <DropZone list={list} isEnabled={canWrite(of) && mayPost(of)}>
      <Header of={of} />
      <ChannelMessages key={of.id} of={of} targetUs={targetUs} />
      {canWrite(of) ? (
        <MessageBox of={of} list={list} label={t("Message {name}", { name: label(of) })} />
      ) : (
        <ReadOnlyBar of={of} />
      )}
    </DropZone>
  );
}

function ThreadPane({ of, threadUs, targetUs }: { of: Conversation; threadUs: number; targetUs?: number }) {
  conversationChanges.track();
  const list = timeline(of.id, threadUs);
  const [position] = useState(() => readingPositions.latest(listName(list)));
  const returned = useMemo(() => readingPositions.onReturn(listName(list)), [targetUs]);
  // The offline copy has only a thread's last replies.
  useMemo(() => prepare(list, of, returned?.us || targetUs || position?.us || undefined), [targetUs, hasBooted.value]);
  const parts = useParts(list);
  const unread = useUnreadReplies(of, threadUs);
  const reading = useThreadReading(of, list, unread);
  const [isFromKeyboard] = useState(hasMovedByKeyboard);
  const close = (event: UIEvent) => {
    // `detail` counts clicks. A user of the keyboard keeps the place in the list.
    const toMessage = (isFromKeyboard && event.detail === 0) || isTouchScreen();
    // On a phone the thread is a screen above the conversation, to which Back must not return.
    (isNarrow.peek() ? returnTo : navigate)(conversationPath(of.id));
    requestAnimationFrame(() => {
      const message = document.querySelector<HTMLElement>(`article[data-us="${threadUs}"]`);
      const box = document.querySelector<HTMLElement>(".composer .message-input");
      if (document.activeElement === document.body)
        (toMessage ? message : (box ?? message))?.focus({ preventScroll: true });
    });
  };
  return (
    <aside
      class="thread"
      aria-label={t("Thread")}
      onKeyDown={(event) => event.key === "Escape" && !event.defaultPrevented && close(event)}
    >
      <DropZone list={list} isEnabled={canWrite(of) && mayPost(of, true)}>
        <header class="page-header">
          <h2>{t("Thread")}</h2>
          <p class="grow muted">
            <bdi>{titleOf(parts) || label(of)}</bdi>
          </p>
          {of.isMember && <FollowButton channel={of.id} threadUs={threadUs} />}
          <IconButton icon={X} label={t("Close thread")} onClick={close} />
        </header>
        <MessageList
          key={targetUs ?? unread?.afterUs}
          timeline={list}
          label={t("Replies")}
          canAct={canWrite(of)}
          targetUs={returned ? undefined : targetUs}
          linkedUs={targetUs}
          position={returned ?? (unread?.afterUs ? undefined : position)}
          {...reading}
        />
        {canWrite(of) && <Activity list={list} parts={parts} />}
        {canWrite(of) && <MessageBox of={of} list={list} label={t("Reply")} />}
      </DropZone>
      <Splitter
        name="thread"
        label={t("Width of the thread")}
        side="left"
        minPx={THREAD_PX_MIN}
        maxPx={THREAD_PX_MAX}
      />
    </aside>
  );
}

/** Fetches a conversation's details if necessary, and stands in for it while there are none. */
function Placeholder({ channel }: { channel: string }) {
  const of = conversation(channel);
  const lookElsewhere = async (error: { code?: string }): Promise<void> => {
    if (error.code !== "channel_not_found" || !(await leavesForLink())) throw error;
  };
  const { value: hasLoaded, placeholder } = useLoaded(
    async () => (of?.info && of.isMember && !of.isOutdated) || refreshConversation(channel).catch(lookElsewhere),
    [hasBooted.value],
  );
  if (of?.info) return null;
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Conversation")}</h1>
      </PageHeader>
      {hasLoaded ? (
        <Empty icon={Hash} title={t("This conversation is no longer available")}>
          <p>{t("It was deleted, or you are no longer in it.")}</p>
        </Empty>
      ) : (
        placeholder
      )}
      <UnsentList channel={channel} />
    </div>
  );
}

export function ConversationPage({ channel, threadUs, atUs }: Route & { channel: string }) {
  const of = conversation(channel);
  return (
    <>
      <Placeholder key={channel} channel={channel} />
      {of?.info && <ChannelPane of={of} targetUs={threadUs && atUs ? threadUs : atUs} />}
      {of?.info && threadUs && (
        <ThreadPane key={`${channel}/${threadUs}`} of={of} threadUs={threadUs} targetUs={atUs} />
      )}
    </>
  );
}
