// The sidebar's sections. Each row derives its own state, so an event renders only the rows that it changes.

import { untracked, useComputed } from "@preact/signals";
import { BellOff, ChevronDown, Ellipsis, Pencil, Plus } from "lucide";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { ConversationIcon } from "../screens/ConversationIcon";
import { CreateChannel } from "../screens/channels";
import { NewMessage } from "../screens/people";
import { type Conversation, conversation, isDirect, title } from "../state/conversations";
import { hasDraft } from "../state/drafts";
import { may } from "../state/rights";
import { conversationPath, route } from "../state/router";
import { attention, isCustom, isMuted, moveConversation, moveSection, type Section, sections } from "../state/sidebar";
import { useStoredFlag } from "../state/storedFlag";
import { IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t, tn } from "../ui/i18n";
import { memo } from "../ui/memo";
import { reporting, show } from "../ui/overlay";
import { accepts, isShown, showConversationMenu, showSectionMenu } from "./menus";
import { capped } from "./PageLinks";
import { UserStatus } from "./UserStatus";

const ROWS_PER_STEP = 40;
const STEP_WAIT_MAX_MS = 200;

let dragged: { channel?: string; section?: string } = {};
const rowLink = (id: string): HTMLElement | null => document.getElementById(`sidebar-${id}`);

type RowState = [name: string, unread: number, mentions: number, muted: boolean, isPrivate: boolean];

function rowState(of: Conversation): RowState {
  const { unread, mentions } = attention(of);
  return [title(of), unread, mentions, isMuted(of.id), Boolean(of.info?.is_private)];
}

const Row = memo(({ of, isCollapsed }: { of: Conversation; isCollapsed: boolean }) => {
  const [name, unread, mentions, muted]: RowState = JSON.parse(useComputed(() => JSON.stringify(rowState(of))).value);
  const isCurrent = useComputed(() => route.value.channel === of.id).value;
  const isDrafted = useComputed(() => hasDraft(of.id)).value;
  const [isVisited, setVisited] = useState(false);
  if (isCollapsed && !isCurrent && unread + mentions === 0) return null;
  const visit = (): void => setVisited(true);
  const menu = (event: Event): void => {
    event.preventDefault();
    // The menu returns the focus here. Its button is hidden by then.
    rowLink(of.id)?.focus();
    showConversationMenu(event, of);
  };
  return (
    <li class="sidebar-row">
      <a
        id={`sidebar-${of.id}`}
        href={conversationPath(of.id)}
        data-channel={of.id}
        class={unread + mentions ? "unread" : muted ? "silenced" : undefined}
        aria-current={isCurrent && "page"}
        tabIndex={isCurrent ? 0 : -1}
        onContextMenu={menu}
        onPointerEnter={visit}
        onFocus={visit}
      >
        <ConversationIcon of={of} />
        <span class="grow">
          <bdi>{name}</bdi>
          {of.info?.is_im && <UserStatus id={of.others[0] ?? ""} />}
        </span>
        {muted && (
          <span role="img" aria-label={t("muted")}>
            <Icon of={BellOff} size={13} />
          </span>
        )}
        {!isCurrent && isDrafted && (
          <span role="img" aria-label={t("has a draft")}>
            <Icon of={Pencil} size={13} />
          </span>
        )}
        {unread > 0 && (
          <span class={isDirect(of) ? "badge" : "count"} role="img" aria-label={t("{count} unread", { count: unread })}>
            {capped(unread)}
          </span>
        )}
        {mentions > 0 && !(isDirect(of) && unread > 0) && (
          <span class="badge" role="img" aria-label={tn("{count} mention", "{count} mentions", mentions)}>
            @{capped(mentions)}
          </span>
        )}
      </a>
      {isVisited && (
        <IconButton icon={Ellipsis} label={t("Options for {name}", { name })} aria-haspopup="menu" onClick={menu} />
      )}
    </li>
  );
});

function AddButton({ id }: { id: string }): JSX.Element | null {
  if (id === "direct")
    return <IconButton icon={Plus} label={t("New direct message")} onClick={() => show(<NewMessage />)} />;
  if (id !== "channels" || !may("create_channels")) return null;
  return <IconButton icon={Plus} label={t("Create a channel")} onClick={() => show(<CreateChannel />)} />;
}

/** Returns what dropping the dragged row or section on a section does, if anything. */
function dropAction(target: Section): (() => Promise<unknown>) | undefined {
  const { channel = "", section } = dragged;
  const one = conversation(channel);
  if (one && accepts(target, one)) return () => moveConversation(channel, target.id);
  return section && section !== target.id ? () => moveSection(section, target.id) : undefined;
}

/** Returns how many rows to render. A long section fills in idle time, so that it does not delay the first screen. */
function useRenderedCount(channels: string[]): number {
  const [count, setCount] = useState(() => channels.indexOf(route.peek().channel ?? "") + ROWS_PER_STEP);
  useEffect(() => {
    const step = (): void => setCount(count + ROWS_PER_STEP);
    if (count >= channels.length) setCount(Infinity);
    else if ("requestIdleCallback" in window) requestIdleCallback(step, { timeout: STEP_WAIT_MAX_MS });
    else setTimeout(step);
  }, [count]);
  return count;
}

function SectionList({ section, isFiltered }: { section: Section; isFiltered: boolean }): JSX.Element {
  const { id, name, channels } = section;
  const [isCollapsed, collapse] = useStoredFlag(`collapsed:${id}`);
  const [isOver, setOver] = useState(false);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (!event.altKey && ["ArrowLeft", "ArrowRight"].includes(event.key)) collapse(event.key === "ArrowLeft");
  };
  const onSource = (event: DragEvent): void => {
    const source = (event.target as Element).closest?.<HTMLElement>("[data-channel], [data-section]");
    dragged = event.type === "dragstart" ? { ...source?.dataset } : {};
  };
  const onTarget = (event: DragEvent): void => {
    const action = dropAction(section);
    if (!action) return;
    event.preventDefault();
    setOver(event.type === "dragover");
    if (event.type === "drop") reporting(action());
  };
  const count = useRenderedCount(channels);
  const rows = untracked(() => channels.slice(0, count).flatMap((channel) => conversation(channel) ?? []));
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the menus do the same for keyboards.
    <div
      class={isOver ? "drop-target" : undefined}
      onDragStart={onSource}
      onDragEnd={onSource}
      onDragEnter={onTarget}
      onDragOver={onTarget}
      onDragLeave={onTarget}
      onDrop={onTarget}
    >
      <div class="section-title" draggable data-section={id}>
        <button
          id={`sidebar-title-${id}`}
          type="button"
          aria-expanded={!isCollapsed}
          onClick={() => collapse(!isCollapsed)}
          onKeyDown={onKeyDown}
        >
          <Icon of={ChevronDown} size={14} />{" "}
          <span class="grow">
            <bdi>{name}</bdi>
          </span>
        </button>
        <IconButton
          id={`sidebar-options-${id}`}
          icon={Ellipsis}
          label={t("Options for the section {name}", { name })}
          aria-haspopup="menu"
          onClick={(event) => showSectionMenu(event, section)}
        />
        <AddButton id={id} />
      </div>
      <ul aria-label={name}>
        {rows.map((one) => (
          <Row key={one.id} of={one} isCollapsed={isCollapsed || isFiltered} />
        ))}
      </ul>
      {rows.length === 0 && isCustom(section) && !isCollapsed && (
        <p class="section-empty">{t("Move conversations here")}</p>
      )}
    </div>
  );
}

/** With `isFiltered`, they list only the unread conversations and the open one. */
export function Sections({ isFiltered }: { isFiltered: boolean }): JSX.Element {
  // A row or section that moves or disappears loses the focus.
  const focused = document.activeElement?.id ?? "";
  useLayoutEffect(() => {
    if (!focused.startsWith("sidebar-") || document.activeElement !== document.body) return;
    (document.getElementById(focused) ?? document.getElementById("sidebar-title-direct"))?.focus();
  });
  useLayoutEffect(
    () =>
      route.subscribe(({ channel = "" }) =>
        requestAnimationFrame(() => rowLink(channel)?.scrollIntoView({ block: "nearest" })),
      ),
    [],
  );
  return (
    <>
      {sections.value.filter(isShown).map((section) => (
        <SectionList key={section.id} section={section} isFiltered={isFiltered} />
      ))}
    </>
  );
}
