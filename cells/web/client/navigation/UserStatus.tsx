// A person's status, Do Not Disturb and local time.

import { BellOff, Clock } from "lucide";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { useNow } from "../state/clock";
import { refreshDnd, usePausedUntilMs } from "../state/dnd";
import { user } from "../state/users";
import { EmojiGlyph } from "../text/inline";
import { hourCycle, shortTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";

export const DEFAULT_EMOJI = "speech_balloon";
const MINUTE_MS = 60_000;

export interface Status {
  text: string;
  /** The name without colons. */
  emoji: string;
  /** 0 if it does not expire. */
  untilMs: number;
}

/** Returns a user's status until it expires. */
export function useStatus(id: string): Status | undefined {
  const found = user(id);
  const { status_text: text = "", status_emoji: emoji = "", status_expiration = 0 } = found?.profile ?? {};
  const untilMs = status_expiration * 1000;
  const isExpired = useNow(untilMs) >= untilMs && untilMs > 0;
  if (isExpired || found?.deleted || !(text || emoji)) return undefined;
  return { text, emoji: emoji.replace(/^:|:$/g, "") || DEFAULT_EMOJI, untilMs };
}

/** The emoji, for the place beside a name. */
export function UserStatus({ id }: { id: string }): JSX.Element | null {
  const status = useStatus(id);
  if (!status) return null;
  return (
    <span class="user-status" role="img" aria-label={status.text || status.emoji} title={status.text}>
      <EmojiGlyph name={status.emoji} />
    </span>
  );
}

export function StatusText({ id, withExpiry }: { id: string; withExpiry?: boolean }): JSX.Element | null {
  const status = useStatus(id);
  if (!status) return null;
  return (
    <span class="fact">
      <EmojiGlyph name={status.emoji} /> <bdi>{status.text}</bdi>
      {withExpiry && status.untilMs > 0 && (
        <small class="muted">{t("Until {time}", { time: shortTime(status.untilMs * 1000) })}</small>
      )}
    </span>
  );
}

export function PauseText({ id }: { id: string }): JSX.Element | null {
  const untilMs = usePausedUntilMs(id);
  useEffect(() => refreshDnd(id), [id]);
  if (!untilMs) return null;
  return (
    <span class="fact">
      <Icon of={BellOff} size={15} /> {t("Notifications paused until {time}", { time: shortTime(untilMs * 1000) })}
    </span>
  );
}

export function LocalTime({ zone }: { zone: string }): JSX.Element | null {
  const now = useNow((Math.floor(Date.now() / MINUTE_MS) + 1) * MINUTE_MS);
  try {
    const time = new Date(now).toLocaleTimeString(undefined, {
      timeStyle: "short",
      timeZone: zone,
      hourCycle: hourCycle.value,
    });
    return (
      <span class="fact">
        <Icon of={Clock} size={15} /> {t("{time} local time", { time })}
      </span>
    );
  } catch {
    // The browser does not know the zone.
    return null;
  }
}
