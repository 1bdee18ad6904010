// The members of a channel or a user group, in a dialog.

import { UserPlus } from "lucide";
import { useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { PeoplePicker } from "../screens/people";
import { displayName, user } from "../state/users";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, Dialog, reporting, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { Named } from "./parts";
import { Table } from "./Table";

interface MembersProps {
  name: string;
  load(): Promise<string[]>;
  add(users: string[]): Promise<unknown>;
  /** Absent if nobody can be removed. */
  remove?(user: string): Promise<unknown>;
}

export function Members(props: MembersProps) {
  const { name, load, add, remove } = props;
  const { value, placeholder } = useLoaded(load, []);
  const [removed, setRemoved] = useState<string[]>([]);
  const members = value?.filter((id) => !removed.includes(id));
  const addAndReturn = async (users: string[]): Promise<void> => {
    const close = closer();
    await add(users);
    if (close()) show(<Members {...props} />);
  };
  const pick = () =>
    show(
      <PeoplePicker
        title={t("Add people to {name}", { name })}
        submit={t("Add")}
        excluded={members}
        onSubmit={addAndReturn}
      />,
    );
  const row = (id: string) => (
    <div class="toolbar">
      <Named name={displayName(id)} detail={`@${user(id)?.name ?? ""}`} picture={<Avatar id={id} size={32} />} />
      {remove && (
        <Button
          look="small"
          aria-label={t("Remove {name}", { name: displayName(id) })}
          onClick={() => reporting(remove(id).then(() => setRemoved((before) => [...before, id])))}
        >
          {t("Remove")}
        </Button>
      )}
    </div>
  );
  return (
    <Dialog label={t("Members of {name}", { name })} look="tall">
      {members ? (
        <Table
          label={t("Members")}
          rows={members}
          columns={{ [t("Name")]: row }}
          name={(id) => id}
          words={(id) => `${user(id)?.name ?? ""} ${displayName(id)}`}
          tools={
            <Button icon={UserPlus} onClick={pick}>
              {t("Add people")}
            </Button>
          }
          empty={t("There are no members yet.")}
        />
      ) : (
        placeholder
      )}
    </Dialog>
  );
}
