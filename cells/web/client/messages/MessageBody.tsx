// What a message says: text or blocks, attachments and files.

import { h, type JSX } from "preact";
import { useErrorBoundary, useMemo, useState } from "preact/hooks";
import { Attachment } from "../blocks/Attachment";
import { Blocks } from "../blocks/Blocks";
import { objects, string } from "../blocks/json";
import { RichText } from "../blocks/RichText";
import { Surface, SurfaceContext } from "../blocks/surface";
import { type FileInfo, type Message, toTs } from "../state/message";
import { LiteralText, Mrkdwn } from "../text/Mrkdwn";
import { shortTime } from "../ui/format";
import { t } from "../ui/i18n";
import { Files } from "./Files";
import { LinkedMessages, Removable } from "./Previews";
import { noticeText } from "./systemText";

/** A longer text starts collapsed. */
const COLLAPSED_CHARS = 2500;
const COLLAPSED_LINES = 30;
const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;

function MessageText({ message }: { message: Message }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const { blocks } = message;
  const text = noticeText(message);
  const [first, second] = objects(blocks);
  if (second || (first && first.type !== "rich_text")) return <Blocks blocks={blocks} />;
  const prose = first ? (
    <RichText block={first} markup={text} />
  ) : (
    h(message.isLiteral ? LiteralText : Mrkdwn, { text })
  );
  if (text.length <= COLLAPSED_CHARS && text.split("\n").length <= COLLAPSED_LINES) return prose;
  return (
    <>
      <div class={isOpen ? undefined : "collapsed"}>{prose}</div>
      <button type="button" class="text-button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {isOpen ? t("Show less") : t("Show more")}
      </button>
    </>
  );
}

const isServed = ({ path, scan = "clean" }: FileInfo): boolean => Boolean(path) && scan === "clean";

/** Returns a message's files without the images that its blocks show. */
function listedFiles({ files, blocks, attachments }: Message): FileInfo[] {
  if (!files) return [];
  const named = JSON.stringify([blocks, attachments]).match(/"slack_file":\{[^}]*/g) ?? [];
  const isShown = (file: FileInfo) => file.mimetype.startsWith("image/") && named.some((one) => one.includes(file.id));
  return files.filter((file) => !(isServed(file) && isShown(file)));
}

interface BodyProps {
  channel: string;
  message: Message;
  /** Whether the user wrote the message, and may remove its previews here. */
  isOwn?: boolean;
  isQuoted?: boolean;
}

export function MessageBody({ channel, message, isOwn, isQuoted }: BodyProps): JSX.Element {
  const { us, kind, text, files } = message;
  const [error] = useErrorBoundary();
  const surface = useMemo(
    () =>
      new Surface({ type: "message", channel_id: channel, message_ts: toTs(us), is_ephemeral: kind === "ephemeral" }),
    [channel, us, kind],
  );
  if (kind === "tombstone") return <p class="muted">{t("This message was deleted.")}</p>;
  if (message.isAgentStart) return <p class="muted">{t("New conversation")}</p>;
  if (error) return <p class="muted">{t("This message cannot be shown.")}</p>;
  const listed = listedFiles(message);
  // The images in blocks load again when a scan has ended or a file is deleted.
  const unservedCount = files?.filter((file) => !isServed(file)).length ?? 0;
  return (
    <SurfaceContext.Provider key={unservedCount} value={surface}>
      <div
        class={`message-text ${message.isAction ? "action" : ""} ${message.isStreaming ? "streaming" : ""}`}
        data-rtl={RIGHT_TO_LEFT.test(text) || undefined}
      >
        <MessageText message={message} />
        {message.isEdited && <small class="edited">{t("(edited)")}</small>}
        {message.writtenUs && (
          <small class="edited">{t("(written {time})", { time: shortTime(message.writtenUs) })}</small>
        )}
      </div>
      {objects(message.attachments).map((of, index) =>
        h(Removable, {
          channel,
          us,
          url: isOwn ? string(of.from_url) : undefined,
          children: h(Attachment, { of, position: index + 1 }),
        }),
      )}
      {listed.length > 0 && <Files files={listed} />}
      {!isQuoted && <LinkedMessages text={text} />}
    </SurfaceContext.Provider>
  );
}
