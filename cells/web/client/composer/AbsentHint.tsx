// Tells an author that the people whom they mentioned are not in the conversation.

import { signal } from "@preact/signals";
import { EyeOff, X } from "lucide";
import type { JSX } from "preact";
import { type Conversation, ensureConversation, isDirect, label } from "../state/conversations";
import { api, myId, RequestError, retrying, web } from "../state/http";
import { usergroup } from "../state/usergroups";
import { displayName, user } from "../state/users";
import { Button, IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { locale, t, tn } from "../ui/i18n";
import { reporting, toast } from "../ui/overlay";

/** The server checks this many people at once. */
const USERS_MAX = 50;
const NAMES_MAX = 5;

/** The absent people, by the key of the message box. */
const hints = signal<Record<string, string[] | undefined>>({});

function setHint(draft: string, users?: string[]): void {
  hints.value = { ...hints.peek(), [draft]: users };
}

async function absent(channel: string, named: string[]): Promise<string[]> {
  const unchecked = [...new Set(named)].filter((id) => id !== myId() && !user(id)?.deleted);
  const found: string[] = [];
  while (unchecked.length > 0) {
    const users = unchecked.splice(0, USERS_MAX);
    found.push(...(await retrying(() => web<{ users: string[] }>("members/absent", { channel, users }))).users);
  }
  return found;
}

function nameList(users: string[]): string {
  const more = users.length > NAMES_MAX ? [tn("{count} other", "{count} others", users.length - NAMES_MAX)] : [];
  return new Intl.ListFormat(locale).format([...users.slice(0, NAMES_MAX).map(displayName), ...more]);
}

/** Adds those of these people who are not members yet. */
export async function invite(to: Conversation, named: string[]): Promise<void> {
  const [users, channel] = [await absent(to.id, named), label(to)];
  if (users.length === 0)
    throw new RequestError("already_in_channel", t("They are already in {channel}.", { channel }));
  await api("conversations.invite", { channel: to.id, users: users.join() });
  toast(t("Added {names} to {channel}.", { names: nameList(users), channel }));
}

/** Checks the mentions in a sent message's markup, those by name first. */
export function checkMentions(draft: string, channel: string, text: string): void {
  const ids = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, id = ""]) => id);
  const named = [...ids(/<@(\w+)/g), ...ids(/<!subteam\^(\w+)/g).flatMap((id) => usergroup(id)?.users ?? [])];
  if (ensureConversation(channel).info?.is_im) return;
  absent(channel, named.slice(0, USERS_MAX)).then(
    (users) => users.length > 0 && setHint(draft, users),
    () => {},
  );
}

export function AbsentHint({
  draft,
  channel,
  onClose,
}: {
  draft: string;
  channel: string;
  onClose(): void;
}): JSX.Element | null {
  const users = hints.value[draft];
  if (!users) return null;
  const of = ensureConversation(channel);
  const close = (): void => {
    setHint(draft);
    onClose();
  };
  const mayInvite = !isDirect(of) && !user(myId())?.is_restricted;
  return (
    <div class="composer-hint" role="status">
      <Icon of={EyeOff} size={16} />
      <p>
        {tn(
          "{names} is not in this conversation and was not notified.",
          "{names} are not in this conversation and were not notified.",
          users.length,
          { names: nameList(users) },
        )}{" "}
        {mayInvite && of.info?.is_private && t("People whom you add can read all earlier messages.")}{" "}
        <span class="muted">{t("Only you can see this.")}</span>
      </p>
      {mayInvite && (
        <Button look="small" onClick={() => reporting(invite(of, users).then(close))}>
          {t("Add them")}
        </Button>
      )}
      <IconButton icon={X} label={t("Dismiss")} onClick={close} />
    </div>
  );
}
