// User groups.

import { AtSign, Ban, Check, Pencil, Plus, Users } from "lucide";
import { Button, Field } from "../ui/controls";
import { plural } from "../ui/format";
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
      <Field label="Name" name="name" defaultValue={group?.name} required autofocus autocomplete="off" />
      <Field
        label="Handle (optional)"
        name="handle"
        defaultValue={group?.handle}
        autocomplete="off"
        placeholder="design-team"
      />
      <Field label="Description (optional)" name="description" defaultValue={group?.description} autocomplete="off" />
    </>
  );
  const [title, submit] = group ? [`Edit ${group.name}`, "Save"] : ["Create a user group", "Create"];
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
  if (group.disabled) return [{ label: "Enable", icon: Check, act: toggle }];
  return [
    { label: "Members", icon: Users, act: () => show(members) },
    { label: "Edit", icon: Pencil, act: () => edit(group, reload) },
    { label: "Disable", icon: Ban, isDanger: true, act: toggle },
  ];
}

const COLUMNS = {
  Name: (group: Group) => <Named name={group.name} detail={group.description} picture={<Emblem of={AtSign} />} />,
  Handle: (group: Group) => group.handle && `@${group.handle}`,
  Members: (group: Group) =>
    group.disabled ? <Badge look="bad">Disabled</Badge> : plural(group.users.length, "member"),
};

export function Groups() {
  const { value, placeholder, reload } = useList<Group>("usergroup.list", "usergroups");
  if (!value) return placeholder;
  return (
    <Section
      title={plural(value.rows.length, "user group")}
      hint="A group gives one name to several people, such as a team."
      actions={
        <Button look="primary" icon={Plus} onClick={() => edit(undefined, reload)}>
          Create group
        </Button>
      }
    >
      <Table
        label="User groups"
        rows={sortedBy(value.rows, (group) => group.name)}
        isCut={value.isCut}
        columns={COLUMNS}
        name={(group) => group.name}
        words={(group) => `${group.name} ${group.handle} ${group.description}`}
        actions={(group) => actionsFor(group, reload)}
        empty="There are no user groups yet."
      />
    </Section>
  );
}
