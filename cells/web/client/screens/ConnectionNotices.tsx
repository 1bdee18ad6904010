// Says why messages cannot be sent: the connection, a proxy, or this device's clock. Also warns of late timers.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { client, notice } from "../state/connection";
import { diagnoseOutages, obstacle } from "../state/diagnosis";
import { isTimerLate, serverTimeIfOff } from "../state/http";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";

const CAUSES = {
  upgrade: t(
    "The server responds, but no WebSocket connects, so your messages wait. A proxy or firewall probably blocks WebSockets. Ask the server’s operator to run “waggle doctor”.",
  ),
  headers: t(
    "The server refuses this browser’s headers as too large, so your messages wait. Delete this site’s cookies, or ask the server’s operator to raise gateway.header_bytes_max.",
  ),
};

function dismissLateTimer(): void {
  isTimerLate.value = false;
}

/** Only the last notice is shown, so they are in the order of their importance. `children` are the page's others. */
export function ConnectionNotices({ children }: { children: ComponentChildren }) {
  const [isClockDismissed, setClockDismissed] = useState(false);
  useEffect(() => diagnoseOutages(() => client().reconnect()), []);
  const serverMs = serverTimeIfOff.value;
  return (
    <>
      {serverMs !== undefined && !isClockDismissed && (
        <p class="notice">
          {t(
            "This device’s clock differs from the server’s, which showed {time}. Messages may be refused or misdated. Correct the clock, and reload the page.",
            { time: dateAndTime(serverMs * 1000) },
          )}{" "}
          <button type="button" class="text-button" onClick={() => setClockDismissed(true)}>
            {t("Dismiss")}
          </button>
        </p>
      )}
      {isTimerLate.value && (
        <p class="notice">
          {t(
            "The server’s clock has jumped, so scheduled messages, reminders and the end of a pause will be late. Tell the server’s operator.",
          )}{" "}
          <button type="button" class="text-button" onClick={dismissLateTimer}>
            {t("Dismiss")}
          </button>
        </p>
      )}
      {notice.value === "reconnecting" && (
        <p class="notice">{t("Reconnecting… Your messages will be sent when you are back.")}</p>
      )}
      {children}
      {obstacle.value && <p class="notice">{CAUSES[obstacle.value]}</p>}
      {notice.value === "closed" && <p class="notice">{t("The connection has ended. Reload the page.")}</p>}
    </>
  );
}
