// Changes several people at once. Each change is its own command, with its own rules and audit entry.

import { Shield, UserX } from "lucide";
import type { JSX } from "preact";
import { explain } from "../state/errors";
import { RequestError } from "../state/http";
import { Button } from "../ui/controls";
import { COLON, COMMA, t, tn } from "../ui/i18n";
import { admin } from "./commands";
import { ask } from "./parts";
import { nameOf, type Person, RoleChoices } from "./person";

/** After this many failures, the rest are not tried, because the cause is probably the same. */
const FAILURES_MAX = 5;

interface Props {
  people: Person[];
  /** Shows a confirmed change, and takes the person out of the selection. */
  onChanged(person: Person, fields: Partial<Person>): void;
  onClear(): void;
}

type Change = (person: Person) => Promise<Partial<Person>>;

/** Removes each changed person from `left`, so that a second attempt is only for the others. */
async function changeEach(left: Set<Person>, change: Change, onChanged: Props["onChanged"]): Promise<void> {
  const failures: string[] = [];
  for (const person of left) {
    if (failures.length === FAILURES_MAX) break;
    try {
      onChanged(person, await change(person));
      left.delete(person);
    } catch (error) {
      failures.push(nameOf(person) + COLON + explain(error));
    }
  }

  if (left.size === 0) return;
  const summary = tn(
    "{count} person is unchanged, and stays selected.",
    "{count} people are unchanged, and stay selected.",
    left.size,
  );
  throw new RequestError("partly_done", [summary, ...failures].join("\n"));
}

const Names = ({ of }: { of: Person[] }): JSX.Element => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a long list.
  <p class="admin-names" tabIndex={0}>
    {of.map((person, index) => [index > 0 && COMMA, <bdi key={person.id}>{nameOf(person)}</bdi>])}
  </p>
);

function changeRoles({ people, onChanged }: Props): void {
  const left = new Set(people);
  const title = tn("Role of {count} person", "Role of {count} people", people.length);
  const body = (
    <>
      <Names of={people} />
      <RoleChoices />
    </>
  );
  ask({ title, body, submit: t("Save"), done: t("Role changed") }, ({ role }) =>
    changeEach(left, ({ id }) => admin<Partial<Person>>("user.role", { user: id, role }), onChanged),
  );
}

function deactivate({ people, onChanged }: Props): void {
  const left = new Set(people);
  const title = tn("Deactivate {count} person?", "Deactivate {count} people?", people.length);
  const body = (
    <>
      <Names of={people} />
      <p>{t("They are signed out, and their password and tokens stop working. Their messages and files stay.")}</p>
    </>
  );
  ask({ title, body, submit: t("Deactivate"), look: "danger" }, () =>
    changeEach(left, ({ id }) => admin<Partial<Person>>("user.deactivate", { user: id }), onChanged),
  );
}

export function SelectedPeople(props: Props): JSX.Element | null {
  if (props.people.length === 0) return null;
  return (
    <div class="toolbar admin-selection">
      <strong class="grow" role="status">
        {t("{count} selected", { count: props.people.length })}
      </strong>
      <Button look="small" icon={Shield} onClick={() => changeRoles(props)}>
        {t("Change role")}
      </Button>
      <Button look="small" icon={UserX} onClick={() => deactivate(props)}>
        {t("Deactivate")}
      </Button>
      <button type="button" class="text-button" onClick={props.onClear}>
        {t("Clear selection")}
      </button>
    </div>
  );
}
