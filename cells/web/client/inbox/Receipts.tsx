// Who has read the user's last message, and the setting that turns this off.

import { CheckCheck } from "lucide";
import type { JSX } from "preact";
import { names } from "../messages/footers";
import { onlineClient } from "../state/connection";
import { conversation } from "../state/conversations";
import { mayHaveReceipts } from "../state/inbox";
import { prefs, savePrefs } from "../state/prefs";
import { loadReceipts, partnerReceipts, receiptsVersion } from "../state/receipts";
import { Icon } from "../ui/Icon";
import { t, tx } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { useLoaded } from "../ui/states";

/** The server gives no receipts in larger conversations. */
const MEMBERS_MAX = 10;

const isOn = (): boolean => String(prefs.value?.read_receipts) !== "false";

export function Receipts({ channel, us }: { channel: string; us: number }): JSX.Element | null {
  const of = conversation(channel);
  const members = of?.info?.num_members ?? 0;
  const isWanted = isOn() && of?.isMember && members <= MEMBERS_MAX;
  const { value } = useLoaded(
    async () => (isWanted && onlineClient() && mayHaveReceipts(us) ? loadReceipts(channel, us) : undefined),
    [isWanted, members, receiptsVersion.value],
  );
  const receipts = (isWanted && (partnerReceipts(channel) ?? value)) || [];
  const readers = receipts.filter((receipt) => receipt.us >= us).map(({ user }) => user);
  if (readers.length === 0) return null;
  return (
    <p class="receipts">
      <Icon of={CheckCheck} size={14} />
      <span>{tx("Seen by {people}", { people: <bdi>{names(readers)}</bdi> })}</span>
    </p>
  );
}

export function ReceiptsSetting(): JSX.Element {
  return (
    <label class="toggle">
      <input type="checkbox" checked={isOn()} onChange={() => reporting(savePrefs({ read_receipts: !isOn() }))} />
      <span>
        {t("Read receipts")}
        <small>
          {t(
            "Show who has read a message in conversations of up to {count} people. If you turn this off, you neither send nor see receipts.",
            { count: MEMBERS_MAX },
          )}
        </small>
      </span>
    </label>
  );
}
