// Asks when to send a message.

import { Field, Form } from "../ui/controls";
import { timeOfDay } from "../ui/format";
import { t } from "../ui/i18n";
import { closer, Dialog, reporting, show, showMenu } from "../ui/overlay";

const MORNING_HOUR = 9;

type Schedule = (seconds: number) => Promise<unknown>;

function morning(daysAhead: number): Date {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + daysAhead, MORNING_HOUR);
}

export function askSendTime(schedule: Schedule, initial = morning(1)): void {
  const local = new Date(initial.getTime() - initial.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone.replaceAll("_", " ");
  show(
    <Dialog label={t("Schedule message")}>
      <Form
        submit={t("Schedule")}
        onSubmit={({ time = "" }) => schedule(new Date(time).getTime() / 1000).then(closer())}
      >
        <Field
          label={t("Date and time")}
          hint={t("Time zone: {zone}", { zone })}
          name="time"
          type="datetime-local"
          defaultValue={local}
          required
          autofocus
        />
      </Form>
    </Dialog>,
  );
}

export function offerSendTimes(event: Event, schedule: Schedule): void {
  const daysToMonday = (8 - new Date().getDay()) % 7 || 7;
  const time = timeOfDay(morning(1).getTime() * 1000);
  const after = (days: number) => (): void => reporting(schedule(morning(days).getTime() / 1000));
  showMenu(event, t("Schedule message"), [
    { label: t("Tomorrow at {time}", { time }), act: after(1) },
    daysToMonday > 1 && { label: t("Next Monday at {time}", { time }), act: after(daysToMonday) },
    { label: t("Custom time…"), act: () => askSendTime(schedule) },
  ]);
}
