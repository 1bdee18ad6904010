// The box for writing a new message.

import { Bold, Code, Italic, Link, Paperclip, SendHorizontal, Smile, SquareCode, Strikethrough, Zap } from "lucide";
import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { canEdit, editing } from "../messages/actions";
import { pickEmoji } from "../messages/EmojiPicker";
import { shortcuts } from "../state/apps";
import { client } from "../state/connection";
import { draftKey, loadDraft, saveDraft } from "../state/drafts";
import { explain } from "../state/errors";
import { api, RequestError } from "../state/http";
import { toTs } from "../state/message";
import { sendMessage } from "../state/pending";
import { typists } from "../state/presence";
import type { Timeline } from "../state/timeline";
import { attach, FILES_MAX, shareUploads, uploadsOf } from "../state/uploads";
import { displayName } from "../state/users";
import { lookUpNames, toMarkup } from "../text/markup";
import { IconButton } from "../ui/controls";
import { reporting, showMenu, toast } from "../ui/overlay";
import { insertText, isTouchScreen, TextEditor, wrapSelection } from "./TextEditor";
import { UploadList } from "./UploadList";

const TYPING_INTERVAL_MS = 3000;
const FORMATS = [
  { label: "Bold", icon: Bold, open: "*" },
  { label: "Italic", icon: Italic, open: "_" },
  { label: "Strikethrough", icon: Strikethrough, open: "~" },
  { label: "Link", icon: Link, open: "[", close: "](https://)" },
  { label: "Code", icon: Code, open: "`" },
  { label: "Code block", icon: SquareCode, open: "```\n", close: "\n```" },
];

export function attachFiles({ channel, threadUs }: Timeline, files: Iterable<File>): void {
  const draft = draftKey(channel, threadUs);
  for (const file of files) {
    if (uploadsOf(draft).length < FILES_MAX) attach(draft, file);
    else toast(`A message can have at most ${FILES_MAX} files.`);
  }
}

/** Sends a draft. A promise is returned if the draft must be kept until the server has answered. */
function send({ channel, threadUs }: Timeline, typed: string, replyBroadcast: boolean): Promise<boolean> | undefined {
  const draft = draftKey(channel, threadUs);
  const [, command, rest = ""] = typed.match(/^(\/[^\s/]+)(?:\s+([\s\S]*))?$/) ?? [];
  const me = command === "/me" && rest !== "";
  const text = toMarkup(me ? rest : typed.trim());
  if ([...text].length > (client().welcome?.limits.textCharsMax ?? Infinity)) {
    return Promise.reject(new RequestError("msg_too_long"));
  }
  if (uploadsOf(draft).length > 0) {
    return shareUploads(draft, {
      channel_id: channel,
      thread_ts: threadUs ? toTs(threadUs) : undefined,
      initial_comment: text,
    });
  }
  if (command && !me) return api("chat.command", { channel, command, text: rest }).then(() => true);
  sendMessage({ channel, threadUs, replyBroadcast, content: { text, me } });
  return undefined;
}

function Typing({ channel }: { channel: string }) {
  const names = typists.value.filter((one) => one.channel === channel).map(({ user }) => displayName(user));
  const who = names.length > 2 ? "Several people" : names.join(" and ");
  return (
    <>
      {who && (
        <>
          <bdi>{who}</bdi> {names.length > 1 ? "are" : "is"} typing…
        </>
      )}
    </>
  );
}

function Tools({ timeline, area }: { timeline: Timeline; area: RefObject<HTMLTextAreaElement> }) {
  const picker = useRef<HTMLInputElement>(null);
  const context = { channel_id: timeline.channel };
  const apps = shortcuts(false).map(({ name, action_id }) => ({
    label: name,
    act: () => reporting(api("apps.actions.v2.execute", { action_id, context })),
  }));
  const picked = ({ currentTarget }: { currentTarget: HTMLInputElement }) => {
    attachFiles(timeline, currentTarget.files ?? []);
    currentTarget.value = "";
    area.current?.focus();
  };
  return (
    <>
      <input ref={picker} type="file" multiple hidden onChange={picked} />
      <IconButton icon={Paperclip} label="Attach files" onClick={() => picker.current?.click()} />
      <IconButton
        icon={Smile}
        label="Insert emoji"
        onClick={(event) => pickEmoji(event, (name) => insertText(area.current, `:${name}: `))}
      />
      {apps.length > 0 && (
        <IconButton icon={Zap} label="Shortcuts" onClick={(event) => showMenu(event, "Shortcuts", apps)} />
      )}
      <span class="formats">
        {FORMATS.map(({ label, icon, open, close }) => (
          <IconButton key={label} icon={icon} label={label} onClick={() => wrapSelection(area.current, open, close)} />
        ))}
      </span>
    </>
  );
}

function editLastOnArrowUp(event: KeyboardEvent, timeline: Timeline): void {
  const last = event.key === "ArrowUp" && !event.altKey && timeline.messages.findLast(canEdit);
  if (!last) return;
  event.preventDefault();
  editing.value = { timeline, us: last.us };
}

function attachPasted(event: ClipboardEvent, timeline: Timeline): void {
  // Office programs put a picture of the copied text beside the text.
  if (!event.clipboardData?.files.length || event.clipboardData.types.includes("text/rtf")) return;
  event.preventDefault();
  attachFiles(timeline, event.clipboardData.files);
}

function StatusLine({ timeline, failure }: { timeline: Timeline; failure?: string }) {
  return (
    <p class="composer-status">
      {failure ? (
        <span class="field-error" role="alert">
          {failure}
        </span>
      ) : (
        !timeline.threadUs && <Typing channel={timeline.channel} />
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

export function Composer({ timeline, label, canBroadcast }: ComposerProps) {
  const { channel, threadUs } = timeline;
  const draft = draftKey(channel, threadUs);
  const area = useRef<HTMLTextAreaElement>(null);
  const typedMs = useRef(0);
  const [text, setText] = useState(() => loadDraft(draft));
  const [status, setStatus] = useState<{ isBusy?: boolean; failure?: string }>({});
  const [isBroadcast, setBroadcast] = useState(false);
  const hasFiles = uploadsOf(draft).length > 0;
  useLayoutEffect(() => void (isTouchScreen() || area.current?.focus()), []);
  const change = (value: string) => {
    setText(value);
    setStatus({});
    saveDraft(draft, value);
    if (!value || value.startsWith("/") || Date.now() - typedMs.current < TYPING_INTERVAL_MS) return;
    typedMs.current = Date.now();
    client().typing(channel);
  };
  const submit = () => {
    if (status.isBusy || !(text.trim() || hasFiles)) return;
    const sendNow = () => send(timeline, text, isBroadcast);
    const lookUp = lookUpNames(text);
    const answer = lookUp ? lookUp.then(() => sendNow() ?? true) : sendNow();
    area.current?.focus();
    setBroadcast(false);
    timeline.sentCount.value++;
    if (!answer) return change("");
    setStatus({ isBusy: true });
    answer.then(
      (isSent) => change(isSent ? "" : text),
      (error) => setStatus({ failure: explain(error) }),
    );
  };
  return (
    <div class="composer">
      <div class="editor">
        <TextEditor
          {...{ area, label, text }}
          onKey={(event) => text || editLastOnArrowUp(event, timeline)}
          onPaste={(event) => attachPasted(event, timeline)}
          isLocked={status.isBusy}
          onText={change}
          onSubmit={submit}
        />
        <UploadList draft={draft} />
        <div class="editor-tools">
          <Tools timeline={timeline} area={area} />
          <span class="grow" />
          {threadUs > 0 && canBroadcast && !hasFiles && (
            <label class="toggle">
              <input type="checkbox" checked={isBroadcast} onChange={() => setBroadcast(!isBroadcast)} /> Also send to
              channel
            </label>
          )}
          <IconButton
            class="send"
            icon={SendHorizontal}
            label="Send"
            aria-busy={status.isBusy}
            disabled={!text.trim() && !hasFiles}
            onClick={submit}
          />
        </div>
      </div>
      <StatusLine timeline={timeline} failure={status.failure} />
    </div>
  );
}
