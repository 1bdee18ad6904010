// How long messages, files and the audit log are kept.

import { useState } from "preact/hooks";
import { isOwner } from "../state/rights";
import { Button, Field } from "../ui/controls";
import { midSentence, t } from "../ui/i18n";
import { admin, useAdmin } from "./commands";
import { ask, Section, Toggle } from "./parts";
import { periodInWords } from "./periods";

const DAYS_MAX = 36_500;

interface PeriodProps {
  /** What is kept, at the start of a sentence. */
  subject: string;
  /** The setting, and the period that results from it. */
  setting: string;
  inForce: string;
  /** The settings other than a number of days, with their labels. */
  choices: Record<string, string>;
  save(period: string): Promise<unknown>;
}

function PeriodFields({ subject, setting, choices }: PeriodProps) {
  const [choice, setChoice] = useState(setting in choices ? setting : "days");
  const [, count, unit] = setting.match(/^(\d+)([dy])$/) ?? [];
  const days = count && String(Number(count) * (unit === "y" ? 365 : 1));
  return (
    <>
      <fieldset>
        <legend>{t("Keep them")}</legend>
        {Object.entries({ ...choices, days: t("For a number of days") }).map(([value, label]) => (
          <Toggle
            key={value}
            type="radio"
            name="choice"
            {...{ value, label }}
            checked={value === choice}
            onChange={() => setChoice(value)}
          />
        ))}
      </fieldset>
      {choice === "days" && (
        <Field label={t("Days")} name="days" type="number" min={1} max={DAYS_MAX} required defaultValue={days} />
      )}
      {choice !== "forever" && (
        <div class="callout">
          <Toggle
            required
            label={t("I understand that older {subject} are deleted permanently.", { subject: midSentence(subject) })}
          />
        </div>
      )}
    </>
  );
}

function Period(props: PeriodProps & { hint: string }) {
  const { subject, setting, inForce, hint, save } = props;
  const change = () =>
    ask({ title: subject, body: <PeriodFields {...props} />, submit: t("Save") }, ({ choice = "", days }) =>
      save(days ? `${Number(days)}d` : choice),
    );
  return (
    <Section title={subject} hint={hint}>
      <div class="admin-card toolbar">
        <p class="grow">
          <strong>
            {inForce === "forever" ? t("Kept forever") : t("Kept for {period}", { period: periodInWords(inForce) })}
          </strong>
          {setting === "default" && <small>{t("This is the server’s default.")}</small>}
          {!isOwner.value && <small>{t("Only an owner can change this.")}</small>}
        </p>
        {isOwner.value && <Button onClick={change}>{t("Change")}</Button>}
      </div>
    </Section>
  );
}

export function Retention() {
  const content = useAdmin<{ retention: string; in_force: string }>("retention.show");
  const audit = useAdmin<{ period: string }>("audit.retention.show");
  if (!content.value) return content.placeholder;
  if (!audit.value) return audit.placeholder;
  return (
    <>
      <Period
        subject={t("Messages and files")}
        hint={t(
          "This applies to every conversation, also to private ones and to pinned messages. Backups are not changed.",
        )}
        setting={content.value.retention}
        inForce={content.value.in_force}
        choices={{ forever: t("Forever"), default: t("As long as the server’s default") }}
        save={(period) => admin("retention.set", { period }).then(content.reload)}
      />
      <Period
        subject={t("Audit entries")}
        hint={t("The record of sign-ins and administrative actions.")}
        setting={audit.value.period}
        inForce={audit.value.period}
        choices={{ forever: t("Forever") }}
        save={(period) => admin("audit.retention.set", { period }).then(audit.reload)}
      />
    </>
  );
}
