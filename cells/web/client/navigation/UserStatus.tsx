// A person's status beside their name.

import type { JSX } from "preact";
import { user } from "../state/users";
import { EmojiGlyph } from "../text/inline";

export function UserStatus({ id }: { id: string }): JSX.Element | null {
  const { status_text: text, status_emoji: emoji } = user(id)?.profile ?? {};
  if (!text && !emoji) return null;
  return (
    <span class="user-status" role="img" aria-label={text || emoji} title={text}>
      <EmojiGlyph name={emoji?.slice(1, -1) || "speech_balloon"} />
    </span>
  );
}
