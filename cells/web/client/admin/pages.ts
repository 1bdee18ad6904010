// The pages of the administration area, in the sidebar's order.

import * as icons from "lucide";
import type { ComponentType } from "preact";
import type { Permission } from "../state/rights";
import { Apps } from "./Apps";
import { Audit } from "./Audit";
import { Channels } from "./Channels";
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

export const GROUPS = ["Access", "Content", "Integrations", "Workspace"] as const;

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
  { path: "people", title: "People", group: "Access", icon: icons.Users, View: People },
  { path: "invitations", title: "Invitations", group: "Access", icon: icons.Mail, View: InvitationsPage },
  { path: "security", title: "Security", group: "Access", icon: icons.ShieldCheck, View: SecurityPage },
  { path: "groups", title: "User groups", group: "Access", icon: icons.AtSign, View: Groups },
  { path: "permissions", title: "Permissions", group: "Access", icon: icons.SlidersHorizontal, View: Permissions },
  { path: "sso", title: "Single sign-on", group: "Access", icon: icons.KeyRound, View: SingleSignOnPage },
  { path: "channels", title: "Channels", group: "Content", icon: icons.Hash, View: Channels },
  { path: "moderation", title: "Moderation", group: "Content", icon: icons.Flag, View: Moderation },
  { path: "emoji", title: "Emoji", group: "Content", icon: icons.Smile, View: EmojiPage, openTo: "edit_emoji" },
  { path: "retention", title: "Retention", group: "Content", icon: icons.Hourglass, View: Retention },
  { path: "apps", title: "Apps", group: "Integrations", icon: icons.Blocks, View: Apps, openTo: "install_apps" },
  { path: "tokens", title: "Webhooks and tokens", group: "Integrations", icon: icons.Webhook, View: Tokens },
  { path: "transfer", title: "Import and export", group: "Workspace", icon: icons.ArrowDownUp, View: Transfer },
  { path: "storage", title: "Storage", group: "Workspace", icon: icons.HardDrive, View: Storage },
  { path: "audit", title: "Audit log", group: "Workspace", icon: icons.ScrollText, View: Audit },
  { path: "workspace", title: "Name and deletion", group: "Workspace", icon: icons.Settings, View: WorkspacePage },
];
