// The workspace's rules for signing in.

import { SettingsDialog } from "../screens/Settings";
import { session } from "../state/http";
import { isOwner } from "../state/rights";
import { Button } from "../ui/controls";
import { show } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { ask, Badge, Section } from "./parts";

const REQUIRE = {
  title: "Require two-factor sign-in?",
  body: "Everyone who lacks it, guests included, is interrupted now and must set it up. Tokens of apps keep working.",
  submit: "Require",
};
const RELAX = {
  title: "Make two-factor sign-in optional?",
  body: "People keep it until they turn it off.",
  submit: "Make optional",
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
        title="Two-factor sign-in"
        hint="With it, every sign-in needs a code from an authenticator app. An owner who uses it can require it of everyone. If someone loses their device, reset it under People."
        actions={<Badge look={required ? "good" : ""}>{required ? "Required" : "Optional"}</Badge>}
      >
        <div class="button-row">
          <Button onClick={() => show(<SettingsDialog initial="Two-factor" />)}>Your own setup</Button>
          {isOwner.value && (
            <Button onClick={change}>{required ? "Stop requiring it" : "Require it of everyone"}</Button>
          )}
        </div>
      </Section>
      <Section
        title="Forgotten passwords"
        hint={
          hasMail
            ? "People ask for a link on the sign-in page, or you send one under People. It goes to their own address, and administrators never see it."
            : "This server sends no email, so only its operator can create sign-in links. Ask the operator to set notifications.smtp_url."
        }
        actions={<Badge look={hasMail ? "good" : "warn"}>{hasMail ? "By email" : "No email"}</Badge>}
      />
    </>
  );
}
