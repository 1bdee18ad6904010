// Slack's attachments, which also carry link previews.

import { h } from "preact";
import { isSlackLink } from "../state/importedLinks";
import { Link } from "../text/inline";
import { InlineMrkdwn, Mrkdwn } from "../text/Mrkdwn";
import { unescaped } from "../text/markup";
import { t } from "../ui/i18n";
import { AttachmentAction } from "./AttachmentAction";
import { Blocks } from "./Blocks";
import { type Json, objects, string } from "./json";
import { RemoteImage } from "./Text";

const NAMED_COLOURS = new Map([
  ["good", "var(--positive)"],
  ["warning", "var(--accent)"],
  ["danger", "var(--danger)"],
]);

function AttachmentField({ field }: { field: Json }) {
  return (
    <div class={field.short ? undefined : "wide"}>
      <strong>{string(field.title)}</strong>
      <Mrkdwn text={string(field.value)} />
    </div>
  );
}

export function Attachment({ of, position }: { of: Json; position: number }) {
  const text = (name: string) => string(of[name]);
  const hex = text("color").match(/^#?([\da-f]{6}|[\da-f]{3})$/i)?.[1];
  const author = text("author_name") || text("service_name");
  const hasBody = of.title || of.text || of.fields || of.blocks || of.image_url || of.actions;
  const actions = objects(of.actions).map((action, index) =>
    h(AttachmentAction, { key: index + JSON.stringify(action), action, position }),
  );
  return (
    <>
      {text("pretext") && <Mrkdwn text={text("pretext")} />}
      <div class="attachment" style={{ borderColor: hex ? `#${hex}` : NAMED_COLOURS.get(text("color")) }}>
        <div>
          {author && (
            <div class="block-context">
              <RemoteImage look="block-icon" url={of.author_icon} />
              <Link url={of.author_link}>{author}</Link>
            </div>
          )}
          {text("title") && (
            <strong dir="auto">
              <Link url={of.title_link}>{unescaped(text("title"))}</Link>
            </strong>
          )}
          {(text("text") || !hasBody) && <Mrkdwn text={text("text") || text("fallback")} />}
          {of.fields ? (
            <div class="block-fields">{objects(of.fields).map((field) => h(AttachmentField, { field }))}</div>
          ) : null}
          {of.blocks ? <Blocks blocks={of.blocks} /> : null}
          <RemoteImage look="block-image" url={of.image_url} />
          {actions.length > 0 && <div class="block-actions">{actions}</div>}
          {text("footer") && (
            <small class="muted">
              <InlineMrkdwn text={text("footer")} />
            </small>
          )}
          {isSlackLink(text("from_url")) && (
            <div>
              <Link url={of.from_url}>{t("View message")}</Link>
            </div>
          )}
        </div>
        <RemoteImage look="block-thumb" url={of.thumb_url} />
      </div>
    </>
  );
}
