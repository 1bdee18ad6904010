// The sidebar's links to pages.

import { Ellipsis, Shield } from "lucide";
import type { JSX } from "preact";
import { ReportsLink } from "../screens/ReportsLink";
import { isAdmin, mayOpenAdministration } from "../state/rights";
import { navigate, route } from "../state/router";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { showMenu } from "../ui/overlay";
import { PAGES, type Page } from "./pages";

const COUNT_SHOWN_MAX = 99;

export const capped = (count: number, max = COUNT_SHOWN_MAX): string =>
  count > max ? `${max.toLocaleString()}+` : count.toLocaleString();

function PageLink({ page }: { page: Omit<Page, "component"> }): JSX.Element | null {
  const { count = 0, total = 0, isUnread, max } = page.badge?.() ?? {};
  const isCurrent = route.value.page === page.name;
  if (page.place === "more" && !(isCurrent || count || total || isUnread)) return null;
  return (
    <li>
      <a
        href={`/client/${page.name}`}
        class={count || isUnread ? "unread" : undefined}
        aria-current={isCurrent && "page"}
      >
        <span class="conversation-icon">
          <Icon of={page.icon} size={16} />
        </span>
        <span class="grow">{page.label}</span>
        {total > 0 && <span class="count">{capped(total)}</span>}
        {count > 0 && (
          <span class="badge" role="img" aria-label={t("{count} unread", { count: capped(count, max) })}>
            {capped(count, max)}
          </span>
        )}
      </a>
    </li>
  );
}

export function PageLinks(): JSX.Element {
  const more = PAGES.filter(({ place }) => place === "more").map(({ name, label, icon }) => ({
    label,
    icon,
    act: () => navigate(`/client/${name}`),
  }));
  return (
    <ul>
      {PAGES.map((page) => page.place !== "nowhere" && <PageLink key={page.name} page={page} />)}
      {mayOpenAdministration() && (
        <PageLink page={{ name: "admin", icon: Shield, label: isAdmin.value ? t("Administration") : t("Customise") }} />
      )}
      {isAdmin.value && <ReportsLink />}
      <li>
        <button
          type="button"
          class="sidebar-action"
          aria-haspopup="menu"
          onClick={(event) => showMenu(event, t("More pages"), more)}
        >
          <span class="conversation-icon">
            <Icon of={Ellipsis} size={16} />
          </span>
          {t("More")}
        </button>
      </li>
    </ul>
  );
}
