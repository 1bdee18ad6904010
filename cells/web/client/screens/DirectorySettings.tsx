// The part of a user's settings that links their account to the workspace's LDAP directory.

import type { ComponentChildren } from "preact";
import { session, token, web } from "../state/http";
import { Field, Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { useLoaded } from "../ui/states";

type Status = { has_directory: boolean; linked: boolean; password_in_directory: boolean };

/** `children` is the form for the account's own password, which is left out if the account can have none. */
export function DirectorySettings({ children }: { children: ComponentChildren }) {
  const { value, reload } = useLoaded(() => web<Status>("sso/ldap/status"), []);
  const link = async (values: object) => {
    await web("sso/ldap/link", values);
    reload();
    await token(true);
  };
  return (
    <>
      {!value?.password_in_directory && children}
      {value?.has_directory && (
        <section class="form" aria-label={t("Directory")}>
          <h3>{t("Directory")}</h3>
          {value.linked ? (
            <p class="muted">{t("You sign in with your password from the directory. Change it there.")}</p>
          ) : (
            <Form submit={t("Link my account")} onSubmit={link}>
              <p class="muted">
                {t("Link your account to sign in with your password from the directory.")}{" "}
                {t("Whoever runs the directory can then sign in as you too.")}
              </p>
              <Field label={t("Name in the directory")} name="name" required autocomplete="off" autocapitalize="none" />
              <Field
                label={t("Password in the directory")}
                name="password"
                type="password"
                required
                autocomplete="off"
              />
              {session.value?.needs_current_password && (
                <Field label={t("Your Waggle password")} name="current" type="password" required autocomplete="off" />
              )}
            </Form>
          )}
        </section>
      )}
    </>
  );
}
