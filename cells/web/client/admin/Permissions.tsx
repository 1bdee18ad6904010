// Who may do what.

import type { Settings } from "../state/rights";
import { Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { toast } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { Section, SelectField } from "./parts";
import { periodInWords } from "./periods";
import { LANGUAGE, languageLabel } from "./SearchLanguage";

export const SETTING_LABELS: Record<string, string> = {
  language: t("Language of messages"),
  call_url: t("Address of a room"),
  default_channels: t("Default channels"),
  invite: t("Invite people"),
  create_channels: t("Create channels"),
  rename_channels: t("Rename channels"),
  archive_channels: t("Archive channels"),
  remove_members: t("Remove people from channels"),
  edit_usergroups: t("Edit user groups"),
  edit_emoji: t("Edit custom emoji"),
  install_apps: t("Install apps"),
  mention_everyone: t("Use @channel and @here"),
  public_links: t("Make public links to files"),
  link_previews: t("See previews of links to other sites"),
  edit_window: t("Edit their own messages"),
};
const VALUE_LABELS: Record<string, string> = {
  everyone: t("Everyone, including guests"),
  members: t("Members and administrators"),
  admins: t("Administrators only"),
  nobody: t("Nobody"),
  forever: t("At any time"),
  never: t("Never"),
};
const ON_OTHER_PAGES = [LANGUAGE, "call_url", "default_channels"];
const EDIT_WINDOWS = ["forever", "7d", "1d", "1h", "15m", "5m", "never"];

export const valueLabel = (value: string) =>
  VALUE_LABELS[value] ??
  (/^\d/.test(value) ? t("Within {period}", { period: periodInWords(value) }) : languageLabel(value));

export function Permissions() {
  const { value: loaded, placeholder, reload } = useAdmin<Settings>("settings.show");
  if (!loaded) return placeholder;
  const permissions = loaded.settings.filter(({ setting }) => !ON_OTHER_PAGES.includes(setting));
  const save = async (values: Record<string, string>) => {
    for (const { setting, value } of permissions) {
      if (values[setting] !== value) await admin("settings.set", { setting, value: values[setting] });
    }
    toast(t("Permissions saved"));
  };
  return (
    <Section
      title={t("Who may do what")}
      hint={t("These rules hold in every client, and for the API. Owners count as administrators.")}
    >
      <div class="admin-settings">
        <Form submit={t("Save")} onSubmit={(values) => save(values).finally(reload)}>
          {permissions.map(({ setting, value, choices }) => {
            const offered = [...(choices.length > 0 ? choices : EDIT_WINDOWS), value];
            const options = Object.fromEntries(offered.map((choice) => [choice, valueLabel(choice)]));
            return (
              <SelectField
                key={setting}
                label={SETTING_LABELS[setting] ?? setting}
                name={setting}
                options={options}
                initial={value}
              />
            );
          })}
        </Form>
      </div>
    </Section>
  );
}
