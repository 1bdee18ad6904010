// A person in the administration's list, and their roles.

import type { ComponentChildren, JSX } from "preact";
import { isOwner } from "../state/rights";
import { withoutBidiControls } from "../state/users";
import { t } from "../ui/i18n";
import { Toggle } from "./parts";

export const ROLES = {
  owner: { label: t("Owner"), hint: t("Also manages other owners, sign-in rules, retention and erasure.") },
  admin: { label: t("Administrator"), hint: t("Manages people, channels, apps and permissions, and moderates.") },
  member: { label: t("Member"), hint: t("Finds and joins public channels.") },
  guest: { label: t("Guest"), hint: t("Sees only the conversations to which they are added.") },
};

export interface Person {
  id: string;
  name: string;
  real_name: string;
  display_name: string;
  email: string;
  role: keyof typeof ROLES;
  deactivated: boolean;
  erased?: boolean;
  /** Only in a list that has asked for it. 0 means that no activity is known. */
  last_active_us?: number;
}

export const nameOf = (person: Person): string => withoutBidiControls(person.real_name || person.name);

/** The field `role` of a form, with the roles that the user may give. */
export function RoleChoices({ current, children }: { current?: string; children?: ComponentChildren }): JSX.Element {
  const offered = Object.entries(ROLES).filter(([role]) => role !== "owner" || isOwner.value);
  return (
    <fieldset>
      <legend class="visually-hidden">{t("Role")}</legend>
      {offered.map(([role, texts]) => (
        <Toggle
          key={role}
          type="radio"
          name="role"
          value={role}
          required
          defaultChecked={role === current}
          autofocus={role === current}
          {...texts}
        />
      ))}
      {children}
    </fieldset>
  );
}
