// Sets a reminder, or moves one to another time.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, RequestError } from "../state/http";
import { Field, Form } from "../ui/controls";
import { dateAndTime, shortTime } from "../ui/format";
import { t } from "../ui/i18n";
import { closer, Dialog, reporting, toast } from "../ui/overlay";

const MORNING_HOUR = 9;

const inMinutes = (minutes: number): number => Date.now() + minutes * 60_000;

function morningIn(days: number): number {
  const now = new Date();
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days, MORNING_HOUR).getTime();
}

const TIMES: [label: string, ms?: () => number][] = [
  [t("In 20 minutes"), () => inMinutes(20)],
  [t("In 1 hour"), () => inMinutes(60)],
  [t("In 3 hours"), () => inMinutes(180)],
  [t("Tomorrow"), () => morningIn(1)],
  [t("Next week"), () => morningIn(8 - (new Date().getDay() || 7))],
  [t("Another time")],
];

/** Without `text`, the dialog asks for one. `replaces` is the id of a reminder that is deleted once the new one is set. */
export function ReminderDialog({ text, replaces }: { text?: string; replaces?: string }): JSX.Element {
  const [chosen, setChosen] = useState(0);
  const preset = TIMES[chosen]?.[1];
  const submit = async ({ about, at = "" }: Record<string, string>): Promise<void> => {
    const ms = preset?.() ?? new Date(at).getTime();
    if (!(ms > Date.now())) throw new RequestError("time_in_past", t("That time has passed. Choose a later one."));
    const close = closer();
    await api("reminders.add", { text: text ?? about, time: Math.round(ms / 1000) });
    close();
    toast(t("Reminder set for {time}", { time: dateAndTime(ms * 1000) }));
    if (replaces) reporting(api("reminders.delete", { reminder: replaces }));
  };
  return (
    <Dialog label={t("Remind me")}>
      <Form submit={t("Set reminder")} onSubmit={submit}>
        {!text && <Field label={t("Remind me about")} name="about" required autofocus autocomplete="off" />}
        <fieldset>
          <legend>{t("When")}</legend>
          {TIMES.map(([label, ms], index) => (
            <label key={label} class="toggle">
              <input
                type="radio"
                name="when"
                autofocus={index === 0}
                checked={index === chosen}
                onChange={() => setChosen(index)}
              />
              <span class="grow">{label}</span>
              {ms && <span class="muted">{shortTime(ms() * 1000)}</span>}
            </label>
          ))}
        </fieldset>
        {!preset && <Field label={t("Date and time")} name="at" type="datetime-local" required />}
      </Form>
    </Dialog>
  );
}
