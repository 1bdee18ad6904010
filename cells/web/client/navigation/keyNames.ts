// What keys are called on this device, and in shortcuts.

import { t } from "../ui/i18n";

const isApple = /Mac|iP/.test(navigator.platform);
const KEY_NAMES: Record<string, string> = {
  Mod: isApple ? "⌘" : t("Ctrl"),
  Alt: isApple ? "⌥" : "Alt",
  Shift: t("Shift"),
  Enter: t("Enter"),
  Esc: t("Esc"),
  Delete: t("Del"),
  "Home/End": t("Home/End"),
};

export const keyName = (key: string): string => KEY_NAMES[key] ?? key;

const SIGNS: Record<string, string> = { Period: ".", Slash: "/" };

/** Returns a pressed key in lower case. A letter of another script counts as the Latin key in its position. */
export function latinKey({ key, code }: KeyboardEvent): string {
  if (!/^(?![a-z])[\p{L}\p{M}]$/iu.test(key)) return key.toLowerCase();
  return code.match(/^Key(.)$/)?.[1]?.toLowerCase() ?? SIGNS[code] ?? key;
}
