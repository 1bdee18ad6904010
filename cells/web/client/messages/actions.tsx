// What the user can do with a message.

import { signal } from "@preact/signals";
import { Copy, Ellipsis, EyeOff, Link, MessageSquareText, Pencil, Pin, SmilePlus, Trash, Zap } from "lucide";
import { shortcuts } from "../state/apps";
import { client } from "../state/connection";
import { ensureConversation, markUnreadAfter } from "../state/conversations";
import { api, myId, session } from "../state/http";
import { type Message, toTs } from "../state/message";
import { isPinned } from "../state/pins";
import { conversationPath, navigate, permalink } from "../state/router";
import type { Timeline } from "../state/timeline";
import { plainText } from "../text/markup";
import { IconButton } from "../ui/controls";
import { confirmThen, copy, reporting, showMenu } from "../ui/overlay";
import { pickEmoji } from "./EmojiPicker";

const QUICK_REACTIONS = { "+1": "👍", white_check_mark: "✅", eyes: "👀" };

/** The message that is being edited, and the list in which it is. */
export const editing = signal<{ timeline: Timeline; us: number } | undefined>(undefined);

export function toggleReaction(channel: string, message: Message, name: string): void {
  const isMine = message.reactions?.some((reaction) => reaction.name === name && reaction.users.includes(myId()));
  reporting(client().send(isMine ? "unreact" : "react", { channel, targetUs: message.us, name }));
}

export function confirmDelete(channel: string, targetUs: number): void {
  const question = {
    title: "Delete message?",
    body: "It will be removed for everyone. This cannot be undone.",
    yes: "Delete",
  };
  confirmThen(question, () => reporting(client().send("delete", { channel, targetUs })));
}

export const canEdit = (message: Message) => message.kind === "plain" && message.user === myId();

function showMore(event: Event, timeline: Timeline, message: Message): void {
  const { channel } = timeline;
  const { us } = message;
  const pinned = isPinned(channel, us);
  const previous = timeline.messages.findLast((other) => other.us < us && other.kind !== "ephemeral");
  const context = { channel_id: channel, message_ts: toTs(us) };
  const link = location.origin + permalink(channel, us, message.threadUs);
  const edit = () => {
    editing.value = { timeline, us };
  };
  showMenu(event, "Message actions", [
    canEdit(message) && { label: "Edit message", icon: Pencil, act: edit },
    { label: "Copy link", icon: Link, act: () => copy(link, "Link copied") },
    { label: "Copy text", icon: Copy, act: () => copy(plainText(message.text), "Text copied") },
    previous &&
      !timeline.threadUs && {
        label: "Mark unread",
        icon: EyeOff,
        act: () => reporting(markUnreadAfter(ensureConversation(channel), previous.us)),
      },
    {
      label: pinned ? "Unpin" : "Pin to conversation",
      icon: Pin,
      act: () => reporting(api(pinned ? "pins.remove" : "pins.add", { channel, timestamp: toTs(us) })),
    },
    ...shortcuts(true).map(({ name, action_id }) => ({
      label: name,
      icon: Zap,
      act: () => reporting(api("apps.actions.v2.execute", { action_id, context })),
    })),
    (canEdit(message) || session.peek()?.user.is_admin) && {
      label: "Delete message",
      icon: Trash,
      isDanger: true,
      act: () => confirmDelete(channel, us),
    },
  ]);
}

export function MessageActions({ timeline, message }: { timeline: Timeline; message: Message }) {
  const { channel } = timeline;
  const react = (name: string) => toggleReaction(channel, message, name);
  const reply = () => navigate(conversationPath(channel, message.threadUs ?? message.us));
  return (
    <div class="message-actions">
      {Object.entries(timeline.threadUs ? {} : QUICK_REACTIONS).map(([name, char]) => (
        <button
          key={name}
          type="button"
          class="icon-button emoji"
          aria-label={`React with ${name}`}
          onClick={() => react(name)}
        >
          {char}
        </button>
      ))}
      <IconButton icon={SmilePlus} label="Add reaction" onClick={(event) => pickEmoji(event, react)} />
      {!timeline.threadUs && <IconButton icon={MessageSquareText} label="Reply in thread" onClick={reply} />}
      <IconButton icon={Ellipsis} label="More actions" onClick={(event) => showMore(event, timeline, message)} />
    </div>
  );
}
