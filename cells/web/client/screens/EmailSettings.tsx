// The user's own email address.

import { session, web } from "../state/http";
import { Field, Form } from "../ui/controls";
import { CurrentPassword, useAccount } from "./accountFields";

export function EmailSettings() {
  const { value, placeholder, reload } = useAccount();
  if (!value) return placeholder;
  const { email, mail_to, email_verified, pending_email } = value;
  return (
    <div class="form">
      {mail_to ? (
        <p>
          Your address is <strong>{mail_to}</strong>{" "}
          <span class="tag">{email_verified ? "Verified" : "Not verified"}</span>
        </p>
      ) : (
        <p>You have no verified address. With one, you can reset your password and get notifications by email.</p>
      )}
      {email && email !== mail_to && (
        <p class="muted">
          An administrator put <strong>{email}</strong> in your profile. It gets no email unless you verify it.
        </p>
      )}
      {pending_email && (
        <p class="callout" role="status">
          We sent a link to {pending_email}. Open it within 24 hours to finish.
        </p>
      )}
      {session.value?.has_mail ? (
        <Form submit="Send verification link" onSubmit={(values) => web("email/change", values).then(reload)}>
          <Field
            label={email_verified ? "New email address" : "Email address"}
            name="email"
            type="email"
            autocomplete="email"
            required
            defaultValue={email_verified ? "" : mail_to}
          />
          <CurrentPassword />
        </Form>
      ) : (
        <p class="callout">This server sends no email, so it cannot verify an address or reset a password.</p>
      )}
    </div>
  );
}
