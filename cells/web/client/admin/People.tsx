// The list of the workspace's people.

import { UserPlus } from "lucide";
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { Invitations } from "../screens/Invitations";
import { client } from "../state/connection";
import { myId } from "../state/http";
import { isOwner } from "../state/rights";
import { isNarrow } from "../state/router";
import { Button } from "../ui/controls";
import { dayName } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { readList, useList } from "./commands";
import { Badge, Named, Section, SelectField } from "./parts";
import { nameOf, type Person, ROLES } from "./person";
import { actionsFor } from "./personActions";
import { SelectedPeople } from "./SelectedPeople";
import { type Order, type Selection, sortedBy, Table } from "./Table";

const ARRIVALS_PAUSE_MS = 500;
const LISTING = { role: "person", limit: 250 };
/** Activity takes reads for each person. In a larger workspace, it is loaded only for sorting. */
const ACTIVITY_PEOPLE_MAX = 1000;
const NAME = t("Name");
const LAST_ACTIVE = t("Last active");
const ROLE_FILTERS = {
  "": t("All roles"),
  owner: t("Owners"),
  admin: t("Administrators"),
  member: t("Members"),
  guest: t("Guests"),
};
const STATE_FILTERS = { "": t("Any status"), active: t("Active"), deactivated: t("Deactivated") };

const COLUMNS = {
  [NAME]: (person: Person) => (
    <Named
      name={nameOf(person)}
      detail={person.id === myId() ? t("@{name} · you", { name: person.name }) : `@${person.name}`}
      picture={<Avatar id={person.id} size={32} />}
    />
  ),
  [t("Email")]: (person: Person) => person.email,
  [t("Role")]: ({ role, deactivated, erased }: Person) =>
    deactivated ? (
      <Badge look="bad">{erased ? t("Erased") : t("Deactivated")}</Badge>
    ) : (
      <Badge look={role === "owner" || role === "admin" ? "warn" : ""}>{ROLES[role].label}</Badge>
    ),
};

/** Loads the list again after people have joined, once for a burst such as an import. */
function useArrivals(reload: () => void): void {
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const stop = client().on("event", (_, { userAdded }) => {
      if (!userAdded) return;
      clearTimeout(timer);
      timer = setTimeout(reload, ARRIVALS_PAUSE_MS);
    });
    return () => {
      stop();
      clearTimeout(timer);
    };
  }, []);
}

/** When each person was last active, by id. */
type Activity = Map<string, number | undefined>;

async function readActivity(): Promise<Activity> {
  const { rows } = await readList<Person>("user.list", "users", { ...LISTING, activity: true });
  return new Map(rows.map(({ id, last_active_us }) => [id, last_active_us]));
}

function activityText(us: number | undefined): string {
  if (us === undefined) return "";
  return us === 0 ? t("No activity") : dayName(us);
}

/** Sorts people who are in the order of their names. */
function inOrder(people: Person[], { title, isDescending }: Order, activity: Activity | undefined): Person[] {
  const roles = Object.keys(ROLES);
  const ranks: Record<string, (person: Person) => number> = {
    [t("Role")]: ({ role, deactivated }) => (deactivated ? roles.length : roles.indexOf(role)),
    [LAST_ACTIVE]: ({ id }) => activity?.get(id) ?? 0,
  };
  const rank = ranks[title];

  let sorted = people;
  if (rank) sorted = people.toSorted((a, b) => rank(a) - rank(b));
  else if (title !== NAME) sorted = sortedBy(people, ({ email }) => email);
  return isDescending ? sorted.toReversed() : sorted;
}

/** A phone shows no column titles. */
function SortField({
  titles,
  order,
  onSort,
}: {
  titles: string[];
  order: Order;
  onSort(order: Order): void;
}): JSX.Element {
  const orders = titles.flatMap((title) => [false, true].map((isDescending) => ({ title, isDescending })));
  const labels = orders.map(({ title, isDescending }) => `${title} ${isDescending ? "↓" : "↑"}`);
  const options = Object.fromEntries(labels.entries());
  const initial = String(2 * titles.indexOf(order.title) + Number(order.isDescending));
  const onPick = (index: string): void => onSort(orders[Number(index)] ?? order);
  return <SelectField label={t("Sort by")} isBare {...{ options, initial, onPick }} />;
}

/** A change of one's own account, or by an administrator of an owner's, is not made among others. */
const isSelectable = ({ id, role, deactivated }: Person): boolean =>
  id !== myId() && !deactivated && (role !== "owner" || isOwner.value);

function useSelection(): Selection<Person> {
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const select = (people: Person[], isSelected: boolean): void =>
    setIds((before) => {
      const after = new Set(before);
      for (const { id } of people) after[isSelected ? "add" : "delete"](id);
      return after;
    });
  return { isSelectable, isSelected: (person) => ids.has(person.id) && isSelectable(person), select };
}

export function People() {
  const { value, placeholder, reload } = useList<Person>("user.list", "users", LISTING);
  const [role, setRole] = useState("");
  const [state, setState] = useState("");
  const [order, onSort] = useState<Order>({ title: NAME, isDescending: false });
  const [, setUpdates] = useState(0);
  const selection = useSelection();
  const all = useMemo(() => sortedBy(value?.rows ?? [], nameOf), [value]);
  const needsActivity = Boolean(value) && (all.length <= ACTIVITY_PEOPLE_MAX || order.title === LAST_ACTIVE);
  const activity = useLoaded(async () => (needsActivity ? readActivity() : undefined), [needsActivity]);
  useArrivals(reload);
  if (!value) return placeholder;

  const update = (person: Person, fields: Partial<Person>): void => {
    Object.assign(person, fields);
    setUpdates((count) => count + 1);
  };
  const onChanged = (person: Person, fields: Partial<Person>): void => {
    update(person, fields);
    selection.select([person], false);
  };

  const isShown = (person: Person) =>
    (!role || person.role === role) && (!state || person.deactivated === (state === "deactivated"));
  const columns = { ...COLUMNS, [LAST_ACTIVE]: ({ id }: Person) => activityText(activity.value?.get(id)) };
  const selected = all.filter(selection.isSelected);
  return (
    <Section
      title={tn("{count} active person", "{count} active people", all.filter((person) => !person.deactivated).length)}
      hint={t("No role gives access to other people’s private conversations.")}
      actions={
        <Button look="primary" icon={UserPlus} onClick={() => show(<Invitations />)}>
          {t("Invite people")}
        </Button>
      }
    >
      <Table
        label={t("People")}
        pending={order.title === LAST_ACTIVE && !activity.value ? activity.placeholder : undefined}
        rows={inOrder(all.filter(isShown), order, activity.value)}
        filter={JSON.stringify([role, state, order])}
        isCut={value.isCut}
        {...{ columns, selection }}
        sorting={{ order, onSort }}
        name={nameOf}
        words={(person) => `${person.name} ${person.real_name} ${person.display_name} ${person.email}`}
        actions={(person) => actionsFor(person, (fields) => update(person, fields), reload)}
        tools={
          <>
            <SelectField label={t("Filter by role")} isBare options={ROLE_FILTERS} onPick={setRole} />
            <SelectField label={t("Filter by status")} isBare options={STATE_FILTERS} onPick={setState} />
            {isNarrow.value && <SortField titles={Object.keys(columns)} {...{ order, onSort }} />}
          </>
        }
        empty={t("Nobody matches these filters.")}
      >
        <SelectedPeople people={selected} onChanged={onChanged} onClear={() => selection.select(selected, false)} />
      </Table>
    </Section>
  );
}
