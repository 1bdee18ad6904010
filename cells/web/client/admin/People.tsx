// The workspace's people: roles, names, sign-in and deactivation.

import { Crown, Info, LogOut, Mail, Pencil, Shield, ShieldOff, Trash, UserCheck, UserPlus, UserX } from "lucide";
import { useEffect, useMemo, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { Invitations } from "../screens/Invitations";
import { client } from "../state/connection";
import { myId } from "../state/http";
import { isOwner } from "../state/rights";
import { withoutBidiControls } from "../state/users";
import { Button, Field } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { Dialog, show } from "../ui/overlay";
import { admin, useAdmin, useList } from "./commands";
import { DeletionDialog } from "./deletion";
import { ask, Badge, Facts, Named, Section, SelectField, Toggle } from "./parts";
import { type Actions, sortedBy, Table } from "./Table";

const ARRIVALS_PAUSE_MS = 500;
const ROLES = {
  owner: { label: t("Owner"), hint: t("Also manages other owners, sign-in rules, retention and erasure.") },
  admin: { label: t("Administrator"), hint: t("Manages people, channels, apps and permissions, and moderates.") },
  member: { label: t("Member"), hint: t("Finds and joins public channels.") },
  guest: { label: t("Guest"), hint: t("Sees only the conversations to which they are added.") },
};
const ROLE_FILTERS = {
  "": t("All roles"),
  owner: t("Owners"),
  admin: t("Administrators"),
  member: t("Members"),
  guest: t("Guests"),
};
const STATE_FILTERS = { "": t("Any status"), active: t("Active"), deactivated: t("Deactivated") };

interface Person {
  id: string;
  name: string;
  real_name: string;
  display_name: string;
  email: string;
  role: keyof typeof ROLES;
  deactivated: boolean;
  erased?: boolean;
}

/** Shows a confirmed change without loading the whole list again. */
type Update = (fields: Partial<Person>) => void;

const nameOf = (person: Person) => withoutBidiControls(person.real_name || person.name);

function changeRole(person: Person, update: Update): void {
  const offered = Object.entries(ROLES).filter(([role]) => role !== "owner" || isOwner.value);
  const body = (
    <fieldset>
      <legend class="visually-hidden">{t("Role")}</legend>
      {offered.map(([role, texts]) => {
        const isCurrent = role === person.role;
        return (
          <Toggle
            key={role}
            type="radio"
            name="role"
            value={role}
            defaultChecked={isCurrent}
            autofocus={isCurrent}
            {...texts}
          />
        );
      })}
      {person.id === myId() && (
        <p class="note">{t("If you lower your own role, you cannot raise it again yourself.")}</p>
      )}
    </fieldset>
  );
  ask(
    { title: t("Role of {person}", { person: nameOf(person) }), body, submit: t("Save"), done: t("Role changed") },
    async ({ role }) => update(await admin<Partial<Person>>("user.role", { user: person.id, role })),
  );
}

function rename(person: Person, update: Update): void {
  const body = (
    <>
      <Field label={t("Full name")} name="real_name" defaultValue={person.real_name} required autofocus />
      <Field label={t("Display name (optional)")} name="display_name" defaultValue={person.display_name} />
    </>
  );
  ask({ title: t("Rename {person}", { person: nameOf(person) }), body, submit: t("Save") }, async (names) => {
    await admin("user.rename", { user: person.id, ...names });
    update(names);
  });
}

function transfer(person: Person, reload: () => void): void {
  const body = t("{person} becomes an owner, and you become an administrator. Only an owner can undo this.", {
    person: nameOf(person),
  });
  ask({ title: t("Transfer ownership?"), body, submit: t("Transfer ownership"), look: "danger" }, () =>
    admin("workspace.transfer", { to: person.id }).then(reload),
  );
}

function erase(person: Person, reload: () => void): void {
  show(
    <DeletionDialog
      title={t("Erase {person}", { person: nameOf(person) })}
      effect={t("Their profile and credentials are removed for good. What you keep is shown as from “Deleted user”.")}
      verb="user.erase"
      args={{ user: person.id }}
      options={{ messages: t("Also delete their messages"), files: t("Also delete their files") }}
      submit={t("Erase")}
      onChange={reload}
    />,
  );
}

interface Account {
  has_password: boolean;
  two_factor: boolean;
  sessions: number;
  mail_to: string;
  email_verified: boolean;
}

function SignInDetails({ person }: { person: Person }) {
  const { value, placeholder } = useAdmin<Account>("user.account", { user: person.id });
  const facts = value && {
    [t("User name")]: person.name,
    [t("Links go to")]: value.mail_to
      ? `${value.mail_to}${value.email_verified ? "" : ` ${t("(not verified)")}`}`
      : t("No address"),
    [t("Password")]: value.has_password ? t("Set") : t("Not set"),
    [t("Two-factor sign-in")]: value.two_factor ? t("On") : t("Off"),
    [t("Signed in")]: tn("{count} browser", "{count} browsers", value.sessions),
  };
  return <Dialog label={nameOf(person)}>{facts ? <Facts of={facts} /> : placeholder}</Dialog>;
}

function signInActions(person: Person): Actions {
  const name = nameOf(person);
  const confirmed = (label: string, verb: string, body: string, done: string) => ({
    label,
    act: () => {
      const title = t("{action}?", { action: label });
      return ask({ title, body, submit: label, done }, () => admin(verb, { user: person.id }));
    },
  });
  const link = t("{name} gets a one-time link by email, with which they can sign in and set a new password.", { name });
  const sessions = t("{name} is signed out of every browser, and can sign in again.", { name });
  const twoFactor = t(
    "The authenticator and recovery codes of {name} stop working. Make sure that they asked for this.",
    { name },
  );
  return [
    { icon: Mail, ...confirmed(t("Send a sign-in link"), "user.send_link", link, t("Link sent")) },
    { icon: LogOut, ...confirmed(t("End sessions"), "user.end_sessions", sessions, t("Sessions ended")) },
    {
      icon: ShieldOff,
      ...confirmed(t("Reset two-factor"), "user.reset_two_factor", twoFactor, t("Two-factor was reset")),
    },
  ];
}

function setDeactivated(person: Person, deactivated: boolean, update: Update): void {
  const submit = deactivated ? t("Deactivate") : t("Reactivate");
  const body = deactivated
    ? t("They are signed out, and their password and tokens stop working. Their messages and files stay.")
    : t("They can use the workspace again. Send them a sign-in link afterwards, because their password is gone.");
  const name = nameOf(person);
  const title = deactivated ? t("Deactivate {name}?", { name }) : t("Reactivate {name}?", { name });
  ask({ title, body, submit, look: deactivated ? "danger" : undefined }, async () => {
    await admin(deactivated ? "user.deactivate" : "user.reactivate", { user: person.id });
    update({ deactivated });
  });
}

function actionsFor(person: Person, update: Update, reload: () => void): Actions {
  if (person.erased || (person.role === "owner" && !isOwner.value)) return [];
  const isOther = person.id !== myId();
  const isBelowOwner = isOwner.value && person.role !== "owner";
  const erasure = isBelowOwner && { label: t("Erase"), icon: Trash, isDanger: true, act: () => erase(person, reload) };
  const toggle = () => setDeactivated(person, !person.deactivated, update);
  if (person.deactivated) return [{ label: t("Reactivate"), icon: UserCheck, act: toggle }, erasure];
  return [
    { label: t("Change role"), icon: Shield, act: () => changeRole(person, update) },
    { label: t("Rename"), icon: Pencil, act: () => rename(person, update) },
    { label: t("Sign-in details"), icon: Info, act: () => show(<SignInDetails person={person} />) },
    ...(isOther ? signInActions(person) : []),
    isBelowOwner && { label: t("Transfer ownership"), icon: Crown, act: () => transfer(person, reload) },
    isOther && { label: t("Deactivate"), icon: UserX, isDanger: true, act: toggle },
    erasure,
  ];
}

const COLUMNS = {
  [t("Name")]: (person: Person) => (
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

export function People() {
  const { value, placeholder, reload } = useList<Person>("user.list", "users", { role: "person", limit: 250 });
  const [role, setRole] = useState("");
  const [state, setState] = useState("");
  const [, setUpdates] = useState(0);
  const all = useMemo(() => sortedBy(value?.rows ?? [], nameOf), [value]);
  useArrivals(reload);
  if (!value) return placeholder;
  const updater =
    (person: Person): Update =>
    (fields) => {
      Object.assign(person, fields);
      setUpdates((count) => count + 1);
    };
  const isShown = (person: Person) =>
    (!role || person.role === role) && (!state || person.deactivated === (state === "deactivated"));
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
        rows={all.filter(isShown)}
        filter={role + state}
        isCut={value.isCut}
        columns={COLUMNS}
        name={nameOf}
        words={(person) => `${person.name} ${person.real_name} ${person.display_name} ${person.email}`}
        actions={(person) => actionsFor(person, updater(person), reload)}
        tools={
          <>
            <SelectField label={t("Filter by role")} isBare options={ROLE_FILTERS} onPick={setRole} />
            <SelectField label={t("Filter by status")} isBare options={STATE_FILTERS} onPick={setState} />
          </>
        }
        empty={t("Nobody matches these filters.")}
      />
    </Section>
  );
}
