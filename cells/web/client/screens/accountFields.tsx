// The fields and the data that the sign-in screens and the account's settings share.

import { retrying, session, token, web } from "../state/http";
import { Field } from "../ui/controls";
import { t } from "../ui/i18n";
import { useLoaded } from "../ui/states";

const PASSWORD_CHARS_MIN = 8;

interface Account {
  /** The profile's address, which an administrator may have set. */
  email: string;
  mail_to: string;
  email_verified: boolean;
  pending_email: string | null;
  two_factor: boolean;
  two_factor_required: boolean;
  recovery_codes_left: number | null;
}

/** Also renews the session's description, because its age decides whether the current password is needed. */
export const useAccount = () => useLoaded(() => retrying(() => token(true).then(() => web<Account>("account"))), []);

export function CurrentPassword() {
  if (!session.value?.needs_current_password) return null;
  return (
    <Field label={t("Current password")} name="current" type="password" autocomplete="current-password" required />
  );
}

export function NewPassword({ label = t("New password"), hint = t("Saving it signs out your other devices.") }) {
  return (
    <Field
      label={label}
      name="password"
      type="password"
      autocomplete="new-password"
      required
      minLength={PASSWORD_CHARS_MIN}
      hint={t("At least {limit} characters. {hint}", { limit: PASSWORD_CHARS_MIN, hint })}
    />
  );
}

const focus = (element: HTMLElement | null) => queueMicrotask(() => element?.querySelector("input")?.focus());

/** Replaces the full-width digits and letters that a Japanese or Chinese keyboard types. */
export function toHalfWidth({ currentTarget: input }: { currentTarget: HTMLInputElement }): void {
  input.value = input.value.normalize("NFKC");
}

export function CodeField() {
  const hint = t("The six digits from your authenticator app, or one of your recovery codes.");
  return (
    <div ref={focus}>
      <Field
        label={t("One-time code")}
        name="code"
        required
        autocomplete="one-time-code"
        onChange={toHalfWidth}
        autocapitalize="none"
        hint={hint}
      />
    </div>
  );
}
