// The user's own email address.

import { session, web } from "../state/http";
import { Field, Form } from "../ui/controls";
import { t, tx } from "../ui/i18n";
import { CurrentPassword, useAccount } from "./accountFields";

export function EmailSettings() {
  const { value, placeholder, reload } = useAccount();
  if (!value) return placeholder;
  const { email, mail_to, email_verified, pending_email } = value;
  return (
    <div class="form">
      {mail_to ? (
        <p>
          {tx("Your address is {mailTo}", { mailTo: <strong>{mail_to}</strong> })}{" "}
          <span class="tag">{email_verified ? t("Verified") : t("Not verified")}</span>
        </p>
      ) : (
        <p>
          {t("You have no verified address. With one, you can reset your password and get notifications by email.")}
        </p>
      )}
      {email && email !== mail_to && (
        <p class="muted">
          {tx("An administrator put {email} in your profile. It gets no email unless you verify it.", {
            email: <strong>{email}</strong>,
          })}
        </p>
      )}
      {pending_email && (
        <p class="callout" role="status">
          {t("We sent a link to {pendingEmail}. Open it within 24 hours to finish.", { pendingEmail: pending_email })}
        </p>
      )}
      {session.value?.has_mail ? (
        <Form submit={t("Send verification link")} onSubmit={(values) => web("email/change", values).then(reload)}>
          <Field
            label={email_verified ? t("New email address") : t("Email address")}
            name="email"
            type="email"
            autocomplete="email"
            required
            defaultValue={email_verified ? "" : mail_to}
          />
          <CurrentPassword />
        </Form>
      ) : (
        <p class="callout">{t("This server sends no email, so it cannot verify an address or reset a password.")}</p>
      )}
    </div>
  );
}
