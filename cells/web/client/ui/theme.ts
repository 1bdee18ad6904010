// The colour theme, which each device stores for itself.

import { signal } from "@preact/signals";
import { t } from "./i18n";

export const THEMES = ["System", "Light", "Dark"];
export const THEME_LABELS: Record<string, string> = { System: t("System"), Light: t("Light"), Dark: t("Dark") };
const KEY = "waggle:theme";

export const theme = signal("System");

export function setTheme(name: string): void {
  theme.value = name;
  document.documentElement.dataset.theme = name.toLowerCase();
  try {
    localStorage.setItem(KEY, name);
  } catch {
    // Without storage, the choice lasts until the page closes.
  }
}

export function restoreTheme(): void {
  try {
    setTheme(localStorage.getItem(KEY) ?? "System");
  } catch {
    // Without storage, the system's theme applies.
  }
}
