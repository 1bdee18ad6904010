// A conversation's header, with its bookmarks and an app's tabs.

import { EllipsisVertical, Pin, Search, Star, Users } from "lucide";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { AgentButton } from "../agents/entries";
import { AppTabs } from "../navigation/AppsPage";
import { Bookmarks } from "../navigation/Bookmarks";
import { showConversationMenu } from "../navigation/menus";
import { PauseText, StatusText } from "../navigation/UserStatus";
import { searchPathIn } from "../search/scope";
import { type Conversation, conversationChanges, title } from "../state/conversations";
import { pins } from "../state/pins";
import { navigate } from "../state/router";
import { setOpen, setStarred, starred } from "../state/sidebar";
import { user } from "../state/users";
import { InlineMrkdwn } from "../text/Mrkdwn";
import { Button, IconButton } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { reporting, show } from "../ui/overlay";
import { ConversationIcon } from "./ConversationIcon";
import { CallButton } from "./calls";
import { Details } from "./Details";
import { PageHeader } from "./PageHeader";

export function Header({ of }: { of: Conversation }): JSX.Element {
  conversationChanges.track();
  useEffect(() => {
    // If this fails, the sidebar still lists the conversation during the visit.
    if (of.info?.is_open === false) setOpen(of.id, true).catch(() => {});
  }, [of.id]);
  const pinned = pins.value[of.id]?.length ?? 0;
  const members = of.info?.num_members ?? 0;
  const partner = of.info?.is_im ? of.others[0] : undefined;
  const isStarred = starred.value.has(of.id);
  return (
    <>
      <PageHeader>
        <h1>
          <button type="button" onClick={() => show(<Details of={of} first="About" />)}>
            <ConversationIcon of={of} size={22} /> <bdi>{title(of)}</bdi>
          </button>
        </h1>
        {of.isMember && (
          <IconButton
            class="star"
            icon={Star}
            label={t("Star")}
            aria-pressed={isStarred}
            onClick={() => reporting(setStarred(of.id, !isStarred))}
          />
        )}
        <p class={partner ? "grow" : "topic grow"}>
          {partner && <StatusText id={partner} />}
          {partner && <PauseText id={partner} />}
          <bdi>
            <InlineMrkdwn text={of.info?.topic?.value ?? ""} />
          </bdi>
        </p>
        {!partner && (
          <Button
            look="quiet wide-only"
            icon={Users}
            aria-label={tn("{count} member", "{count} members", members)}
            onClick={() => show(<Details of={of} first="Members" />)}
          >
            {members.toLocaleString()}
          </Button>
        )}
        <Button
          look="quiet wide-only"
          icon={Pin}
          aria-label={t("{count} pinned", { count: pinned })}
          onClick={() => show(<Details of={of} first="Pinned" />)}
        >
          {pinned > 0 && pinned.toLocaleString()}
        </Button>
        <CallButton of={of} />
        <AgentButton partner={partner} />
        <IconButton class="wide-only" icon={Search} label={t("Search")} onClick={() => navigate(searchPathIn(of))} />
        <IconButton
          icon={EllipsisVertical}
          label={t("Conversation options")}
          aria-haspopup="menu"
          onClick={(event) => showConversationMenu(event, of)}
        />
      </PageHeader>
      {partner && user(partner)?.is_bot && <AppTabs key={of.id} bot={partner} channel={of.id} tab="messages" />}
      <Bookmarks of={of} />
    </>
  );
}
