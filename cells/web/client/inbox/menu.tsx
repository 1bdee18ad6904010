// The actions that bring a message back later: saving it, a reminder, and marking it unread.

import { AlarmClock, Bookmark, BookmarkX, EyeOff } from "lucide";
import { conversation } from "../state/conversations";
import { isSaved, setSaved } from "../state/later";
import { markUnread } from "../state/marks";
import type { Message } from "../state/message";
import { permalink } from "../state/router";
import { markThreadUnread } from "../state/threads";
import type { Timeline } from "../state/timeline";
import { t } from "../ui/i18n";
import { type MenuItem, reporting, show } from "../ui/overlay";
import { ReminderDialog } from "./ReminderDialog";

export function inboxActions(
  timeline: Timeline,
  { us, threadUs, isBroadcast }: Message,
): { save: MenuItem; remind: MenuItem; unread?: MenuItem } {
  const { channel } = timeline;
  const [of, saved] = [conversation(channel), isSaved(channel, us)];
  const thread = timeline.threadUs || (!isBroadcast && threadUs);
  // The reminder holds only the link, so that no copy outlives the message or the user's access to it.
  const link = `<${location.origin}${permalink(channel, us, threadUs)}>`;
  return {
    save: {
      label: saved ? t("Remove from Later") : t("Save for later"),
      icon: saved ? BookmarkX : Bookmark,
      act: () => reporting(setSaved(channel, us, !saved)),
    },
    remind: { label: t("Remind me"), icon: AlarmClock, act: () => show(<ReminderDialog text={link} />) },
    unread: of?.isMember
      ? {
          label: t("Mark unread"),
          icon: EyeOff,
          act: () => reporting(thread ? markThreadUnread(channel, thread, us) : markUnread(of, us)),
        }
      : undefined,
  };
}

export const inboxItems = (timeline: Timeline, message: Message): (MenuItem | undefined)[] =>
  Object.values(inboxActions(timeline, message));
