// What the user can do with a message.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import {
  Copy,
  Ellipsis,
  FileX,
  Flag,
  Forward,
  Link,
  MessageSquareText,
  Pencil,
  Pin,
  SmilePlus,
  Trash,
  Zap,
} from "lucide";
import { useState } from "preact/hooks";
import { inboxItems } from "../inbox/menu";
import { shortcuts } from "../state/apps";
import { ensureConversation } from "../state/conversations";
import { findEmoji, withSkinTone } from "../state/emoji";
import { api, myId } from "../state/http";
import { type FileInfo, type Message, toTs } from "../state/message";
import { sendChange } from "../state/pending";
import { isPinned } from "../state/pins";
import { recentEmoji, rememberEmoji } from "../state/recentEmoji";
import { isAdmin, isInEditWindow, mayPost } from "../state/rights";
import { conversationPath, navigate, permalink } from "../state/router";
import { type Timeline, timelinesOf } from "../state/timeline";
import { withoutBidiControls } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { confirmThen, copy, type MenuItem, reporting, show, showMenu } from "../ui/overlay";
import { copyMessage } from "./copyText";
import { pickEmoji } from "./EmojiPicker";
import { ForwardDialog } from "./Forward";
import { ReportDialog } from "./Report";

const QUICK_REACTIONS = 3;
/** The first quick reactions are drawn without waiting for the list of all emoji. */
const KNOWN_CHARS = new Map([
  ["+1", "👍"],
  ["white_check_mark", "✅"],
  ["eyes", "👀"],
]);

/** The message that is being edited, and the list in which it is. */
export const editing = signal<{ timeline: Timeline; us: number } | undefined>(undefined);

export function toggleReaction(channel: string, message: Message, chosen: string): void {
  // An app may have used another name of the same emoji, such as `thumbsup` for `+1`.
  const names = message.reactions?.map(({ name }) => name) ?? [];
  const char = findEmoji(chosen)?.char;
  const alias = char && !names.includes(chosen) && names.find((name) => findEmoji(name)?.char === char);
  const name = alias || chosen;

  const isMine = message.reactions?.some((reaction) => reaction.name === name && reaction.users.includes(myId()));
  if (!isMine) rememberEmoji(name);
  void sendChange({ kind: isMine ? "unreact" : "react", channel, targetUs: message.us, name });
}

/** Shows a confirmed deletion in a channel that the user has not joined, and so gets no events from. */
function applyUnlessMember(channel: string, body: Partial<LogEvent>): void {
  if (ensureConversation(channel).isMember) return;
  for (const one of timelinesOf(channel)) one.apply({ seq: "0", us: "0", ...body });
}

export function confirmDelete(channel: string, targetUs: number): void {
  const question = {
    title: t("Delete message?"),
    body: t("It will be removed for everyone. This cannot be undone."),
    yes: t("Delete"),
  };
  confirmThen(question, () => void sendChange({ kind: "delete", channel, targetUs }));
}

export const canEdit = (message: Message) =>
  message.kind === "plain" && message.awaits !== "delete" && message.user === myId() && isInEditWindow(message.us);

function fileDeletion(channel: string, us: number, { id, name }: FileInfo): MenuItem {
  const label = t("Delete {name}", { name: withoutBidiControls(name) });
  const body = t("The file will be removed wherever it is shared. This cannot be undone.");
  const apply = () => applyUnlessMember(channel, { itemDropped: { kind: "ITEM_KIND_SHARED_FILE", id: `${id}:${us}` } });
  const act = () =>
    confirmThen({ title: t("Delete {name}?", { name: withoutBidiControls(name) }), body, yes: t("Delete") }, () =>
      reporting(api("files.delete", { file: id }).then(apply)),
    );
  return { label, icon: FileX, isDanger: true, act };
}

function moderationItems(channel: string, { us, user, files = [] }: Message, canAct: boolean): (MenuItem | false)[] {
  const isMine = user === myId();
  const canDelete = isAdmin.value || (isMine && canAct);
  return [
    !isMine && { label: t("Report message"), icon: Flag, act: () => show(<ReportDialog channel={channel} us={us} />) },
    ...files.filter(({ path }) => canDelete && path).map((file) => fileDeletion(channel, us, file)),
    canDelete && { label: t("Delete message"), icon: Trash, isDanger: true, act: () => confirmDelete(channel, us) },
  ];
}

interface ActionsProps {
  timeline: Timeline;
  message: Message;
  /** False in an archived channel, and in one that the user has not joined. */
  canAct: boolean;
}

function showMore(event: Event, { timeline, message, canAct }: ActionsProps): void {
  const { channel } = timeline;
  const { us } = message;
  const pinned = isPinned(channel, us);
  const context = { channel_id: channel, message_ts: toTs(us) };
  const link = location.origin + permalink(channel, us, message.threadUs);
  const article = (event.currentTarget as Element).closest("article");
  const edit = () => {
    editing.value = { timeline, us };
  };
  showMenu(event, t("Message actions"), [
    canAct && canEdit(message) && { label: t("Edit message"), icon: Pencil, act: edit },
    { label: t("Copy link"), icon: Link, act: () => copy(link, t("Link copied")) },
    { label: t("Copy text"), icon: Copy, act: () => copyMessage(message.text, article) },
    ...inboxItems(timeline, message),
    canAct &&
      mayPost(ensureConversation(channel)) && {
        label: pinned ? t("Unpin") : t("Pin to conversation"),
        icon: Pin,
        act: () => reporting(api(pinned ? "pins.remove" : "pins.add", { channel, timestamp: toTs(us) })),
      },
    ...(canAct ? shortcuts(true) : []).map(({ name, action_id }) => ({
      label: name,
      icon: Zap,
      act: () => reporting(api("apps.actions.v2.execute", { action_id, context })),
    })),
    ...moderationItems(channel, message, canAct),
  ]);
}

export function MessageActions(props: ActionsProps) {
  const { timeline, message, canAct } = props;
  const { channel } = timeline;
  const react = (name: string) => toggleReaction(channel, message, name);
  // The buttons keep their order while the pointer is among them.
  const [quick] = useState(() => recentEmoji().slice(0, QUICK_REACTIONS).map(withSkinTone));
  const reply = () => navigate(conversationPath(channel, message.threadUs ?? message.us));
  const more = (
    <IconButton icon={Ellipsis} data-key="." label={t("More actions")} onClick={(event) => showMore(event, props)} />
  );
  const forward = (
    <IconButton
      icon={Forward}
      label={t("Forward message")}
      onClick={() => show(<ForwardDialog channel={channel} message={message} />)}
    />
  );
  if (!canAct)
    return (
      <div class="message-actions">
        {forward}
        {more}
      </div>
    );
  return (
    <div class="message-actions">
      {(timeline.threadUs ? [] : quick).map((name) => (
        <button
          key={name}
          type="button"
          class="icon-button emoji"
          aria-label={t("React with {name}", { name })}
          onClick={() => react(name)}
        >
          {KNOWN_CHARS.get(name) ?? <EmojiGlyph name={name} />}
        </button>
      ))}
      <IconButton
        icon={SmilePlus}
        data-key="r"
        label={t("Add reaction")}
        onClick={(event) => pickEmoji(event, react)}
      />
      {!timeline.threadUs && <IconButton icon={MessageSquareText} label={t("Reply in thread")} onClick={reply} />}
      {forward}
      {more}
    </div>
  );
}
