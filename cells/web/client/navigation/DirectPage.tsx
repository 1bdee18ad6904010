// The direct conversations, the most recently active first. On a phone, this page is a tab.

import { MessageCircle, Plus } from "lucide";
import type { JSX } from "preact";
import { ConversationIcon } from "../screens/ConversationIcon";
import { PageHeader } from "../screens/PageHeader";
import { NewMessage } from "../screens/people";
import { type Conversation, isDirect, title, trackCounts, unreadConversations } from "../state/conversations";
import { conversationPath } from "../state/router";
import { attention, listedConversations } from "../state/sidebar";
import { Button } from "../ui/controls";
import { dayName } from "../ui/format";
import { t } from "../ui/i18n";
import { show } from "../ui/overlay";
import { Empty } from "../ui/states";
import { Count } from "./PageLinks";
import type { Badge } from "./pages";

export const directBadge = (): Badge => ({
  count: unreadConversations()
    .filter(isDirect)
    .reduce((sum, one) => sum + attention(one).unread, 0),
});

function Row({ of }: { of: Conversation }): JSX.Element {
  const { unread } = attention(of);
  return (
    <li>
      <a href={conversationPath(of.id)} class={unread ? "unread" : undefined}>
        <ConversationIcon of={of} size={36} />
        <span class="grow">
          <bdi>{title(of)}</bdi>
          {of.latestUs > 0 && <small>{dayName(of.latestUs)}</small>}
        </span>
        <Count count={unread} />
      </a>
    </li>
  );
}

export function DirectPage(): JSX.Element {
  const all = listedConversations().filter(isDirect);
  all.forEach(trackCounts);
  all.sort((a, b) => b.latestUs - a.latestUs);
  return (
    <div class="pane">
      <PageHeader>
        <h1 class="grow">{t("Direct messages")}</h1>
        <Button look="small" icon={Plus} onClick={() => show(<NewMessage />)}>
          {t("New message")}
        </Button>
      </PageHeader>
      <div class="page">
        {all.length === 0 && (
          <Empty icon={MessageCircle} title={t("No direct messages yet")}>
            <p>{t("Write to a person or a small group.")}</p>
          </Empty>
        )}
        <ul class="direct-list">
          {all.map((one) => (
            <Row key={one.id} of={one} />
          ))}
        </ul>
      </div>
    </div>
  );
}
