// Loads the administration area when it is first opened.

import { CloudOff, Shield } from "lucide";
import type { ComponentChild } from "preact";
import { useEffect, useState } from "preact/hooks";
import { mayOpenAdministration } from "../state/rights";
import { route } from "../state/router";
import { Button } from "../ui/controls";
import { Empty, Skeleton } from "../ui/states";
import { PageHeader } from "./PageHeader";

type Area = typeof import("../admin/area");

let loading: Promise<Area> | undefined;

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
        <h1>Administration</h1>
      </PageHeader>
      {!mayOpenAdministration() ? (
        <Empty icon={Shield} title="Only for administrators">
          <p>Ask an administrator of this workspace if you need something changed.</p>
        </Empty>
      ) : hasFailed ? (
        <Empty icon={CloudOff} title="This could not be loaded">
          <p role="alert">The server is unreachable, or it was updated since you opened this page.</p>
          <Button onClick={() => location.reload()}>Reload the page</Button>
        </Empty>
      ) : (
        <Skeleton />
      )}
    </div>
  );
}

/** Returns what replaces the sidebar and the page while the address is in the administration area. */
export function useAdministration(): { sidebar?: ComponentChild; page?: ComponentChild } {
  const [area, setArea] = useState<Area>();
  const [hasFailed, setFailed] = useState(false);
  const isOpen = route.value.page === "admin";
  const isNeeded = isOpen && mayOpenAdministration();
  useEffect(() => {
    if (!isNeeded) return;
    loading ??= loadArea();
    loading.then(setArea, () => setFailed(true));
  }, [isNeeded]);
  if (isNeeded && area) return { sidebar: <area.AdminSidebar />, page: <area.AdminPage /> };
  return isOpen ? { page: <Placeholder hasFailed={hasFailed} /> } : {};
}
