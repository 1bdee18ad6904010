import { usePausedUntilMs } from "../state/dnd";
import { pathOf } from "../state/http";
import { useIsActive } from "../state/presence";
import { displayName, user } from "../state/users";
import { t } from "../ui/i18n";

const HUES = [12, 45, 80, 150, 185, 230, 265, 300, 340];
const TWO_INITIALS_PX_MIN = 20;

function PresenceDot({ id }: { id: string }) {
  const isActive = useIsActive(id);
  if (usePausedUntilMs(id)) {
    return (
      <span class="presence paused" role="img" aria-label={t("notifications paused")} title={t("Do not disturb")} />
    );
  }
  return (
    <span class={`presence ${isActive ? "active" : ""}`} role="img" aria-label={isActive ? t("online") : t("away")} />
  );
}

/** Returns the first letters of a name's first and last word. What is in brackets is no part of the name. */
function initials(name: string, size: number): string {
  const words = name.replace(/\s[([].*/, "").split(/\s+/);
  const letters = words.flatMap((word) => word.match(/[\p{L}\p{N}]/u)?.[0] ?? []);
  const [first = "?"] = letters;
  const last = letters.length > 1 && size >= TWO_INITIALS_PX_MIN ? letters.at(-1) : "";
  return `${first}${last}`.toUpperCase();
}

/** A person's picture, or their initials on a colour that follows from their user name. */
export function Avatar({ id, size = 36, withPresence }: { id: string; size?: number; withPresence?: boolean }) {
  const found = user(id);
  const picture = found?.profile?.[size > 36 ? "image_192" : "image_72"];
  const hash = [...(found?.name ?? id)].reduce((sum, char) => (sum * 37 + char.charCodeAt(0)) % 9973, 0);
  return (
    <span class="avatar" style={{ "--size": `${size}px`, "--hue": String(HUES[hash % HUES.length]) }}>
      {picture ? (
        <img src={pathOf(picture)} alt="" />
      ) : (
        <span aria-hidden="true" data-initial={initials(displayName(id), size)} />
      )}
      {withPresence && !found?.is_bot && <PresenceDot id={id} />}
    </span>
  );
}
