// One message in a list.

import { Eye, Pin } from "lucide";
import { useState } from "preact/hooks";
import { RemoteImage } from "../blocks/Text";
import { MessageEditor } from "../composer/MessageEditor";
import { UploadList } from "../composer/UploadList";
import { WaitingActions } from "../composer/waiting";
import { UserStatus } from "../navigation/UserStatus";
import { showProfile } from "../screens/people";
import { myId } from "../state/http";
import type { Message } from "../state/message";
import { withChanges } from "../state/pending";
import { isPinned } from "../state/pins";
import { permalink } from "../state/router";
import type { Timeline } from "../state/timeline";
import { isMyUsergroup } from "../state/usergroups";
import { displayName, user, withoutBidiControls } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { InlineMrkdwn } from "../text/Mrkdwn";
import { safeImageUrl } from "../text/markup";
import { mentionsOf } from "../text/messageText";
import { dateAndTime, shortTime, timeOfDay } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { Avatar } from "./Avatar";
import { editing, MessageActions } from "./actions";
import { ChangeStatus, Reactions, SavedFlag, SendFailure, ThreadSummary } from "./footers";
import { MessageBody } from "./MessageBody";
import { ParentLink } from "./ParentLink";
import { linksElsewhere, PageCards } from "./Previews";
import { systemText } from "./systemText";

interface MessageRowProps {
  timeline: Timeline;
  message: Message;
  /** Whether it continues the previous message of the same author, and so has no header. */
  isContinued: boolean;
  isTarget: boolean;
  canAct: boolean;
}

/** Only apps may post under another name or picture. Imported messages without an author have a name too. */
export const hasOwnIdentity = (message: Message) => !message.user || Boolean(user(message.user)?.is_bot);

export function authorName(message: Message): string {
  return (hasOwnIdentity(message) && withoutBidiControls(message.username ?? "")) || displayName(message.user);
}

const mentionsMe = (message: Message): boolean => mentionsOf(message).some((id) => id === myId() || isMyUsergroup(id));

export function AuthorPicture({ message }: { message: Message }) {
  const { iconUrl, iconEmoji } = hasOwnIdentity(message) ? message : ({} as Partial<Message>);
  if (safeImageUrl(iconUrl)) return <RemoteImage look="app-picture" url={iconUrl} />;
  if (!iconEmoji) return <Avatar id={message.user} />;
  return (
    <span class="app-picture">
      <EmojiGlyph name={iconEmoji.replace(/^:|:$/g, "")} />
    </span>
  );
}

function Time({ timeline, message }: { timeline: Timeline; message: Message }) {
  const { us, kind, threadUs, failure } = message;
  if (kind === "pending") return <span class="time">{failure ? "" : t("Sending…")}</span>;
  if (kind === "ephemeral") return <span class="time">{timeOfDay(us)}</span>;
  return (
    <a class="time" href={permalink(timeline.channel, us, threadUs)} title={dateAndTime(us)} tabIndex={-1}>
      {timeline.threadUs ? shortTime(us) : timeOfDay(us)}
    </a>
  );
}

function Header({ timeline, message }: { timeline: Timeline; message: Message }) {
  return (
    <div class="message-header">
      <button type="button" class="author" onClick={(event) => showProfile(event, message.user)}>
        <bdi>{authorName(message)}</bdi>
      </button>
      <UserStatus id={message.user} />
      {hasOwnIdentity(message) && <span class="tag">{t("App")}</span>}
      <Time timeline={timeline} message={message} />
      {message.kind === "ephemeral" && (
        <span class="flag">
          <Icon of={Eye} size={13} /> {t("Only visible to you")}
        </span>
      )}
      {isPinned(timeline.channel, message.us) && (
        <span class="flag pinned">
          <Icon of={Pin} size={13} /> {t("Pinned")}
        </span>
      )}
    </div>
  );
}

function SystemRow({ timeline, message }: { timeline: Timeline; message: Message }) {
  return (
    <article class="message system" tabIndex={-1} data-us={message.us}>
      <Avatar id={message.user} size={20} />
      <p>
        <InlineMrkdwn text={systemText(message.text)} /> <Time timeline={timeline} message={message} />
      </p>
    </article>
  );
}

export function MessageRow({ timeline, message: stored, isContinued, isTarget, canAct }: MessageRowProps) {
  const { channel } = timeline;
  const message = withChanges(channel, stored);
  const { us, kind } = message;
  // The actions exist only for the rows in use, which keeps long lists light.
  const [isHovered, setHovered] = useState(false);
  const [hasFocus, setFocusNow] = useState(false);
  // On a touch screen the actions take up room. The rows must not move before the tap has become a click.
  const setFocus = (value: boolean): void => {
    if (matchMedia("(hover: none)").matches) setTimeout(() => setFocusNow(value));
    else setFocusNow(value);
  };
  const isEditing = editing.value?.us === us && editing.value.timeline === timeline;
  if (kind === "system") return <SystemRow timeline={timeline} message={message} />;
  const isHeaderless = isContinued && !isPinned(channel, us);
  const looks = { continued: isHeaderless, target: isTarget, mentioning: mentionsMe(message) };
  const isOwn = canAct && kind === "plain" && message.user === myId();
  return (
    <article
      class={["message", kind, ...Object.entries(looks).flatMap(([name, is]) => (is ? name : []))].join(" ")}
      tabIndex={-1}
      data-us={us}
      aria-label={`${authorName(message)}, ${timeOfDay(us)}`}
      data-awaits={message.awaits}
      aria-busy={message.isStreaming}
      onPointerEnter={(event) => setHovered(event.pointerType === "mouse")}
      onPointerLeave={() => setHovered(false)}
      onFocusIn={() => setFocus(true)}
      onFocusOut={({ currentTarget, relatedTarget }) =>
        setFocus(currentTarget.contains(relatedTarget as Node) || Boolean(document.querySelector("dialog[open]")))
      }
    >
      <div class="gutter">
        {isHeaderless ? (
          <span class="time">{timeOfDay(us).replace(/\s\D+$/, "")}</span>
        ) : (
          // The name does the same for keyboards and screen readers.
          <button
            type="button"
            class="portrait"
            tabIndex={-1}
            aria-hidden="true"
            onClick={(event) => showProfile(event, message.user)}
          >
            <AuthorPicture message={message} />
          </button>
        )}
      </div>
      <div class="message-main">
        {!isHeaderless && <Header timeline={timeline} message={message} />}
        {message.isBroadcast && !timeline.threadUs && (
          <ParentLink timeline={timeline} threadUs={message.threadUs ?? 0} />
        )}
        {isEditing ? (
          <MessageEditor channel={channel} message={message} />
        ) : (
          <MessageBody channel={channel} message={message} isOwn={isOwn} />
        )}
        <SavedFlag channel={channel} message={message} />
        {linksElsewhere(message) && <PageCards channel={channel} us={us} isOwn={isOwn} />}
        <Reactions channel={channel} message={message} />
        {!timeline.threadUs && <ThreadSummary channel={channel} message={message} />}
        {kind === "pending" && <UploadList draft={message.key ?? ""} isFixed />}
        <SendFailure of={message} />
        {kind === "pending" && <WaitingActions messageKey={message.key} />}
        {!isEditing && <ChangeStatus channel={channel} message={message} />}
      </div>
      {(isHovered || hasFocus) && kind === "plain" && !isEditing && message.awaits !== "delete" && (
        <MessageActions timeline={timeline} message={message} canAct={canAct} />
      )}
    </article>
  );
}
