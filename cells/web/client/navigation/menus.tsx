// The menus of a conversation and of a sidebar section.

import {
  ArrowDown,
  ArrowDownAZ,
  ArrowUp,
  Bell,
  BellOff,
  CalendarDays,
  CheckCheck,
  Clock,
  Files,
  FolderInput,
  FolderPlus,
  Link,
  Pencil,
  Search,
  Star,
  StarOff,
  Trash2,
  X,
} from "lucide";
import type { JSX } from "preact";
import { searchPathIn } from "../search/scope";
import { type Conversation, isDirect, label, unreadCount } from "../state/conversations";
import { laterNavigation } from "../state/intent";
import { markAllRead } from "../state/marks";
import { saveChannel } from "../state/prefs";
import { conversationPath, navigate, route } from "../state/router";
import {
  createSection,
  deleteSection,
  isByRecency,
  isCustom,
  isMuted,
  listedConversations,
  moveConversation,
  moveSection,
  renameSection,
  type Section,
  sections,
  setOpen,
  setStarred,
  sortByRecency,
  starred,
} from "../state/sidebar";
import { Field, Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, confirmThen, Dialog, type MenuItem, reporting, show, showMenu } from "../ui/overlay";
import { BookmarkDialog, mayBookmark } from "./Bookmarks";
import { JumpToDate } from "./JumpToDate";

const NAME_CHARS_MAX = 80;

/** Renames `section`, or creates a section and moves `channel` into it. */
function SectionDialog({ section, channel }: { section?: Section; channel?: string }): JSX.Element {
  const save = async ({ name = "" }: Record<string, string>): Promise<void> => {
    const close = closer();
    if (section) await renameSection(section.id, name.trim());
    else {
      const id = await createSection(name.trim());
      if (channel) reporting(moveConversation(channel, id));
    }
    close();
  };
  return (
    <Dialog label={section ? t("Rename section") : t("Create a section")}>
      <Form submit={section ? t("Save") : t("Create")} onSubmit={save}>
        <Field
          label={t("Name")}
          name="name"
          defaultValue={section?.name}
          required
          pattern=".*\S.*"
          autofocus
          autocomplete="off"
          maxLength={NAME_CHARS_MAX}
          hint={t("Only you see your sections.")}
        />
      </Form>
    </Dialog>
  );
}

export const isShown = ({ id, channels }: Section): boolean => id !== "starred" || channels.length > 0;

/** Returns whether a conversation can move into a section. */
export const accepts = (section: Section, one: Conversation): boolean =>
  section.id !== (isDirect(one) ? "channels" : "direct") && !section.channels.includes(one.id);

export function showSectionMenu(event: Event, section: Section): void {
  const all = sections.value.filter(isShown);
  const at = all.findIndex(({ id }) => id === section.id);
  const [above, below] = [all[at - 1], all[at + 1]];
  const question = {
    title: t("Delete the section {name}?", { name: section.name }),
    body: t("Its conversations return to Channels and Direct messages."),
    yes: t("Delete"),
  };
  const isRecent = isByRecency(section.id);
  showMenu(event, section.name, [
    { label: t("Create a section"), icon: FolderPlus, act: () => show(<SectionDialog />) },
    above && { label: t("Move up"), icon: ArrowUp, act: () => reporting(moveSection(section.id, above.id)) },
    below && { label: t("Move down"), icon: ArrowDown, act: () => reporting(moveSection(section.id, below.id)) },
    {
      label: isRecent ? t("Sort by name") : t("Sort by recent activity"),
      icon: isRecent ? ArrowDownAZ : Clock,
      act: () => reporting(sortByRecency(section.id, !isRecent)),
    },
    isCustom(section) && {
      label: t("Rename section"),
      icon: Pencil,
      act: () => show(<SectionDialog section={section} />),
    },
    isCustom(section) && {
      label: t("Delete section"),
      icon: Trash2,
      isDanger: true,
      act: () => confirmThen(question, () => reporting(deleteSection(section.id))),
    },
  ]);
}

async function close(one: Conversation): Promise<void> {
  const open = laterNavigation();
  if (unreadCount(one) > 0) await markAllRead([one]);
  await setOpen(one.id, false);
  if (route.peek().channel !== one.id) return;
  // Opening an unread conversation would mark it as read.
  const next = listedConversations().find((other) => other !== one && unreadCount(other) === 0);
  open(next ? conversationPath(next.id) : "/client/unreads");
}

function memberItems(one: Conversation): MenuItem[] {
  const { id } = one;
  const [isStarred, muted] = [starred.value.has(id), isMuted(id)];
  const targets = sections.value.filter((section) => section.id !== "starred" && accepts(section, one));
  return [
    {
      label: isStarred ? t("Remove star") : t("Star"),
      icon: isStarred ? StarOff : Star,
      act: () => reporting(setStarred(id, !isStarred)),
    },
    {
      label: muted ? t("Unmute") : t("Mute"),
      icon: muted ? Bell : BellOff,
      act: () => reporting(saveChannel(id, { muted: !muted })),
    },
    ...targets.map((section) => ({
      label: t("Move to {name}", { name: section.name }),
      icon: FolderInput,
      act: () => reporting(moveConversation(id, section.id)),
    })),
    { label: t("Move to a new section"), icon: FolderPlus, act: () => show(<SectionDialog channel={id} />) },
  ];
}

export function showConversationMenu(event: Event, one: Conversation): void {
  showMenu(event, label(one), [
    unreadCount(one) > 0 && { label: t("Mark as read"), icon: CheckCheck, act: () => reporting(markAllRead([one])) },
    ...(one.isMember ? memberItems(one) : []),
    { label: t("Search here"), icon: Search, act: () => navigate(searchPathIn(one)) },
    { label: t("Jump to a date"), icon: CalendarDays, act: () => show(<JumpToDate channel={one.id} />) },
    { label: t("Files"), icon: Files, act: () => navigate(`/client/files/${one.id}`) },
    mayBookmark(one) && {
      label: t("Add a bookmark"),
      icon: Link,
      act: () => show(<BookmarkDialog channel={one.id} />),
    },
    isDirect(one) && { label: t("Close conversation"), icon: X, act: () => reporting(close(one)) },
  ]);
}
