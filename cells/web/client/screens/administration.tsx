// Loads the administration area when it is first opened.

import { Shield } from "lucide";
import type { ComponentChild } from "preact";
import { mayOpenAdministration } from "../state/rights";
import { route } from "../state/router";
import { t } from "../ui/i18n";
import { LoadFailure, onDemand } from "../ui/lazy";
import { Empty, Skeleton } from "../ui/states";
import { PageHeader } from "./PageHeader";

type Area = typeof import("../admin/area");

const loadedArea = onDemand(loadArea);

async function loadArea(): Promise<Area> {
  const styles = new Promise((onload, onerror) => {
    const link = document.createElement("link");
    document.head.append(Object.assign(link, { rel: "stylesheet", href: "/admin.css", onload, onerror }));
  });
  return (await Promise.all([import("../admin/area"), styles]))[0];
}

function Placeholder({ hasFailed }: { hasFailed: boolean }) {
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Administration")}</h1>
      </PageHeader>
      {!mayOpenAdministration() ? (
        <Empty icon={Shield} title={t("Only for administrators")}>
          <p>{t("Ask an administrator of this workspace if you need something changed.")}</p>
        </Empty>
      ) : hasFailed ? (
        <LoadFailure />
      ) : (
        <Skeleton />
      )}
    </div>
  );
}

/** Returns what replaces the sidebar and the page while the address is in the administration area. */
export function useAdministration(): { sidebar?: ComponentChild; page?: ComponentChild } {
  const isOpen = route.value.page === "admin";
  const { module: area, hasFailed = false } = isOpen && mayOpenAdministration() ? loadedArea() : {};
  if (area) return { sidebar: <area.AdminSidebar />, page: <area.AdminPage /> };
  return isOpen ? { page: <Placeholder hasFailed={hasFailed} /> } : {};
}
