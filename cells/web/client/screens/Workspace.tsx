// The frame of the signed-in client: sidebar, page, notices and global keys.

import { useEffect, useLayoutEffect } from "preact/hooks";
import { OpenAgent } from "../agents/entries";
import { AppModals } from "../blocks/AppModals";
import { UnsentNotice } from "../composer/UnsentPage";
import { focusContent, focusRegion, listenForKeys } from "../navigation/keyboard";
import { PAGES } from "../navigation/pages";
import { TabBar } from "../navigation/TabBar";
import { notice } from "../state/connection";
import { conversation, label } from "../state/conversations";
import { session } from "../state/http";
import { hasInboxNews } from "../state/inbox";
import { hasNewRelease, showBadge } from "../state/installation";
import { announcement, isAttended } from "../state/notifications";
import { conversationPath, isNarrow, isSidebarOpen, navigate, route } from "../state/router";
import { hasUnread, listedConversations, mentionTotal } from "../state/sidebar";
import { load } from "../state/storage";
import { t } from "../ui/i18n";
import { Overlays } from "../ui/overlay";
import { useAdministration } from "./administration";
import { ConnectionNotices } from "./ConnectionNotices";
import { ConversationPage } from "./Conversation";
import { IncomingCall } from "./calls";
import { SharePage } from "./SharePage";
import { Sidebar } from "./Sidebar";

let hasStarted = false;

/** Opens the last conversation. A phone stays at the list, except at a newcomer's first visit. */
function Home() {
  useLayoutEffect(() => {
    const last = load<string>("last-conversation");
    if (isNarrow.value && (last || hasStarted)) return;
    const joined = listedConversations();
    const first = joined.find(({ id }) => id === last) ?? joined.find(({ info }) => info?.is_general) ?? joined[0];
    navigate(first ? conversationPath(first.id) : "/client/browse", !isNarrow.value);
  }, [isNarrow.value]);
  return null;
}

function Page() {
  const { page, channel } = route.value;
  if (channel) return <ConversationPage {...route.value} channel={channel} />;
  if (page === "share") return <SharePage />;
  const Shown = PAGES.find(({ name }) => name === page)?.component ?? Home;
  return <Shown {...route.value} />;
}

/** Keeps the tab's title current, and holds the texts that change without the user's doing. */
function Status() {
  const current = conversation(route.value.channel ?? "");
  const page = PAGES.find(({ name }) => name === route.value.page);
  const mentions = mentionTotal.value;
  const prefix = mentions ? `(${mentions}) ` : hasUnread.value || hasInboxNews.value ? "• " : "";
  const title =
    prefix +
    [current?.info ? label(current) : page?.label, session.value?.team.name, "Waggle"].filter(Boolean).join(" – ");
  useEffect(() => {
    document.title = title;
  }, [title]);
  // A push may have changed the badge while the page was in the background.
  useEffect(() => showBadge(mentions, prefix !== ""), [prefix, isAttended.value]);
  return (
    <>
      <div role="status">
        <ConnectionNotices>
          {!notice.value && hasNewRelease.value && (
            <p class="notice">
              {t("A new version of Waggle is ready.")}{" "}
              <button type="button" class="text-button" onClick={() => location.reload()}>
                {t("Reload the page")}
              </button>
            </p>
          )}
          <UnsentNotice />
        </ConnectionNotices>
      </div>
      <div class="visually-hidden" role="log" aria-label={t("New messages")}>
        {announcement}
      </div>
    </>
  );
}

export function Workspace() {
  const administration = useAdministration();
  useLayoutEffect(listenForKeys, []);
  useEffect(() => {
    hasStarted = true;
  }, []);
  // The control that opened a page or the sidebar may be gone. A conversation focuses its message box itself.
  useEffect(() => {
    const isLost = (): boolean =>
      !(document.activeElement as HTMLElement | null)?.offsetParent && !document.querySelector("dialog[open]");
    if (isSidebarOpen.value) focusRegion(document.querySelector<HTMLElement>(".sidebar"));
    else if (!route.value.channel && isLost()) focusRegion(document.querySelector<HTMLElement>("main h1"));
  }, [route.value, isSidebarOpen.value]);
  return (
    <div class={`shell ${isSidebarOpen.value ? "sidebar-open" : ""}`}>
      <button type="button" class="button primary skip-link" onClick={focusContent}>
        {t("Skip to the content")}
      </button>
      {administration.sidebar ?? <Sidebar />}
      <main>
        {administration.page ?? <Page />}
        {!administration.page && <OpenAgent />}
        <Status />
      </main>
      {isNarrow.value && !route.value.channel && !administration.page && <TabBar />}
      <IncomingCall />
      <AppModals />
      <Overlays />
    </div>
  );
}
