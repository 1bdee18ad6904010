// What keys are called on this device.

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
