// The page of the user's drafts and scheduled messages.

import { CalendarClock, CalendarX, Clock, Pencil, SendHorizontal, Trash2 } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { Blocks } from "../blocks/Blocks";
import { PageHeader } from "../screens/PageHeader";
import { conversation, label } from "../state/conversations";
import { addToDraft, clearDraft, type Draft, draftKey, draftKeys, drafts } from "../state/drafts";
import { api, RequestError } from "../state/http";
import { toUs } from "../state/message";
import { conversationPath, navigate, type Route, route } from "../state/router";
import { ensureScheduled, type Scheduled, scheduled, updateScheduled } from "../state/scheduled";
import { Mrkdwn } from "../text/Mrkdwn";
import { IconButton } from "../ui/controls";
import { dateAndTime, shortTime } from "../ui/format";
import { t } from "../ui/i18n";
import { confirmThen, reporting, toast } from "../ui/overlay";
import { Empty, useLoaded } from "../ui/states";
import { fromMessage, resolveContent } from "./content";
import { asLines, isBlank, linesMarkup, type Written } from "./lines";
import { InlineEditor } from "./MessageEditor";
import { confirmBroadcast } from "./mentions";
import { scheduleDraft } from "./send";
import { askSendTime } from "./sendTime";

/** Leaves out the open message boxes, so that the number does not change with each message. */
export function draftsBadge(): { total: number } {
  const { channel = "", threadUs } = route.value;
  const open = [draftKey(channel), draftKey(channel, threadUs)];
  return { total: [...draftKeys.value].filter((key) => !open.includes(key)).length + scheduled.value.length };
}

/** Keeps the focus on the page when its row goes away. */
const focusTab = (): void => document.querySelector<HTMLElement>(".unsent .tabs [aria-pressed=true]")?.focus();

interface RowProps {
  channel: string;
  threadUs: number;
  time: string;
  actions: ComponentChildren;
  children: ComponentChildren;
}

export function Row({ channel, threadUs, time, actions, children }: RowProps): JSX.Element {
  const of = conversation(channel);
  const name = of?.info ? label(of) : t("A conversation that you have left");
  return (
    <li>
      <div class="unsent-title">
        <p>
          <a href={conversationPath(channel, threadUs)}>
            <bdi>{threadUs ? t("Thread in {name}", { name }) : name}</bdi>
          </a>
          <small class="muted">{time}</small>
        </p>
        {actions}
      </div>
      {children}
    </li>
  );
}

function DraftRow({ draft: { key, channel, threadUs, written, us } }: { draft: Draft }): JSX.Element {
  const schedule = (seconds: number): Promise<boolean> =>
    scheduleDraft({ channel, threadUs, replyBroadcast: false }, seconds);
  const remove = (): void =>
    confirmThen(
      { title: t("Delete draft?"), body: t("It will be removed from all of your devices."), yes: t("Delete") },
      () => {
        clearDraft(key, written);
        focusTab();
      },
    );
  const actions = (
    <>
      <IconButton icon={Pencil} label={t("Edit draft")} onClick={() => navigate(conversationPath(channel, threadUs))} />
      <IconButton icon={Clock} label={t("Schedule for later")} onClick={() => askSendTime(schedule)} />
      <IconButton icon={Trash2} label={t("Delete draft")} onClick={remove} />
    </>
  );
  return (
    <Row {...{ channel, threadUs, actions }} time={us ? shortTime(us) : ""}>
      <Mrkdwn text={linesMarkup(asLines(written), true)} />
    </Row>
  );
}

interface ScheduledProps {
  message: Scheduled;
  edit?: Scheduled;
  setEdit(edit?: Scheduled): void;
}

function ScheduledRow({ message, edit, setEdit }: ScheduledProps): JSX.Element {
  const { id, channel_id: channel, post_at, text, blocks } = message;
  const threadUs = toUs(message.thread_ts ?? "0");
  // The list does not say whether a reply will also go to the channel.
  const audience = { channel, kind: "post" } as const;
  const cancel = async (): Promise<void> => {
    await api("chat.deleteScheduledMessage", { channel, scheduled_message_id: id });
    addToDraft(draftKey(channel, threadUs), fromMessage(message));
    toast(t("The message will not be sent. It is now a draft."));
  };
  const save = async (written: Written): Promise<unknown> => {
    if (isBlank(written)) throw new RequestError("no_text", t("Write some text, or cancel the message."));
    const content = await resolveContent(written);
    return (await confirmBroadcast(audience, content.text, text)) !== false && updateScheduled(id, content);
  };
  const close = (): void => {
    setEdit();
    focusTab();
  };
  const reschedule = (): void =>
    askSendTime((seconds) => updateScheduled(id, { post_at: seconds }), new Date(post_at * 1000));
  const actions = !edit && (
    <>
      <IconButton icon={Pencil} label={t("Edit")} onClick={() => setEdit({ ...message })} />
      <IconButton icon={CalendarClock} label={t("Reschedule")} onClick={reschedule} />
      <IconButton
        icon={SendHorizontal}
        label={t("Send now")}
        onClick={() => reporting(updateScheduled(id, { post_at: "now" }).then(focusTab))}
      />
      <IconButton
        icon={CalendarX}
        label={t("Cancel and keep as a draft")}
        onClick={() => reporting(cancel().then(focusTab))}
      />
    </>
  );
  const body = blocks ? <Blocks blocks={blocks} /> : <Mrkdwn text={text} />;
  return (
    <Row {...{ channel, threadUs, actions }} time={dateAndTime(post_at * 1e6)}>
      {edit?.id === id ? (
        <InlineEditor edit={edit} message={edit} audience={audience} onSave={save} onClose={close} />
      ) : (
        body
      )}
    </Row>
  );
}

function ScheduledList(): JSX.Element {
  const { value: isLoaded, placeholder } = useLoaded(() => ensureScheduled().then(() => true), []);
  const [edit, setEdit] = useState<Scheduled>();
  // A message that is posted during its edit keeps its row, so that the new text is not lost.
  const all = edit && !scheduled.value.some(({ id }) => id === edit.id) ? [edit, ...scheduled.value] : scheduled.value;
  if (!isLoaded) return placeholder;
  if (all.length > 0)
    return (
      <ul>
        {all.map((message) => (
          <ScheduledRow key={message.id} {...{ message, edit, setEdit }} />
        ))}
      </ul>
    );
  return (
    <Empty icon={Clock} title={t("No scheduled messages")}>
      <p>{t("To send a message later, select the clock in the message box.")}</p>
    </Empty>
  );
}

function DraftList(): JSX.Element {
  const all = drafts();
  if (all.length > 0)
    return (
      <ul>
        {all.map((draft) => (
          <DraftRow key={draft.key} draft={draft} />
        ))}
      </ul>
    );
  return (
    <Empty icon={Pencil} title={t("No drafts")}>
      <p>{t("Messages that you have not sent yet appear here, on all of your devices.")}</p>
    </Empty>
  );
}

export function DraftsPage({ section }: Route): JSX.Element {
  const [first, second] = [
    t("Drafts ({count})", { count: draftKeys.value.size }),
    t("Scheduled ({count})", { count: scheduled.value.length }),
  ];
  const isScheduled = section === "scheduled";
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Drafts and scheduled")}</h1>
      </PageHeader>
      <div class="page unsent">
        <div class="tabs">
          <button type="button" aria-pressed={!isScheduled} onClick={() => navigate("/client/drafts")}>
            {first}
          </button>
          <button type="button" aria-pressed={isScheduled} onClick={() => navigate("/client/drafts/scheduled")}>
            {second}
          </button>
        </div>
        {isScheduled ? <ScheduledList /> : <DraftList />}
      </div>
    </div>
  );
}
