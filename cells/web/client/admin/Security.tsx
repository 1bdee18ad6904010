// The workspace's rules for signing in.

import { SettingsDialog } from "../screens/Settings";
import { session } from "../state/http";
import { isOwner } from "../state/rights";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { show } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { ask, Badge, Section } from "./parts";

const REQUIRE = {
  title: t("Require two-factor sign-in?"),
  body: t(
    "Everyone who lacks it, guests included, is interrupted now and must set it up. Tokens of apps keep working.",
  ),
  submit: t("Require"),
};
const RELAX = {
  title: t("Make two-factor sign-in optional?"),
  body: t("People keep it until they turn it off."),
  submit: t("Make optional"),
};

export function SecurityPage() {
  const { value, placeholder, reload } = useAdmin<{ required: boolean }>("two_factor.show", {});
  if (!value) return placeholder;
  const { required } = value;
  const hasMail = session.value?.has_mail;
  const change = () =>
    ask(required ? RELAX : REQUIRE, () =>
      admin("two_factor.set", { mode: required ? "optional" : "required" }).then(reload),
    );
  return (
    <>
      <Section
        title={t("Two-factor sign-in")}
        hint={t(
          "With it, every sign-in needs a code from an authenticator app. An owner who uses it can require it of everyone. If someone loses their device, reset it under People.",
        )}
        actions={<Badge look={required ? "good" : ""}>{required ? t("Required") : t("Optional")}</Badge>}
      >
        <div class="button-row">
          <Button onClick={() => show(<SettingsDialog initial="Two-factor" />)}>{t("Your own setup")}</Button>
          {isOwner.value && (
            <Button onClick={change}>{required ? t("Stop requiring it") : t("Require it of everyone")}</Button>
          )}
        </div>
      </Section>
      <Section
        title={t("Forgotten passwords")}
        hint={
          hasMail
            ? t(
                "People ask for a link on the sign-in page, or you send one under People. It goes to their own address, and administrators never see it.",
              )
            : t(
                "This server sends no email, so only its operator can create sign-in links. Ask the operator to set notifications.smtp_url.",
              )
        }
        actions={<Badge look={hasMail ? "good" : "warn"}>{hasMail ? t("By email") : t("No email")}</Badge>}
      />
    </>
  );
}
