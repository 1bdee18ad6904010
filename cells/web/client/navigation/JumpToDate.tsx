// Opens a conversation at the first message of a day.

import { ChevronDown } from "lucide";
import type { JSX } from "preact";
import { api, RequestError } from "../state/http";
import { toTs, toUs } from "../state/message";
import { navigate, permalink } from "../state/router";
import { Field, Form } from "../ui/controls";
import { dayName } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closeOverlay, Dialog, show, toast } from "../ui/overlay";

/** Returns the local day as a date field's value. */
const fieldValue = (ms: number): string =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 10);

/** Returns the time of the first message after `oldest`, or without it that of the newest message. */
async function messageUs(channel: string, oldest?: string): Promise<number | undefined> {
  const { messages } = await api<{ messages: { ts: string }[] }>("conversations.history", {
    channel,
    oldest,
    limit: 1,
  });
  return messages[0] && toUs(messages[0].ts);
}

export function JumpToDate({ channel, us = Date.now() * 1000 }: { channel: string; us?: number }): JSX.Element {
  const jump = async ({ day }: Record<string, string>, form: HTMLFormElement): Promise<void> => {
    // The server reads an `oldest` of 0 as absent.
    const beforeUs = Math.max(1e6, new Date(`${day}T00:00`).getTime() * 1000 - 1);
    const foundUs = (await messageUs(channel, toTs(beforeUs))) ?? (await messageUs(channel));
    if (!foundUs) throw new RequestError("usage", t("This conversation has no messages."));
    if (!form.isConnected) return;
    closeOverlay();
    navigate(permalink(channel, foundUs));
    if (fieldValue(foundUs / 1000) !== day)
      toast(t("That day has no messages. Shown instead: {day}.", { day: dayName(foundUs) }));
  };
  return (
    <Dialog label={t("Jump to a date")}>
      <Form submit={t("Jump")} onSubmit={jump}>
        <Field
          label={t("Date")}
          name="day"
          type="date"
          defaultValue={fieldValue(us / 1000)}
          max={fieldValue(Date.now())}
          required
          autofocus
        />
      </Form>
    </Dialog>
  );
}

/** The name of a day in a conversation. Keyboards use the conversation's menu, so it adds no tab stop to the list. */
export function DayButton({ channel, us }: { channel: string; us: number }): JSX.Element {
  return (
    <button
      type="button"
      tabIndex={-1}
      title={t("Jump to a date")}
      aria-haspopup="dialog"
      onMouseDown={(event) => event.preventDefault()}
      onClick={() => show(<JumpToDate channel={channel} us={us} />)}
    >
      {dayName(us)}
      <Icon of={ChevronDown} size={13} />
    </button>
  );
}
