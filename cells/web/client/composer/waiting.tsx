// Lets the user edit or cancel a message that the server does not have yet.

import type { JSX } from "preact";
import { notice } from "../state/connection";
import { addToDraft, draftKey } from "../state/drafts";
import { fromContent } from "../state/message";
import { type Pending, pending, withdraw } from "../state/pending";
import { moveUploads } from "../state/uploads";
import { toTyped } from "../text/markup";
import { t } from "../ui/i18n";
import { toast } from "../ui/overlay";
import { setBroadcast } from "./broadcast";
import { originalOf } from "./MessageEditor";

/** Returns a message's entry if it waits for longer than an ordinary answer takes. */
export function waitingPost(key: string | undefined): Pending | undefined {
  const entry = pending.value.find((one) => one.key === key);
  const isDelayed = entry?.post && !entry.seq && (entry.fileCount || entry.failure || notice.value);
  return isDelayed ? entry : undefined;
}

/** Moves a waiting message and its files back to its message box. */
export function takeBack({ key, post }: Pending): void {
  if (!post) return;
  const draft = draftKey(post.channel, post.threadUs);
  const { text, blocks, isAction } = fromContent(post.content);
  // The draft gets the text and the files first, because withdrawing removes what the message still has.
  if (text) addToDraft(draft, isAction ? `/me ${toTyped(text)}` : originalOf({ text, blocks }));
  moveUploads(key, draft);
  if (post.replyBroadcast) setBroadcast(draft, true);
  withdraw(key);
}

export function WaitingActions({ messageKey }: { messageKey?: string }): JSX.Element | null {
  const entry = waitingPost(messageKey);
  if (!entry) return null;
  const edit = (event: Event): void => {
    const pane = (event.currentTarget as Element).closest(".pane");
    const box = pane?.querySelector<HTMLElement>(".composer .message-input");
    takeBack(entry);
    if (box) box.focus();
    else toast(t("The message is now a draft."));
  };
  const cancel = (): void => {
    withdraw(entry.key);
    if (notice.value) toast(t("If the server already has it, it is deleted when this browser next connects."));
  };
  return (
    <p class="waiting-actions">
      <button type="button" class="text-button" onClick={edit}>
        {t("Edit before sending")}
      </button>
      {!entry.failure && (
        <button type="button" class="text-button" onClick={cancel}>
          {t("Cancel sending")}
        </button>
      )}
    </p>
  );
}
