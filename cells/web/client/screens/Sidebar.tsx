import { Bell, BellOff, Keyboard, ListFilter, LogOut, Moon, Search, Settings, Smile, Sun, UserPlus } from "lucide";
import type { JSX } from "preact";
import { Avatar } from "../messages/Avatar";
import { onSidebarKey } from "../navigation/keyboard";
import { keyName } from "../navigation/keyNames";
import { PageLinks } from "../navigation/PageLinks";
import { Sections } from "../navigation/Sections";
import { Shortcuts } from "../navigation/Shortcuts";
import { SidebarLists } from "../navigation/SidebarLists";
import { StatusEditor } from "../navigation/StatusEditor";
import { StatusText, useStatus } from "../navigation/UserStatus";
import { usePausedUntilMs } from "../state/dnd";
import { api, myId } from "../state/http";
import { askForNotifications, permission } from "../state/notifications";
import { isAway, setAway } from "../state/presence";
import { may } from "../state/rights";
import { useStoredFlag } from "../state/storedFlag";
import { displayName, user } from "../state/users";
import { IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { memo } from "../ui/memo";
import { reporting, show, showMenu } from "../ui/overlay";
import { Splitter } from "../ui/Splitter";
import { Invitations } from "./Invitations";
import { SettingsDialog, signOut } from "./Settings";
import { Switcher } from "./Switcher";
import { WorkspaceMenu } from "./WorkspaceMenu";

const WIDTH_PX_MIN = 200;
const WIDTH_PX_MAX = 520;

function Account(): JSX.Element {
  const status = useStatus(myId());
  const isPaused = usePausedUntilMs(myId()) > 0;
  const menu = (event: Event): void =>
    showMenu(event, t("Account"), [
      { label: t("Set a status"), icon: Smile, act: () => show(<StatusEditor />) },
      {
        label: isAway.value ? t("Set yourself as active") : t("Set yourself as away"),
        icon: isAway.value ? Sun : Moon,
        act: () => reporting(setAway(!isAway.value)),
      },
      isPaused
        ? { label: t("Resume notifications"), icon: Bell, act: () => reporting(api("dnd.endDnd")) }
        : {
            label: t("Pause notifications for an hour"),
            icon: BellOff,
            act: () => reporting(api("dnd.setSnooze", { num_minutes: 60 })),
          },
      { label: t("Profile and settings"), icon: Settings, act: () => show(<SettingsDialog />) },
      { label: t("Keyboard shortcuts"), icon: Keyboard, act: () => show(<Shortcuts />) },
      { label: t("Sign out"), icon: LogOut, act: signOut },
    ]);
  return (
    <button type="button" class="account" aria-haspopup="menu" onClick={menu}>
      <span class="visually-hidden">{t("Account:")}</span>
      <Avatar id={myId()} size={32} withPresence />
      <span class="grow">
        <bdi>{displayName(myId())}</bdi>
        <small>{status ? <StatusText id={myId()} /> : <bdi>@{user(myId())?.name}</bdi>}</small>
      </span>
      <Icon of={Settings} size={16} />
    </button>
  );
}

export const Sidebar = memo<object>(() => {
  const [isFiltered, setFiltered] = useStoredFlag("only-unread");
  return (
    <nav class="sidebar" aria-label={t("Workspace")} onKeyDown={onSidebarKey}>
      <div class="workspace">
        <img src="/icon.svg" alt="" width={26} height={26} />
        <WorkspaceMenu />
        <IconButton
          icon={ListFilter}
          label={t("Show only unread conversations")}
          aria-pressed={isFiltered}
          onClick={() => setFiltered(!isFiltered)}
        />
      </div>
      <button type="button" class="jump" onClick={() => show(<Switcher />)}>
        <Icon of={Search} size={16} />
        <span class="grow">{t("Jump or search")}</span>
        <kbd>{keyName("Mod")} K</kbd>
      </button>
      <SidebarLists>
        <PageLinks />
        <Sections isFiltered={isFiltered} />
        {may("invite") && (
          <button type="button" class="sidebar-action" onClick={() => show(<Invitations />)}>
            <span class="conversation-icon">
              <Icon of={UserPlus} size={16} />
            </span>
            {t("Invite people")}
          </button>
        )}
      </SidebarLists>
      {permission.value === "default" && (
        <button type="button" class="sidebar-action hint" onClick={askForNotifications}>
          <span class="conversation-icon">
            <Icon of={Bell} size={16} />
          </span>
          {t("Turn on notifications")}
        </button>
      )}
      <Account />
      <Splitter
        name="sidebar"
        label={t("Width of the sidebar")}
        side="right"
        minPx={WIDTH_PX_MIN}
        maxPx={WIDTH_PX_MAX}
      />
    </nav>
  );
});
