// What an administrator can do for one person: roles, names, sign-in and deactivation.

import { Crown, Info, LogOut, Mail, Pencil, Shield, ShieldOff, Trash, UserCheck, UserX } from "lucide";
import { myId } from "../state/http";
import { isOwner } from "../state/rights";
import { Field } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { Dialog, show } from "../ui/overlay";
import { admin, useAdmin } from "./commands";
import { DeletionDialog } from "./deletion";
import { ask, Facts } from "./parts";
import { nameOf, type Person, RoleChoices } from "./person";
import type { Actions } from "./Table";

/** Shows a confirmed change without loading the whole list again. */
export type Update = (fields: Partial<Person>) => void;

function changeRole(person: Person, update: Update): void {
  const body = (
    <RoleChoices current={person.role}>
      {person.id === myId() && (
        <p class="note">{t("If you lower your own role, you cannot raise it again yourself.")}</p>
      )}
    </RoleChoices>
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

export function actionsFor(person: Person, update: Update, reload: () => void): Actions {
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
