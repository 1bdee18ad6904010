// The cards below a message for its links: other messages, pages and images.

import { X } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { conversation, isDirect, label } from "../state/conversations";
import { web } from "../state/http";
import { type Message, toTs } from "../state/message";
import { linkedMessages, type PagePreview, pagePreviews, useFetched } from "../state/previews";
import { permalink } from "../state/router";
import { Link } from "../text/inline";
import { IconButton } from "../ui/controls";
import { shortTime } from "../ui/format";
import { t } from "../ui/i18n";
import { confirmThen, reporting } from "../ui/overlay";
import { Avatar } from "./Avatar";
import { MessageBody } from "./MessageBody";
import { authorName, hasOwnIdentity } from "./MessageRow";

const LINKED_MESSAGES_MAX = 3;
const IMAGE_HEIGHT_MAX_PX = 240;
const CODE = /```[\s\S]+?```|`[^`\n]+`/g;
const PERMALINK = /^archives\/([A-Z\d]{2,30})\/p(\d{7,16})(?!\w)/;

interface Place {
  channel: string;
  us: number;
}

interface MessageProps {
  channel: string;
  message: Message;
}

const splitAtOwnLinks = (text: string): string[] => text.replace(CODE, "").split(`${location.origin}/`);

/** Returns whether the server may have previews for a message. */
export const linksElsewhere = ({ kind, isStreaming, text }: Message): boolean =>
  kind === "plain" && !isStreaming && splitAtOwnLinks(text).some((piece) => /https?:\/\/|www\./i.test(piece));

/** Adds the button with which the author removes the preview of `url`. */
export function Removable({
  channel,
  us,
  url,
  children,
}: Place & { url?: string; children: ComponentChildren }): JSX.Element {
  const remove = (event: Event): void => {
    const row = (event.currentTarget as Element).closest("article");
    const question = {
      title: t("Remove preview?"),
      body: t("It will be removed for everyone. The link stays."),
      yes: t("Remove"),
    };
    confirmThen(question, () => {
      row?.focus({ preventScroll: true });
      reporting(web("previews/remove", { channel, ts: toTs(us), url }));
    });
  };
  if (!url) return <>{children}</>;
  return (
    <div class="removable">
      <div>{children}</div>
      <IconButton icon={X} label={t("Remove preview")} onClick={remove} />
    </div>
  );
}

function PageCard({ url, title, text, image }: PagePreview): JSX.Element {
  // The site is named by its host, which a page cannot choose.
  const site = URL.canParse(url) ? new URL(url).host.replace(/^www\./, "") : "";
  if (image && !title) {
    const scale = Math.min(1, IMAGE_HEIGHT_MAX_PX / image.height);
    return (
      <div class="link-preview image">
        <Link url={url}>
          <img
            src={image.url}
            alt={t("Image from {site}", { site })}
            width={image.width * scale}
            height={image.height * scale}
          />
        </Link>
      </div>
    );
  }
  return (
    <div class="link-preview attachment">
      <div>
        <small class="muted">{site}</small>
        <strong>
          <Link url={url}>{title}</Link>
        </strong>
        {text && <p dir="auto">{text}</p>}
      </div>
      {image && <img src={image.url} alt="" width={image.width} height={image.height} />}
    </div>
  );
}

export function PageCards({ channel, us, isOwn }: Place & { isOwn: boolean }): JSX.Element {
  return (
    <>
      {useFetched(pagePreviews, channel, us)?.map((preview) => (
        <Removable key={preview.url} channel={channel} us={us} url={isOwn ? preview.url : undefined}>
          <PageCard {...preview} />
        </Removable>
      ))}
    </>
  );
}

/** Shows a message without the cards of its own links, so that two messages can link to each other. */
export function QuotedMessage({
  channel,
  message,
  children,
}: MessageProps & { children?: ComponentChildren }): JSX.Element {
  return (
    <div class="quoted-message">
      <div class="message-header">
        <Avatar id={message.user} size={20} />
        <bdi class="author">{authorName(message)}</bdi>
        {hasOwnIdentity(message) && <span class="tag">{t("App")}</span>}
        <span class="flag">{shortTime(message.us)}</span>
      </div>
      <MessageBody channel={channel} message={message} isQuoted />
      {children}
    </div>
  );
}

function LinkedMessage({ channel, us }: Place): JSX.Element | null {
  const message = useFetched(linkedMessages, channel, us);
  const where = conversation(channel);
  if (message === undefined) return null;
  if (!message)
    return (
      <p class="quoted-message muted">{t("This message was deleted, or is in a conversation that you cannot read.")}</p>
    );
  if ("workspace" in message)
    return (
      <p class="quoted-message muted">{t("This link opens your workspace {name}.", { name: message.workspace })}</p>
    );
  return (
    <QuotedMessage channel={channel} message={message}>
      <a class="source" href={permalink(channel, us, message.threadUs)}>
        {where && !isDirect(where) ? t("View in {channel}", { channel: label(where) }) : t("View message")}
      </a>
    </QuotedMessage>
  );
}

export function LinkedMessages({ text }: { text: string }): JSX.Element {
  const linked = new Map(
    splitAtOwnLinks(text)
      .slice(1)
      .flatMap((rest) => {
        const [path, channel = "", us] = rest.match(PERMALINK) ?? [];
        return path ? [[path, { channel, us: Number(us) }] as const] : [];
      }),
  );
  return (
    <>
      {[...linked].slice(0, LINKED_MESSAGES_MAX).map(([path, place]) => (
        <LinkedMessage key={path} {...place} />
      ))}
    </>
  );
}
