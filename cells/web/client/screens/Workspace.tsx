// The frame of the signed-in client: sidebar, page, notices and global keys.

import { useEffect, useLayoutEffect } from "preact/hooks";
import { AppModals } from "../blocks/AppModals";
import { PAGES } from "../navigation/pages";
import { notice } from "../state/connection";
import { conversation, conversations, label, mentionCount, unreadCount } from "../state/conversations";
import { session } from "../state/http";
import { announcement } from "../state/notifications";
import { conversationPath, isSidebarOpen, navigate, route } from "../state/router";
import { load } from "../state/storage";
import { Overlays, show } from "../ui/overlay";
import { useAdministration } from "./administration";
import { ConversationPage } from "./Conversation";
import { listedConversations, Sidebar } from "./Sidebar";
import { Switcher } from "./Switcher";

/** Moves to the next or previous conversation in the sidebar, or to the next one with unread messages. */
function stepConversation(step: number, onlyUnread: boolean): void {
  const { channel } = route.peek();
  const all = listedConversations().filter((one) => !onlyUnread || unreadCount(one) > 0 || one.id === channel);
  const next = all.at((all.findIndex(({ id }) => id === channel) + step) % all.length);
  if (next) navigate(conversationPath(next.id));
}

/** Moves the focus to the next of the sidebar, the message lists and the composers. */
function stepRegion(step: number): void {
  const selector = ".sidebar .jump, .message-list > section, .composer textarea, .page input";
  const all = [...document.querySelectorAll<HTMLElement>(selector)].filter((one) => one.offsetParent);
  const current = all.findIndex((one) =>
    one.closest(".sidebar, section, .composer, .page")?.contains(document.activeElement),
  );
  all.at((current + step) % all.length)?.focus();
}

function onGlobalKey(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") show(<Switcher />);
  else if (event.altKey && step) stepConversation(step, event.shiftKey);
  else if (event.key === "F6") stepRegion(event.shiftKey ? -1 : 1);
  else return;
  event.preventDefault();
}

function Home() {
  useLayoutEffect(() => {
    const joined = listedConversations();
    const last = load<string>("last-conversation");
    const first = joined.find(({ id }) => id === last) ?? joined.find(({ info }) => info?.is_general) ?? joined[0];
    navigate(first ? conversationPath(first.id) : "/client/browse", true);
  }, []);
  return null;
}

function Page() {
  const { page, channel } = route.value;
  if (channel) return <ConversationPage key={channel} {...route.value} channel={channel} />;
  const Shown = PAGES.find(({ name }) => name === page)?.component ?? Home;
  return <Shown {...route.value} />;
}

/** Keeps the tab's title current, and holds the texts that change without the user's doing. */
function Status() {
  const current = conversation(route.value.channel ?? "");
  const mentions = conversations().reduce((sum, one) => sum + mentionCount(one), 0);
  const prefix = mentions ? `(${mentions}) ` : conversations().some(unreadCount) ? "• " : "";
  const title =
    prefix + [current?.info && label(current), session.value?.team.name, "Waggle"].filter(Boolean).join(" – ");
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <>
      <div role="status">
        {notice.value === "reconnecting" && (
          <p class="notice">Reconnecting… Your messages will be sent when you are back.</p>
        )}
        {notice.value === "closed" && <p class="notice">The connection has ended. Reload the page.</p>}
      </div>
      <div class="visually-hidden" role="log" aria-label="New messages">
        {announcement}
      </div>
    </>
  );
}

export function Workspace() {
  const administration = useAdministration();
  useEffect(() => {
    addEventListener("keydown", onGlobalKey);
    return () => removeEventListener("keydown", onGlobalKey);
  }, []);
  return (
    <div class={`shell ${isSidebarOpen.value ? "sidebar-open" : ""}`}>
      {administration.sidebar ?? <Sidebar />}
      <main>
        {administration.page ?? <Page />}
        <Status />
      </main>
      <AppModals />
      <Overlays />
    </div>
  );
}
