import type { JSX } from "preact";
import { api } from "../state/http";
import { filePath } from "../state/message";
import { inRegion } from "../state/regions";
import { Mrkdwn, WithEmoji } from "../text/Mrkdwn";
import { safeImageUrl, unescaped } from "../text/markup";
import { useLoaded } from "../ui/states";
import { type Json, object, string, words } from "./json";

/** Renders a Block Kit text object. */
export function Text({ of }: { of: unknown }) {
  if (object(of).type === "mrkdwn") return <Mrkdwn text={words(of)} />;
  return (
    <bdi>
      <WithEmoji text={unescaped(words(of))} />
    </bdi>
  );
}

/** Renders an image from another site. Its box has a fixed height, so that loading it moves nothing. */
export function RemoteImage({ url, alt, look }: { url: unknown; alt?: unknown; look: string }) {
  const source = safeImageUrl(url);
  if (!source) return <>{string(alt)}</>;
  return <img class={look} src={source} alt={string(alt)} loading="lazy" referrerpolicy="no-referrer" />;
}

function StoredImage({ of, look }: { of: Json; look: string }): JSX.Element {
  const { id, url } = object(of.slack_file);
  const file = string(id) || string(url).match(/[/-](F[A-Z\d]+)(?:\/|$)/)?.[1];
  const { value } = useLoaded(() => api<{ file: { url_private?: string } }>("files.info", { file }), [file]);
  const path = filePath(value?.file.url_private);
  return path ? (
    <img class={look} src={inRegion(path)} alt={string(of.alt_text)} />
  ) : (
    <span>{string(of.alt_text)}</span>
  );
}

/** Renders an image block or element, which has an address or names one of the workspace's files. */
export function BlockImage({ of, look }: { of: Json; look: string }): JSX.Element {
  return of.slack_file ? (
    <StoredImage of={of} look={look} />
  ) : (
    <RemoteImage look={look} url={of.image_url} alt={of.alt_text} />
  );
}
