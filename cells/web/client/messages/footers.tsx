// What follows a message: its reactions, its thread summary, or why it was not sent.

import { Bookmark, SmilePlus } from "lucide";
import type { JSX } from "preact";
import { myId } from "../state/http";
import { isThreadUnread } from "../state/inbox";
import { isSaved } from "../state/later";
import type { Message } from "../state/message";
import { type Change, changesOf, discardPending, failureOf, retryPending } from "../state/pending";
import { conversationPath } from "../state/router";
import { displayName } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { shortTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { locale, t, tn } from "../ui/i18n";
import { Avatar } from "./Avatar";
import { toggleReaction } from "./actions";
import { pickEmoji } from "./EmojiPicker";

const NAMES_MAX = 10;
const FACES_MAX = 4;

interface Props {
  channel: string;
  message: Message;
}

let listFormat: Intl.ListFormat | undefined;

export function names(users: string[]): string {
  listFormat ??= new Intl.ListFormat(locale);
  return listFormat.format(users.map(displayName));
}

export function SavedFlag({ channel, message }: Props): JSX.Element | null {
  if (!isSaved(channel, message.us)) return null;
  return (
    <p class="saved-flag">
      <Icon of={Bookmark} size={13} /> {t("Saved for later")}
    </p>
  );
}

export function Reactions({ channel, message }: Props) {
  if (!message.reactions?.length) return null;
  const react = (name: string) => toggleReaction(channel, message, name);
  return (
    <div class="reactions">
      {message.reactions.map(({ name, users, count, isPending }) => (
        <button
          key={name}
          type="button"
          aria-busy={isPending}
          aria-pressed={users.includes(myId())}
          aria-label={tn("{name}, {count} reaction", "{name}, {count} reactions", count, { name })}
          title={t("{people} reacted with :{name}:", { people: names(users.slice(0, NAMES_MAX)), name })}
          onClick={() => react(name)}
        >
          <EmojiGlyph name={name} /> {count}
        </button>
      ))}
      <button
        type="button"
        class="add"
        aria-label={t("Add another reaction")}
        onClick={(event) => pickEmoji(event, react)}
      >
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
      <strong>{tn("{count} reply", "{count} replies", replies.count)}</strong>
      {isThreadUnread(channel, us) && <span class="new-count">{t("New")}</span>}
      <span class="muted">{t("Last reply {time}", { time: shortTime(replies.latestUs) })}</span>
    </a>
  );
}

export function describeChange(change: Change): string {
  if (change.kind === "edit") return t("Edit of a message.");
  if (change.kind === "delete") return t("Deletion of a message.");
  const { kind, name } = change;
  return kind === "react" ? t("Reaction “{name}”.", { name }) : t("Removal of the reaction “{name}”.", { name });
}

/** The user's changes to a message that are waiting or were refused. */
export function ChangeStatus({ channel, message: { us, awaits } }: Props): JSX.Element {
  return (
    <>
      {awaits && <small class="muted">{awaits === "edit" ? t("Saving…") : t("Deleting…")}</small>}
      {changesOf(channel, us).map((entry) => {
        const failure = entry.change && entry.failure && `${describeChange(entry.change)} ${failureOf(entry)}`;
        return <SendFailure key={entry.key} of={{ key: entry.key, failure }} />;
      })}
    </>
  );
}

export function SendFailure({ of: { key = "", failure } }: { of: Pick<Message, "key" | "failure"> }) {
  if (!failure) return null;
  return (
    <p class="send-failure" role="alert">
      {failure}
      <button type="button" class="text-button" onClick={() => retryPending(key)}>
        {t("Try again")}
      </button>
      <button type="button" class="text-button" onClick={() => discardPending(key)}>
        {t("Discard")}
      </button>
    </p>
  );
}
