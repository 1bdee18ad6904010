// The sidebar's links to pages.

import { ChevronsDownUp, ChevronsUpDown, Ellipsis, Shield } from "lucide";
import type { JSX } from "preact";
import { ReportsLink } from "../screens/ReportsLink";
import { isAdmin, mayOpenAdministration } from "../state/rights";
import { isNarrow, navigate, route, TAB_PAGES } from "../state/router";
import { useStoredFlag } from "../state/storedFlag";
import { IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { showMenu } from "../ui/overlay";
import { PAGES, type Page } from "./pages";

const COUNT_SHOWN_MAX = 99;

export const capped = (count: number, max = COUNT_SHOWN_MAX): string =>
  count > max ? `${max.toLocaleString()}+` : count.toLocaleString();

export function Count({ count, max }: { count: number; max?: number }): JSX.Element | null {
  if (count === 0) return null;
  return (
    <span class="badge" role="img" aria-label={t("{count} unread", { count: capped(count, max) })}>
      {capped(count, max)}
    </span>
  );
}

/** A folded link shows only while its page is open or has something for the user. */
function PageLink({ page, isFolded }: { page: Omit<Page, "component">; isFolded: boolean }): JSX.Element | null {
  const { count = 0, total = 0, isUnread, max } = page.badge?.() ?? {};
  const isCurrent = route.value.page === page.name;
  const hasNews = count || isUnread || (page.place === "more" && total);
  if ((isFolded || page.place === "more") && !isCurrent && !hasNews) return null;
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
        <Count count={count} max={max} />
      </a>
    </li>
  );
}

export function PageLinks(): JSX.Element {
  const [isFolded, setFolded] = useStoredFlag("links-folded");
  const pages: Omit<Page, "component">[] = PAGES.filter(
    ({ name, place }) => place !== "nowhere" && !(isNarrow.value && TAB_PAGES.includes(name)),
  );
  if (mayOpenAdministration())
    pages.push({ name: "admin", icon: Shield, label: isAdmin.value ? t("Administration") : t("Customise") });
  const more = pages
    .filter(({ place }) => isFolded || place === "more")
    .map(({ name, label, icon }) => ({ label, icon, act: () => navigate(`/client/${name}`) }));
  return (
    <ul>
      {pages.map((page) => (
        <PageLink key={page.name} page={page} isFolded={isFolded} />
      ))}
      {isAdmin.value && <ReportsLink />}
      <li class="more-pages">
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
        <IconButton
          icon={isFolded ? ChevronsUpDown : ChevronsDownUp}
          label={t("Fold these links")}
          aria-pressed={isFolded}
          onClick={() => setFolded(!isFolded)}
        />
      </li>
    </ul>
  );
}
