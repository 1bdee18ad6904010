// Who may do what.

import type { Settings } from "../state/rights";
import { Form } from "../ui/controls";
import { toast } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { Section, SelectField } from "./parts";
import { periodInWords } from "./periods";

export const SETTING_LABELS: Record<string, string> = {
  invite: "Invite people",
  create_channels: "Create channels",
  rename_channels: "Rename channels",
  archive_channels: "Archive channels",
  remove_members: "Remove people from channels",
  edit_usergroups: "Edit user groups",
  edit_emoji: "Edit custom emoji",
  install_apps: "Install apps",
  mention_everyone: "Use @channel and @here",
  public_links: "Make public links to files",
  edit_window: "Edit their own messages",
};
const VALUE_LABELS: Record<string, string> = {
  everyone: "Everyone, including guests",
  members: "Members and administrators",
  admins: "Administrators only",
  nobody: "Nobody",
  forever: "At any time",
  never: "Never",
};
const EDIT_WINDOWS = ["forever", "7d", "1d", "1h", "15m", "5m", "never"];

export const valueLabel = (value: string) => VALUE_LABELS[value] ?? `Within ${periodInWords(value)}`;

export function Permissions() {
  const { value: loaded, placeholder, reload } = useAdmin<Settings>("settings.show");
  if (!loaded) return placeholder;
  const save = async (values: Record<string, string>) => {
    for (const { setting, value } of loaded.settings) {
      if (values[setting] !== value) await admin("settings.set", { setting, value: values[setting] });
    }
    toast("Permissions saved");
  };
  return (
    <Section
      title="Who may do what"
      hint="These rules hold in every client, and for the API. Owners count as administrators."
    >
      <div class="admin-settings">
        <Form submit="Save" onSubmit={(values) => save(values).finally(reload)}>
          {loaded.settings.map(({ setting, value, choices }) => {
            const offered = [...(choices.length > 0 ? choices : EDIT_WINDOWS), value];
            const options = Object.fromEntries(offered.map((choice) => [choice, valueLabel(choice)]));
            return (
              <SelectField
                key={`${setting} ${value}`}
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
