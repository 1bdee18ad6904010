import { ChevronLeft, Menu } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { hasInboxNews } from "../state/inbox";
import { isPageListOpen, LIST_PATH, returnTo, route, TAB_PAGES } from "../state/router";
import { mentionTotal } from "../state/sidebar";
import { addDialogEntry, previousPath } from "../ui/back";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";

/** Returns to the tab from which the user came, or else to the list of conversations. */
function BackButton(): JSX.Element | null {
  if (TAB_PAGES.includes(route.value.page)) return null;
  const previous = previousPath() ?? "";
  const path = TAB_PAGES.includes(previous.split(/[/?]/)[2] ?? "") ? previous : LIST_PATH;
  return (
    <IconButton
      class={mentionTotal.value || hasInboxNews.value ? "narrow-only dotted" : "narrow-only"}
      icon={ChevronLeft}
      label={path === LIST_PATH ? t("Show conversations") : t("Back")}
      onClick={() => returnTo(path)}
    />
  );
}

/** The bar at the top of a page. On a phone it leads back or, with the label `menu`, to the administration's pages. */
export function PageHeader({ menu, children }: { menu?: string; children: ComponentChildren }): JSX.Element {
  const open = (): void => {
    addDialogEntry();
    isPageListOpen.value = true;
  };
  return (
    <header class="page-header">
      {menu ? <IconButton class="narrow-only" icon={Menu} label={menu} onClick={open} /> : <BackButton />}
      {children}
    </header>
  );
}
