// What follows a message: its reactions, its thread summary, or why it was not sent.

import { SmilePlus } from "lucide";
import { myId } from "../state/http";
import type { Message } from "../state/message";
import { discardPending, retryPending } from "../state/pending";
import { conversationPath } from "../state/router";
import { displayName } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { plural, shortTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { Avatar } from "./Avatar";
import { toggleReaction } from "./actions";
import { pickEmoji } from "./EmojiPicker";

const NAMES_MAX = 10;
const FACES_MAX = 4;

interface Props {
  channel: string;
  message: Message;
}

export function Reactions({ channel, message }: Props) {
  if (!message.reactions?.length) return null;
  const react = (name: string) => toggleReaction(channel, message, name);
  return (
    <div class="reactions">
      {message.reactions.map(({ name, users, count }) => (
        <button
          key={name}
          type="button"
          aria-pressed={users.includes(myId())}
          aria-label={`${name}, ${plural(count, "reaction")}`}
          title={`${users.slice(0, NAMES_MAX).map(displayName).join(", ")} reacted with :${name}:`}
          onClick={() => react(name)}
        >
          <EmojiGlyph name={name} /> {count}
        </button>
      ))}
      <button type="button" class="add" aria-label="Add another reaction" onClick={(event) => pickEmoji(event, react)}>
        <Icon of={SmilePlus} size={16} />
      </button>
    </div>
  );
}

export function ThreadSummary({ channel, message: { us, replies } }: Props) {
  if (!replies) return null;
  return (
    <a class="thread-summary" href={conversationPath(channel, us)}>
      {replies.users.slice(0, FACES_MAX).map((id) => (
        <Avatar key={id} id={id} size={22} />
      ))}
      <strong>{plural(replies.count, "reply", "replies")}</strong>
      <span class="muted">Last reply {shortTime(replies.latestUs)}</span>
    </a>
  );
}

export function SendFailure({ message: { key = "", failure } }: { message: Message }) {
  if (!failure) return null;
  return (
    <p class="send-failure" role="alert">
      {failure}
      <button type="button" class="text-button" onClick={() => retryPending(key)}>
        Try again
      </button>
      <button type="button" class="text-button" onClick={() => discardPending(key)}>
        Discard
      </button>
    </p>
  );
}
