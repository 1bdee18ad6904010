// The box for writing a new message.

import { signal } from "@preact/signals";
import { Clock, Paperclip, SendHorizontal, Zap } from "lucide";
import type { JSX, RefObject } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { canEdit, editing } from "../messages/actions";
import { shortcuts } from "../state/apps";
import { client } from "../state/connection";
import { conversation } from "../state/conversations";
import { draftKey, flushDrafts, loadDraft, localOnly, saveDraft } from "../state/drafts";
import { explain } from "../state/errors";
import { api } from "../state/http";
import { toUs } from "../state/message";
import { pendingIn, withChanges } from "../state/pending";
import { typists } from "../state/presence";
import { scheduled } from "../state/scheduled";
import type { Timeline } from "../state/timeline";
import { attach, FILES_MAX, uploadsOf } from "../state/uploads";
import { displayName, user } from "../state/users";
import { escaped } from "../text/markup";
import { IconButton } from "../ui/controls";
import { t, tn, tx } from "../ui/i18n";
import { ask, reporting, showMenu, toast } from "../ui/overlay";
import { AbsentHint } from "./AbsentHint";
import { isBroadcast, setBroadcast } from "./broadcast";
import { audienceOf, COMMAND } from "./commands";
import { isTooLong } from "./content";
import { Editor } from "./Editor";
import { type Input, isTouchScreen } from "./input";
import { asTyped, isBlank, type Written } from "./lines";
import { ReturnedTexts } from "./ReturnedTexts";
import { scheduleDraft, sendDraft } from "./send";
import { offerSendTimes } from "./sendTime";
import { waiting } from "./submitted";
import { UploadList } from "./UploadList";
import { takeBack, waitingPost } from "./waiting";

const TYPING_INTERVAL_MS = 3000;

export function attachFiles({ channel, threadUs }: Timeline, files: Iterable<File>): void {
  const draft = draftKey(channel, threadUs);
  for (const file of files) {
    if (uploadsOf(draft).length < FILES_MAX) attach(draft, file);
    else toast(t("A message can have at most {count} files.", { count: FILES_MAX }));
  }
}

function Typing({ channel, threadUs }: { channel: string; threadUs: number }): JSX.Element {
  const [name, other, third] = typists.value
    .filter((one) => one.channel === channel && one.threadUs === threadUs)
    .map(({ user }) => <bdi key={user}>{displayName(user)}</bdi>);
  if (third) return <span>{t("Several people are typing…")}</span>;
  return (
    <span>
      {other ? tx("{name} and {other} are typing…", { name, other }) : name && tx("{name} is typing…", { name })}
    </span>
  );
}

function Tools({ timeline, input }: { timeline: Timeline; input: RefObject<Input | null> }): JSX.Element {
  const picker = useRef<HTMLInputElement>(null);
  const context = { channel_id: timeline.channel };
  const apps = shortcuts(false).map(({ name, action_id }) => ({
    label: name,
    act: () => reporting(api("apps.actions.v2.execute", { action_id, context })),
  }));
  const picked = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    attachFiles(timeline, currentTarget.files ?? []);
    currentTarget.value = "";
    input.current?.focus();
  };
  return (
    <>
      <input ref={picker} type="file" multiple hidden onChange={picked} />
      <IconButton icon={Paperclip} label={t("Attach files")} onClick={() => picker.current?.click()} />
      {apps.length > 0 && (
        <IconButton icon={Zap} label={t("Shortcuts")} onClick={(event) => showMenu(event, t("Shortcuts"), apps)} />
      )}
    </>
  );
}

const isPosted = (typed: string): boolean => !COMMAND.test(typed) || /^\/(me|shrug)\s/i.test(typed);

function editLastOnArrowUp(event: KeyboardEvent, timeline: Timeline): void {
  if (event.key !== "ArrowUp" || event.altKey) return;
  // A correction that is meant for the unsent message must not go into an older one.
  const unsent = pendingIn(timeline).at(-1);
  if (unsent) {
    const entry = waitingPost(unsent.key);
    event.preventDefault();
    if (entry) takeBack(entry);
    else toast(t("Your last message has not been sent, so you cannot change it yet."));
    return;
  }
  const last = timeline.messages.findLast((one) => !one.isAgentStart && canEdit(withChanges(timeline.channel, one)));
  if (!last) return;
  event.preventDefault();
  editing.value = { timeline, us: last.us };
}

async function offerSnippet(text: string, timeline: Timeline, input: RefObject<Input | null>): Promise<void> {
  const isWanted = await ask({
    title: t("Attach this as a snippet?"),
    body: t("The text is too long for a message. A snippet is a text file with a preview."),
    yes: t("Attach as a snippet"),
    no: t("Paste as text"),
    look: "primary",
  });
  if (isWanted) attachFiles(timeline, [new File([text], "snippet.txt", { type: "text/plain" })]);
  else input.current?.insert(text);
}

/** Office programs put a picture of the copied text beside it. A copied image or file may have its name or address. */
function isPictureOfText(data: DataTransfer): boolean {
  const [first, second] = data.files;
  const text = data.getData("text/plain").trim();
  const html = data.getData("text/html");
  if (!text || second || !first?.type.startsWith("image/")) return false;
  if (html) return /\S/.test(html.replace(/<(head|style|xml)\b.*?<\/\1>|<!--.*?-->|<[^>]*>|&nbsp;/gis, ""));
  return !text.includes(first.name) && !/^(https?|file|blob|data):\S+$/.test(text);
}

function attachPasted(event: ClipboardEvent, timeline: Timeline, input: RefObject<Input | null>): void {
  const text = event.clipboardData?.getData("text/plain") ?? "";
  if (isTooLong(escaped(text))) {
    event.preventDefault();
    void offerSnippet(text, timeline, input);
    return;
  }
  if (!event.clipboardData?.files.length || isPictureOfText(event.clipboardData)) return;
  event.preventDefault();
  attachFiles(timeline, event.clipboardData.files);
}

function StatusLine({
  timeline: { channel, threadUs },
  failure,
}: {
  timeline: Timeline;
  failure: string;
}): JSX.Element {
  const { length: count } = scheduled.value.filter(
    (one) => one.channel_id === channel && toUs(one.thread_ts ?? "0") === threadUs,
  );
  const partner = conversation(channel)?.info?.user;
  return (
    <p class="composer-status">
      {failure ? (
        <span class="field-error" role="alert">
          {failure}
        </span>
      ) : waiting.value.some(({ draft }) => draft === draftKey(channel, threadUs)) ? (
        <span>{t("Sending…")}</span>
      ) : (
        <Typing channel={channel} threadUs={threadUs} />
      )}
      {partner && user(partner)?.deleted && <span>{t("This person is deactivated, and cannot read messages.")}</span>}
      {localOnly.value.includes(draftKey(channel, threadUs)) && (
        <span>{t("This draft is saved only in this browser: it is too long, or you have too many.")}</span>
      )}
      {count > 0 && (
        <a href="/client/drafts/scheduled">{tn("{count} scheduled message", "{count} scheduled messages", count)}</a>
      )}
    </p>
  );
}

interface ComposerProps {
  timeline: Timeline;
  label: string;
  /** Whether a reply may also go to the channel. */
  canBroadcast: boolean;
}

export function Composer({ timeline, label, canBroadcast }: ComposerProps): JSX.Element {
  const { channel, threadUs } = timeline;
  const draft = draftKey(channel, threadUs);
  const input = useRef<Input>(null);
  const typedMs = useRef(0);
  // A failure may arrive after the user has moved on to another conversation.
  const failure = useMemo(() => signal(""), [draft]);
  const setFailure = (text: string): void => {
    failure.value = text;
  };
  const replyBroadcast = canBroadcast && isBroadcast(draft);
  const value = loadDraft(draft);
  const hasFiles = uploadsOf(draft).length > 0;
  const to = { channel, threadUs, replyBroadcast };
  const focus = (): void => input.current?.focus();
  useLayoutEffect(() => {
    if (!isTouchScreen()) focus();
    typedMs.current = 0;
    return flushDrafts;
  }, [draft]);
  const onChange = (written: Written): void => {
    setFailure("");
    saveDraft(draft, written);
    if (!written || Date.now() - typedMs.current < TYPING_INTERVAL_MS || asTyped(written).startsWith("/")) return;
    typedMs.current = Date.now();
    client().typing(channel, threadUs);
  };
  const send = (work: Promise<boolean>): Promise<unknown> => {
    focus();
    setFailure("");
    return work.then((isSent) => isSent && setBroadcast(draft, false));
  };
  const onSubmit = (): void => {
    if (isBlank(loadDraft(draft)) && !hasFiles) return;
    send(sendDraft(to)).catch((error) => setFailure(explain(error)));
    timeline.sentCount.value++;
  };
  return (
    <div class="composer">
      <ReturnedTexts draft={draft} onClose={focus} />
      <AbsentHint key={draft} draft={draft} channel={channel} onClose={focus} />
      <Editor
        {...{ draft, input, label, value, onChange, onSubmit }}
        audience={hasFiles || isPosted(asTyped(value)) ? audienceOf(to) : undefined}
        onKey={(event) => value || editLastOnArrowUp(event, timeline)}
        onPaste={(event) => attachPasted(event, timeline, input)}
        attached={<UploadList draft={draft} />}
        tools={<Tools timeline={timeline} input={input} />}
      >
        {threadUs > 0 && canBroadcast && (
          <label class="toggle">
            <input type="checkbox" checked={replyBroadcast} onChange={() => setBroadcast(draft, !replyBroadcast)} />
            {t("Also send to channel")}
          </label>
        )}
        <IconButton
          icon={Clock}
          label={t("Schedule for later")}
          disabled={isBlank(value)}
          onClick={(event) => {
            // The menu returns the focus to the box, because this button is disabled by then.
            focus();
            offerSendTimes(event, (seconds) => send(scheduleDraft(to, seconds)));
          }}
        />
        <IconButton
          class="send"
          icon={SendHorizontal}
          label={t("Send")}
          disabled={isBlank(value) && !hasFiles}
          onClick={onSubmit}
        />
      </Editor>
      <StatusLine timeline={timeline} failure={failure.value} />
    </div>
  );
}
