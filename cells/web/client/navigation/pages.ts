// The pages beside conversations. This table gives each its address, sidebar link and entry in the switcher.

import {
  Bell,
  Bookmark,
  CloudOff,
  Compass,
  Files,
  type IconNode,
  Inbox,
  LayoutGrid,
  MessageCircle,
  MessagesSquare,
  Search,
  SendHorizontal,
  Users,
} from "lucide";
import type { ComponentType } from "preact";
import { DraftsPage, draftsBadge } from "../composer/DraftsPage";
import { UnsentPage, unsentBadge } from "../composer/UnsentPage";
import { ActivityPage } from "../inbox/ActivityPage";
import { LaterPage } from "../inbox/LaterPage";
import { ThreadsPage } from "../inbox/ThreadsPage";
import { UnreadsPage } from "../inbox/UnreadsPage";
import { BrowsePage } from "../screens/channels";
import { PeoplePage } from "../screens/people";
import { SearchPage } from "../screens/Search";
import { activityBadge, threadsBadge } from "../state/inbox";
import type { Route } from "../state/router";
import { hasUnread } from "../state/sidebar";
import { t } from "../ui/i18n";
import { AppsPage } from "./AppsPage";
import { DirectPage, directBadge } from "./DirectPage";
import { FilesPage } from "./FilesPage";

export interface Badge {
  /** A number that asks for attention. */
  count?: number;
  /** The largest `count` that is exact. */
  max?: number;
  /** A number that only informs. */
  total?: number;
  /** Makes the link bold. */
  isUnread?: boolean;
}

export interface Page {
  /** The address is `/client/NAME`. Lower case, which tells it from a conversation's id. */
  name: string;
  icon: IconNode;
  label: string;
  component: ComponentType<Route>;
  /** May read signals. */
  badge?(): Badge;
  /** Where the sidebar has the link: at the top by default, or under "More" while the page is closed and has no badge. */
  place?: "more" | "nowhere";
  /** The letter that opens the page together with Ctrl or ⌘, and Shift. */
  key?: string;
}

export const PAGES: Page[] = [
  {
    name: "unreads",
    icon: Inbox,
    label: t("Unreads"),
    component: UnreadsPage,
    key: "A",
    badge: () => ({ isUnread: hasUnread.value }),
  },
  { name: "direct", icon: MessageCircle, label: t("DMs"), component: DirectPage, badge: directBadge, place: "nowhere" },
  { name: "threads", icon: MessagesSquare, label: t("Threads"), component: ThreadsPage, key: "Y", badge: threadsBadge },
  { name: "activity", icon: Bell, label: t("Activity"), component: ActivityPage, key: "M", badge: activityBadge },
  { name: "later", icon: Bookmark, label: t("Later"), component: LaterPage },

  {
    name: "drafts",
    icon: SendHorizontal,
    label: t("Drafts and scheduled"),
    component: DraftsPage,
    badge: draftsBadge,
  },
  { name: "browse", icon: Compass, label: t("Browse channels"), component: BrowsePage, key: "L" },
  { name: "people", icon: Users, label: t("People"), component: PeoplePage, key: "E", place: "more" },
  { name: "files", icon: Files, label: t("Files"), component: FilesPage, place: "more" },
  { name: "apps", icon: LayoutGrid, label: t("Apps"), component: AppsPage, place: "more" },
  { name: "unsent", icon: CloudOff, label: t("Unsent"), component: UnsentPage, badge: unsentBadge, place: "more" },
  { name: "search", icon: Search, label: t("Search"), component: SearchPage, key: "F", place: "nowhere" },
];
