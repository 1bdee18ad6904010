// The tabs at the bottom of a phone's screen.

import { House, type IconNode } from "lucide";
import type { JSX } from "preact";
import { LIST_PATH, returnTo, route, TAB_PAGES } from "../state/router";
import { hasUnread, mentionTotal } from "../state/sidebar";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { Count } from "./PageLinks";
import { type Badge, PAGES } from "./pages";

interface TabProps {
  name: string;
  icon: IconNode;
  label: string;
  badge?(): Badge;
}

function Tab({ name, icon, label, badge }: TabProps): JSX.Element {
  const { count = 0, isUnread, max } = badge?.() ?? {};
  const isList = name === "home";
  const returnToList = (event: Event): void => {
    event.preventDefault();
    returnTo(LIST_PATH);
  };
  return (
    <a
      href={isList ? LIST_PATH : `/client/${name}`}
      class={isUnread && !count ? "dotted" : undefined}
      aria-current={route.value.page === name && "page"}
      onClick={isList ? returnToList : undefined}
    >
      <Icon of={icon} size={22} />
      {label}
      <Count count={count} max={max} />
    </a>
  );
}

export function TabBar(): JSX.Element {
  const listBadge = (): Badge => ({ count: mentionTotal.value, isUnread: hasUnread.value });
  return (
    <nav class="tab-bar" aria-label={t("Tabs")}>
      <Tab name="home" icon={House} label={t("Home")} badge={listBadge} />
      {PAGES.map((page) => TAB_PAGES.includes(page.name) && <Tab key={page.name} {...page} />)}
    </nav>
  );
}
