// Reports a message to the workspace's administrators.

import { ensureConversation, isDirect } from "../state/conversations";
import { web } from "../state/http";
import { toTs } from "../state/message";
import { Field, Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, Dialog, toast } from "../ui/overlay";

const NOTE_CHARS_MAX = 200;

export const REPORT_KINDS = {
  spam: t("Spam"),
  abuse: t("Abuse or harassment"),
  inappropriate: t("Inappropriate content"),
  other: t("Something else"),
};

export function ReportDialog({ channel, us }: { channel: string; us: number }) {
  const where = ensureConversation(channel);
  const send = async ({ kind, note }: Record<string, string>) => {
    const close = closer();
    await web("admin/message.report", { channel, ts: toTs(us), kind, note: note || undefined });
    close();
    toast(t("The message is reported."));
  };
  return (
    <Dialog label={t("Report message")}>
      <Form submit={t("Report")} onSubmit={send}>
        <fieldset>
          <legend>{t("What is wrong with it?")}</legend>
          {Object.entries(REPORT_KINDS).map(([kind, label]) => (
            <label key={kind} class="toggle">
              <input type="radio" name="kind" value={kind} required /> {label}
            </label>
          ))}
        </fieldset>
        <Field
          label={t("Note (optional)")}
          name="note"
          maxLength={NOTE_CHARS_MAX}
          autocomplete="off"
          hint={t("The administrators see your name, the author’s name and this note.")}
        />
        {(isDirect(where) || where.info?.is_private) && (
          <p class="callout">
            {t("Administrators outside this private conversation cannot read the message. Describe it in the note.")}
          </p>
        )}
      </Form>
    </Dialog>
  );
}
