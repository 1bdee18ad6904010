// The ways into a conversation with an agent.

import { Sparkles } from "lucide";
import type { JSX } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { agentOf, agents, openAgent, showAgent, watchSent } from "../state/agents";
import { client } from "../state/connection";
import type { Conversation } from "../state/conversations";
import { draftKey, loadDraft } from "../state/drafts";
import { laterNavigation } from "../state/intent";
import { conversationPath } from "../state/router";
import type { Timeline } from "../state/timeline";
import { displayName } from "../state/users";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";
import { lazy } from "../ui/lazy";
import { showMenu } from "../ui/overlay";

const AgentPane = lazy(async () => (await import("./AgentPane")).AgentPane);

/** The open agent's pane, beside any page. */
export function OpenAgent(): JSX.Element | null {
  const place = openAgent.value;
  const agent = place && agentOf(place.bot);
  if (!place || !agent) return null;
  return (
    <aside class="thread agent" aria-label={displayName(place.bot)}>
      <AgentPane key={place.bot} agent={agent} place={place} />
    </aside>
  );
}

/** Opens the conversation's own agent or the only one, or else offers all. */
export function AgentButton({ partner }: { partner?: string }): JSX.Element | null {
  const own = agentOf(partner);
  const items = (own ? [own] : agents()).map(({ user_id: bot }) => ({
    label: t("Ask {name}", { name: displayName(bot) }),
    act: () => showAgent({ bot }),
  }));
  const [first, second] = items;
  if (!first) return null;
  const label = second ? t("Ask an agent") : first.label;
  return (
    <IconButton
      class="ask-agent"
      icon={Sparkles}
      label={label}
      aria-haspopup={second && "menu"}
      onClick={(event) => (second ? showMenu(event, label, items) : first.act())}
    />
  );
}

/** In a direct conversation with an agent, opens the thread of the user's message once the agent works there. */
export function useAnswerThread(of: Conversation, list: Timeline): void {
  const bot = of.info?.is_im && agentOf(of.others[0])?.user_id;
  useLayoutEffect(() => {
    if (!bot) return;
    let askedUs = 0;
    let open = laterNavigation();
    const stopSent = watchSent(list, (us) => {
      askedUs = us;
      open = laterNavigation();
    });
    const stopAnswers = client().on("event", (channel, { posted, itemKept }) => {
      const threadUs = Number(posted?.threadUs ?? itemKept?.id?.split(":")[0]);
      if (channel !== of.id || !askedUs || threadUs !== askedUs) return;
      askedUs = 0;
      // The thread takes the focus, so it must not open while the user writes the next message.
      if (openAgent.peek()?.threadUs !== threadUs && !loadDraft(draftKey(channel, 0)))
        open(conversationPath(channel, threadUs));
    });
    return () => {
      stopSent();
      stopAnswers();
    };
  }, [bot, list]);
}
