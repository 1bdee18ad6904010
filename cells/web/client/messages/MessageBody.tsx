// What a message says: text or blocks, attachments and files.

import { h } from "preact";
import { useErrorBoundary, useMemo, useState } from "preact/hooks";
import { Attachment } from "../blocks/Attachment";
import { Blocks } from "../blocks/Blocks";
import { array, objects } from "../blocks/json";
import { Surface, SurfaceContext } from "../blocks/surface";
import { type Message, toTs } from "../state/message";
import { Mrkdwn } from "../text/Mrkdwn";
import { Files } from "./Files";

/** A longer text starts collapsed. */
const COLLAPSED_CHARS = 2500;
const COLLAPSED_LINES = 30;

function LongText({ text }: { text: string }) {
  const [isOpen, setOpen] = useState(false);
  if (text.length <= COLLAPSED_CHARS && text.split("\n").length <= COLLAPSED_LINES) return <Mrkdwn text={text} />;
  return (
    <>
      <div class={isOpen ? undefined : "collapsed"}>
        <Mrkdwn text={text} />
      </div>
      <button type="button" class="text-button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {isOpen ? "Show less" : "Show more"}
      </button>
    </>
  );
}

export function MessageBody({ channel, message }: { channel: string; message: Message }) {
  const { us, kind, text, blocks, files } = message;
  const [error] = useErrorBoundary();
  const surface = useMemo(
    () =>
      new Surface({ type: "message", channel_id: channel, message_ts: toTs(us), is_ephemeral: kind === "ephemeral" }),
    [channel, us, kind],
  );
  if (kind === "tombstone") return <p class="muted">This message was deleted.</p>;
  if (error) return <p class="muted">This message cannot be shown.</p>;
  return (
    <SurfaceContext.Provider value={surface}>
      <div class={`message-text ${message.isAction ? "action" : ""} ${message.isStreaming ? "streaming" : ""}`}>
        {array(blocks).length > 0 ? <Blocks blocks={blocks} /> : <LongText text={text} />}
        {message.isEdited && <small class="edited">(edited)</small>}
      </div>
      {objects(message.attachments).map((of) => h(Attachment, { of }))}
      {files && <Files files={files} />}
    </SurfaceContext.Provider>
  );
}
