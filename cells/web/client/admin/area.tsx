// The frame of the administration area, and the entry point of its script.

// This keeps the first screen's code in one file; see build.mjs.
import { t } from "../ui/i18n";
import "../main";
import { ArrowLeft, X } from "lucide";
import { Fragment } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { PageHeader } from "../screens/PageHeader";
import { session } from "../state/http";
import { isAdmin, may } from "../state/rights";
import { guardLeaving, isPageListOpen, route } from "../state/router";
import { IconButton } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { askToDiscard } from "../ui/overlay";
import { hasUnsavedInput } from "../ui/unsaved";
import { GROUPS, PAGES } from "./pages";

const openPages = () => PAGES.filter(({ openTo }) => (openTo ? may(openTo) : isAdmin.value));
const pagesIn = (group: string) => openPages().filter((page) => page.group === group);
const currentPage = () => openPages().find(({ path }) => path === route.value.section) ?? openPages()[0];

export function AdminSidebar() {
  const close = () => {
    isPageListOpen.value = false;
  };
  return (
    <nav
      class="sidebar admin-sidebar"
      aria-label={t("Administration")}
      data-covering={isPageListOpen.value || undefined}
      onCancel={close}
    >
      <div class="workspace">
        <img src="/icon.svg" alt="" width={26} height={26} />
        <strong class="grow">
          <bdi>{session.value?.team.name}</bdi>
        </strong>
        <IconButton class="narrow-only" icon={X} label={t("Hide pages")} onClick={close} />
      </div>
      <a class="jump" href="/client">
        <Icon of={ArrowLeft} size={16} /> {t("Back to conversations")}
      </a>
      <div class="sidebar-lists">
        {GROUPS.filter((group) => pagesIn(group).length > 0).map((group) => (
          <Fragment key={group}>
            <p>{group}</p>
            <ul aria-label={group}>
              {pagesIn(group).map((page) => (
                <li key={page.path}>
                  <a href={`/client/admin/${page.path}`} aria-current={page === currentPage() && "page"}>
                    <span class="conversation-icon">
                      <Icon of={page.icon} size={16} />
                    </span>
                    {page.title}
                  </a>
                </li>
              ))}
            </ul>
          </Fragment>
        ))}
      </div>
    </nav>
  );
}

const hasChanges = (): boolean => hasUnsavedInput(document.querySelector(".page.admin"));

/** Asks before changes in a form are left behind. Returns a function that stops it. */
function guardChanges(): () => void {
  const onUnload = (event: Event): void => {
    if (hasChanges() || hasUnsavedInput(document.querySelector(".overlay"))) event.preventDefault();
  };

  guardLeaving(() => (hasChanges() ? askToDiscard() : undefined));
  addEventListener("beforeunload", onUnload);
  return () => {
    guardLeaving(undefined);
    removeEventListener("beforeunload", onUnload);
  };
}

export function AdminPage() {
  useLayoutEffect(guardChanges, []);
  const page = currentPage();
  if (!page) return null;
  return (
    <div class="pane" key={page.path}>
      <PageHeader menu={t("Show pages")}>
        <h1>{page.title}</h1>
      </PageHeader>
      <div class="page admin">
        <page.View />
      </div>
    </div>
  );
}
