import { Mrkdwn, WithEmoji } from "../text/Mrkdwn";
import { safeImageUrl, unescaped } from "../text/markup";
import { object, string, words } from "./json";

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
