// User groups.

import { AtSign, Ban, Check, Pencil, Plus, Users } from "lucide";
import { Button, Field } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { reporting, show } from "../ui/overlay";
import { admin, readList, useList } from "./commands";
import { Members } from "./Members";
import { ask, Badge, Emblem, Named, Section } from "./parts";
import { type Actions, sortedBy, Table } from "./Table";

interface Group {
  id: string;
  name: string;
  handle: string;
  description: string;
  users: string[];
  disabled: boolean;
}

/** Edits a group, or creates one. */
function edit(group: Group | undefined, reload: () => void): void {
  const body = (
    <>
      <Field label={t("Name")} name="name" defaultValue={group?.name} required autofocus autocomplete="off" />
      <Field
        label={t("Handle (optional)")}
        name="handle"
        defaultValue={group?.handle}
        autocomplete="off"
        placeholder="design-team"
      />
      <Field
        label={t("Description (optional)")}
        name="description"
        defaultValue={group?.description}
        autocomplete="off"
      />
    </>
  );
  const [title, submit] = group
    ? [t("Edit {name}", { name: group.name }), t("Save")]
    : [t("Create a user group"), t("Create")];
  ask({ title, body, submit }, (values) => {
    const args = { ...values, handle: values.handle?.replace(/^@/, ""), usergroup: group?.id };
    return admin(group ? "usergroup.change" : "usergroup.create", args).then(reload);
  });
}

function actionsFor(group: Group, reload: () => void): Actions {
  const usergroup = group.id;
  const members = (
    <Members
      name={group.name}
      load={async () => (await readList<Group>("usergroup.list", "usergroups", { usergroup })).rows[0]?.users ?? []}
      add={(user) => admin("usergroup.add", { usergroup, user }).then(reload)}
      remove={(user) => admin("usergroup.remove", { usergroup, user: [user] }).then(reload)}
    />
  );
  const toggle = () => reporting(admin("usergroup.change", { usergroup, disabled: !group.disabled }).then(reload));
  if (group.disabled) return [{ label: t("Enable"), icon: Check, act: toggle }];
  return [
    { label: t("Members"), icon: Users, act: () => show(members) },
    { label: t("Edit"), icon: Pencil, act: () => edit(group, reload) },
    { label: t("Disable"), icon: Ban, isDanger: true, act: toggle },
  ];
}

const COLUMNS = {
  [t("Name")]: (group: Group) => (
    <Named name={group.name} detail={group.description} picture={<Emblem of={AtSign} />} />
  ),
  [t("Handle")]: (group: Group) => group.handle && `@${group.handle}`,
  [t("Members")]: (group: Group) =>
    group.disabled ? (
      <Badge look="bad">{t("Disabled")}</Badge>
    ) : (
      tn("{count} member", "{count} members", group.users.length)
    ),
};

export function Groups() {
  const { value, placeholder, reload } = useList<Group>("usergroup.list", "usergroups");
  if (!value) return placeholder;
  return (
    <Section
      title={tn("{count} user group", "{count} user groups", value.rows.length)}
      hint={t("A group gives one name to several people, such as a team.")}
      actions={
        <Button look="primary" icon={Plus} onClick={() => edit(undefined, reload)}>
          {t("Create group")}
        </Button>
      }
    >
      <Table
        label={t("User groups")}
        rows={sortedBy(value.rows, (group) => group.name)}
        isCut={value.isCut}
        columns={COLUMNS}
        name={(group) => group.name}
        words={(group) => `${group.name} ${group.handle} ${group.description}`}
        actions={(group) => actionsFor(group, reload)}
        empty={t("There are no user groups yet.")}
      />
    </Section>
  );
}
