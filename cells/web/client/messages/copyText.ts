// Copies a message: as text with the addresses of its links, and with its formatting for editors that take HTML.

import { copiedText } from "../text/markup";
import { t } from "../ui/i18n";
import { copy } from "../ui/overlay";

/** Returns a message's formatted text, unless it consists of other blocks. */
const proseOf = (article: Element | null): Element | null | undefined =>
  article?.querySelector(".message-text")?.querySelector(":scope > .prose, :scope > :not(.blocks) > .prose");

function htmlOf(article: Element | null): string | undefined {
  const clone = proseOf(article)?.cloneNode(true) as Element | undefined;
  for (const button of clone?.querySelectorAll(".icon-button") ?? []) button.remove();
  return clone && `<div style="white-space: pre-wrap">${clone.innerHTML}</div>`;
}

export const copyMessage = (text: string, article: Element | null): Promise<void> =>
  copy(copiedText(text), t("Text copied"), htmlOf(article));

/** Browsers leave out a quote or a style that encloses the whole selection. A message that is selected whole keeps them. */
export function copySelectedMessage(event: ClipboardEvent): void {
  const selection = getSelection();
  const article = selection?.anchorNode?.parentElement?.closest("article") ?? null;
  const prose = proseOf(article);
  if (!selection?.rangeCount || selection.isCollapsed || !prose || event.defaultPrevented) return;
  if (String(selection.getRangeAt(0)).trim() !== prose.textContent.trim()) return;
  event.preventDefault();
  event.clipboardData?.setData("text/plain", String(selection));
  event.clipboardData?.setData("text/html", htmlOf(article) ?? "");
}
