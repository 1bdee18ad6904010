// The pages of the administration area, in the sidebar's order.

import * as icons from "lucide";
import type { ComponentType } from "preact";
import type { Permission } from "../state/rights";
import { t } from "../ui/i18n";
import { Apps } from "./Apps";
import { Audit } from "./Audit";
import { Channels } from "./Channels";
import { DirectoryPage } from "./Directory";
import { EmojiPage } from "./Emoji";
import { Groups } from "./Groups";
import { InvitationsPage } from "./Invitations";
import { Moderation } from "./Moderation";
import { People } from "./People";
import { Permissions } from "./Permissions";
import { Retention } from "./Retention";
import { SecurityPage } from "./Security";
import { SingleSignOnPage } from "./SingleSignOn";
import { Storage } from "./Storage";
import { Tokens } from "./Tokens";
import { Transfer } from "./Transfer";
import { WorkspacePage } from "./Workspace";

export const GROUPS = [t("Access"), t("Content"), t("Integrations"), t("Workspace")] as const;

interface Page {
  /** The page's address is /client/admin/PATH. */
  path: string;
  title: string;
  group: (typeof GROUPS)[number];
  icon: icons.IconNode;
  View: ComponentType;
  /** The permission that opens the page to a member. */
  openTo?: Permission;
}

export const PAGES: Page[] = [
  { path: "people", title: t("People"), group: t("Access"), icon: icons.Users, View: People },
  { path: "invitations", title: t("Invitations"), group: t("Access"), icon: icons.Mail, View: InvitationsPage },
  { path: "security", title: t("Security"), group: t("Access"), icon: icons.ShieldCheck, View: SecurityPage },
  { path: "groups", title: t("User groups"), group: t("Access"), icon: icons.AtSign, View: Groups },
  {
    path: "permissions",
    title: t("Permissions"),
    group: t("Access"),
    icon: icons.SlidersHorizontal,
    View: Permissions,
  },
  { path: "sso", title: t("Single sign-on"), group: t("Access"), icon: icons.KeyRound, View: SingleSignOnPage },
  { path: "directory", title: t("Directory"), group: t("Access"), icon: icons.BookUser, View: DirectoryPage },
  { path: "channels", title: t("Channels"), group: t("Content"), icon: icons.Hash, View: Channels },
  { path: "moderation", title: t("Moderation"), group: t("Content"), icon: icons.Flag, View: Moderation },
  { path: "emoji", title: t("Emoji"), group: t("Content"), icon: icons.Smile, View: EmojiPage, openTo: "edit_emoji" },
  { path: "retention", title: t("Retention"), group: t("Content"), icon: icons.Hourglass, View: Retention },
  { path: "apps", title: t("Apps"), group: t("Integrations"), icon: icons.Blocks, View: Apps, openTo: "install_apps" },
  { path: "tokens", title: t("Webhooks and tokens"), group: t("Integrations"), icon: icons.Webhook, View: Tokens },
  { path: "transfer", title: t("Import and export"), group: t("Workspace"), icon: icons.ArrowDownUp, View: Transfer },
  { path: "storage", title: t("Storage"), group: t("Workspace"), icon: icons.HardDrive, View: Storage },
  { path: "audit", title: t("Audit log"), group: t("Workspace"), icon: icons.ScrollText, View: Audit },
  {
    path: "workspace",
    title: t("General"),
    group: t("Workspace"),
    icon: icons.Settings,
    View: WorkspacePage,
  },
];
