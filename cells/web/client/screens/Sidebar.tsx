import { Bell, ChevronDown, LogOut, Pencil, Plus, Search, Settings, UserPlus, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { capped, PageLinks } from "../navigation/PageLinks";
import { type Conversation, conversations, isDirect, mentionCount, title, unreadCount } from "../state/conversations";
import { hasDraft } from "../state/drafts";
import { myId } from "../state/http";
import { askForNotifications, permission } from "../state/notifications";
import { may } from "../state/rights";
import { conversationPath, isSidebarOpen, route } from "../state/router";
import { displayName, user } from "../state/users";
import { IconButton } from "../ui/controls";
import { plural } from "../ui/format";
import { Icon } from "../ui/Icon";
import { memo } from "../ui/memo";
import { show, showMenu } from "../ui/overlay";
import { ConversationIcon } from "./ConversationIcon";
import { CreateChannel } from "./channels";
import { Invitations } from "./Invitations";
import { NewMessage } from "./people";
import { SettingsDialog, signOut } from "./Settings";
import { Switcher } from "./Switcher";
import { WorkspaceMenu } from "./WorkspaceMenu";

/** Returns the sidebar's conversations in their order: channels, then direct messages. */
export function listedConversations(): Conversation[] {
  const isListed = (one: Conversation) =>
    one.isMember &&
    (one.id === route.value.channel || unreadCount(one) > 0 || (!one.info?.is_archived && one.info?.is_open !== false));
  return conversations()
    .filter(isListed)
    .sort((a, b) => Number(isDirect(a)) - Number(isDirect(b)) || title(a).localeCompare(title(b)));
}

interface LinkProps {
  of: Conversation;
  name: string;
  unread: number;
  mentions: number;
  isCurrent: boolean;
}

const ConversationLink = memo(({ of, name, unread, mentions, isCurrent }: LinkProps) => {
  const isMentioned = mentions > 0 && !isDirect(of);
  return (
    <li>
      <a
        href={conversationPath(of.id)}
        class={unread + mentions ? "unread" : undefined}
        aria-current={isCurrent && "page"}
      >
        <ConversationIcon of={of} />
        <span class="grow">
          <bdi>{name}</bdi>
        </span>
        {!isCurrent && hasDraft(of.id) && (
          <span role="img" aria-label="has a draft">
            <Icon of={Pencil} size={13} />
          </span>
        )}
        {unread > 0 && (
          <span class={isDirect(of) ? "badge" : "count"} role="img" aria-label={`${unread} unread`}>
            {capped(unread)}
          </span>
        )}
        {isMentioned && (
          <span class="badge" role="img" aria-label={plural(mentions, "mention")}>
            @{capped(mentions)}
          </span>
        )}
      </a>
    </li>
  );
});

function Section({ name, list, add }: { name: string; list: Conversation[]; add: ComponentChildren }) {
  const [isOpen, setOpen] = useState(true);
  const shown = list.filter((one) => isOpen || unreadCount(one) > 0 || one.id === route.value.channel);
  return (
    <>
      <div class="section-title">
        <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          <Icon of={ChevronDown} size={14} /> {name}
        </button>
        {add}
      </div>
      <ul aria-label={name}>
        {shown.map((one) => (
          <ConversationLink
            key={one.id}
            of={one}
            name={title(one)}
            unread={unreadCount(one)}
            mentions={mentionCount(one)}
            isCurrent={route.value.channel === one.id}
          />
        ))}
      </ul>
    </>
  );
}

function Account() {
  const menu = (event: Event) =>
    showMenu(event, "Account", [
      { label: "Profile and settings", icon: Settings, act: () => show(<SettingsDialog />) },
      { label: "Sign out", icon: LogOut, act: signOut },
    ]);
  return (
    <button type="button" class="account" aria-haspopup="menu" onClick={menu}>
      <span class="visually-hidden">Account:</span>
      <Avatar id={myId()} size={32} withPresence />
      <span class="grow">
        <bdi>{displayName(myId())}</bdi>
        <small>
          <bdi>{user(myId())?.profile?.status_text || `@${user(myId())?.name}`}</bdi>
        </small>
      </span>
      <Icon of={Settings} size={16} />
    </button>
  );
}

export function Sidebar() {
  const all = listedConversations();
  const close = () => {
    isSidebarOpen.value = false;
  };
  return (
    <nav class="sidebar" aria-label="Workspace">
      <div class="workspace">
        <img src="/icon.svg" alt="" width={26} height={26} />
        <WorkspaceMenu />
        <IconButton class="narrow-only" icon={X} label="Hide conversations" onClick={close} />
      </div>
      <button type="button" class="jump" onClick={() => show(<Switcher />)}>
        <Icon of={Search} size={16} />
        <span class="grow">Jump or search</span>
        <kbd>{/Mac|iP/.test(navigator.platform) ? "⌘K" : "Ctrl K"}</kbd>
      </button>
      <div class="sidebar-lists">
        <PageLinks />
        <Section
          name="Channels"
          list={all.filter((one) => !isDirect(one))}
          add={
            may("create_channels") && (
              <IconButton icon={Plus} label="Create a channel" onClick={() => show(<CreateChannel />)} />
            )
          }
        />
        <Section
          name="Direct messages"
          list={all.filter(isDirect)}
          add={<IconButton icon={Plus} label="New direct message" onClick={() => show(<NewMessage />)} />}
        />
        {may("invite") && (
          <button type="button" class="sidebar-action" onClick={() => show(<Invitations />)}>
            <span class="conversation-icon">
              <Icon of={UserPlus} size={16} />
            </span>{" "}
            Invite people
          </button>
        )}
      </div>
      {permission.value === "default" && (
        <button type="button" class="sidebar-action hint" onClick={askForNotifications}>
          <span class="conversation-icon">
            <Icon of={Bell} size={16} />
          </span>{" "}
          Turn on notifications
        </button>
      )}
      <Account />
    </nav>
  );
}
