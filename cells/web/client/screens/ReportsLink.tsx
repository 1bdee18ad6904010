// Shows an administrator in the sidebar that reports are waiting.

import { Flag } from "lucide";
import { useEffect } from "preact/hooks";
import { client } from "../state/connection";
import { retrying, web } from "../state/http";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { useLoaded } from "../ui/states";

/** The shortest time between two counts. */
const INTERVAL_MS = 1000;

const firstPage = () => retrying(() => web<{ reports: unknown[]; next?: string }>("admin/report.list"));

export function ReportsLink() {
  const { value, reload } = useLoaded(firstPage, []);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = client().on("event", (channel, { itemKept, itemDropped }) => {
      // A report is one of the workspace's secret items, whose events come without an id.
      const item = itemKept ?? itemDropped;
      if (!channel.startsWith("ws:") || !item || item.id) return;
      timer ??= setTimeout(() => {
        timer = undefined;
        reload();
      }, INTERVAL_MS);
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, []);
  if (!value?.reports.length) return null;
  return (
    <li>
      <a href="/client/admin/moderation" class="unread">
        <span class="conversation-icon">
          <Icon of={Flag} size={16} />
        </span>
        <span class="grow">{t("Reports")}</span>
        <span class="badge">
          {value.reports.length}
          {value.next && "+"}
        </span>
      </a>
    </li>
  );
}
