import { Menu } from "lucide";
import type { ComponentChildren } from "preact";
import { hasInboxNews } from "../state/inbox";
import { isSidebarOpen } from "../state/router";
import { mentionTotal } from "../state/sidebar";
import { IconButton } from "../ui/controls";
import { t } from "../ui/i18n";

/** The bar at the top of a page. On a narrow screen it has the button for the sidebar. */
export function PageHeader({
  menu = t("Show conversations"),
  children,
}: {
  menu?: string;
  children: ComponentChildren;
}) {
  const open = () => {
    isSidebarOpen.value = true;
  };
  const look = mentionTotal.value || hasInboxNews.value ? "narrow-only dotted" : "narrow-only";
  return (
    <header class="page-header">
      <IconButton class={look} icon={Menu} label={menu} onClick={open} />
      {children}
    </header>
  );
}
