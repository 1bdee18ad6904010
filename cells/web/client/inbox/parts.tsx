// What the Unreads, Threads, Activity and Later pages have in common.

import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { onMessageKey, onPageKey } from "../messages/keys";
import { MessageRow } from "../messages/MessageRow";
import { PageHeader } from "../screens/PageHeader";
import { opensCard } from "../screens/Search";
import { conversation, label } from "../state/conversations";
import type { Message } from "../state/message";
import { navigate, permalink } from "../state/router";
import { Excerpt, type Timeline } from "../state/timeline";
import { Tabs } from "../ui/controls";
import { t } from "../ui/i18n";
import { memo } from "../ui/memo";

export function InboxPage({
  title,
  action,
  children,
}: {
  title: string;
  action?: ComponentChildren;
  children: ComponentChildren;
}): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => (root.current ? keepFocus(root.current) : undefined), []);
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the keys come from the focusable messages within.
    <div ref={root} class="pane inbox" onKeyDown={onPageKey}>
      <PageHeader>
        <h1 tabIndex={-1}>{title}</h1>
        <span class="grow" />
        {action}
      </PageHeader>
      <div class="page">{children}</div>
    </div>
  );
}

/** When the focused element is removed, focuses the card in its place, or else the title. Returns a function that stops it. */
function keepFocus(root: HTMLElement): () => void {
  const cards = (): Element[] => [...root.querySelectorAll(".inbox-card")];
  let last: { element: Element; index: number } | undefined;
  root.addEventListener("focusin", ({ target }) => {
    last = { element: target as Element, index: cards().findIndex((card) => card.contains(target as Element)) };
  });
  const observer = new MutationObserver(() => {
    if (!last || last.element.isConnected || document.activeElement !== document.body) return;
    const card = cards()
      .slice(0, last.index + 1)
      .at(-1);
    (card?.querySelector<HTMLElement>("a, button") ?? root.querySelector("h1"))?.focus({ preventScroll: true });
  });
  observer.observe(root, { childList: true, subtree: true });
  return () => observer.disconnect();
}

/** Returns the filter that the address names, or else the first, and the tabs that change it. */
export function filters<Name extends string>(
  page: string,
  labels: Record<Name, string>,
  section?: string,
): [Name, JSX.Element] {
  const all = Object.keys(labels) as [Name, ...Name[]];
  const current = all.find((name) => name === section) ?? all[0];
  const tabs = (
    <Tabs
      names={all}
      labels={labels}
      current={current}
      onSelect={(name) => navigate(`/client/${page}/${name}`, true)}
    />
  );
  return [current, tabs];
}

export function placeName(channel: string): string {
  const of = conversation(channel);
  return of?.info ? label(of) : t("Conversation");
}

export function canWrite(channel: string): boolean {
  const of = conversation(channel);
  return Boolean(of?.isMember && !of.info?.is_archived);
}

interface CardProps {
  title: string;
  href?: string;
  detail?: string;
  /** The text of the badge that marks the card as unread. */
  news?: string | false;
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Card({ title, href, detail, news, actions, children }: CardProps): JSX.Element {
  return (
    <section class="inbox-card">
      <header>
        <div>
          <h2>
            {href ? (
              <a href={href}>
                <bdi>{title}</bdi>
              </a>
            ) : (
              title
            )}
          </h2>
          {detail && <span class="muted">{detail}</span>}
          {news && <span class="new-count">{news}</span>}
        </div>
        {actions}
      </header>
      {children}
    </section>
  );
}

interface CardMessageProps {
  timeline: Timeline;
  message: Message;
  isContinued?: boolean;
  /** Whether a click shows it in its conversation or thread. */
  isLinked?: boolean;
}

export const CardMessage = memo(({ timeline, message, isContinued = false, isLinked }: CardMessageProps) => {
  const canAct = canWrite(timeline.channel);
  const opens = isLinked && message.kind !== "pending";
  const open = (event: MouseEvent): void => {
    if (opensCard(event)) navigate(permalink(timeline.channel, message.us, message.threadUs ?? timeline.threadUs));
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the keys come from the focusable message within.
    <div
      class={opens ? "linked-message" : undefined}
      onKeyDown={(event) => onMessageKey(event, timeline, canAct)}
      onClick={opens ? open : undefined}
    >
      <MessageRow {...{ timeline, message, isContinued, canAct }} isTarget={false} />
    </div>
  );
});

/** Returns a timeline that starts with these messages, and follows the events after `since`. */
export function useExcerpt(channel: string, threadUs: number, messages: Message[], since: number): Excerpt {
  const [excerpt] = useState(() => new Excerpt(channel, threadUs, messages));
  excerpt.changes.track();
  useLayoutEffect(() => excerpt.watch(since), []);
  return excerpt;
}

const Unavailable = (): JSX.Element => (
  <p class="card-text muted">{t("This message was deleted, or you can no longer see it.")}</p>
);

export function SingleMessage({
  channel,
  message,
  since,
}: {
  channel: string;
  message: Message;
  since: number;
}): JSX.Element {
  const excerpt = useExcerpt(channel, 0, [message], since);
  const current = excerpt.find(message.us);
  return current ? <CardMessage timeline={excerpt} message={current} isLinked /> : <Unavailable />;
}
