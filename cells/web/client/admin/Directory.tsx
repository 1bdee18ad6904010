// The workspace's LDAP directory: its settings, a test, the sync and the linked accounts.

import { BookUser, Unlink } from "lucide";
import { useState } from "preact/hooks";
import { isOwner } from "../state/rights";
import { Button, Field, Form } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { toast } from "../ui/overlay";
import { Empty } from "../ui/states";
import { admin, useAdmin, useList } from "./commands";
import { ask, Badge, Named, Section, SelectField, TextArea, Toggle } from "./parts";
import { Table } from "./Table";

interface Directory {
  urls: string[];
  start_tls: string;
  ca_certificates: string;
  bind_dn: string;
  base_dn: string;
  filter: string;
  id_attribute: string;
  login_attribute: string;
  name_attribute: string;
  email_attribute: string;
  groups: string[];
  admin_group: string;
  is_active_directory: boolean;
  create_accounts: boolean;
  sync_seconds: number;
}

type Status = { succeeded_us: number; problem: string | null; gaps?: string[] };
type Settings = { directory: Directory | null; sync: Status | null; warnings: string[] };
type Match = { dn: string; decision: string; account: string | null; cause: string | null };
type TestReport = { people: number | null; person: Match | null; warnings: string[] };
type SyncReport = {
  dry_run: boolean;
  changed: number;
  changes: { action: string; name: string }[];
  warnings: string[];
};
type Person = { id: string; name: string; real_name: string; linked: boolean };

const SYNC_SECONDS_DEFAULT = 900;

const ACTIONS: Record<string, string> = {
  link: t("Link the account"),
  deactivate: t("Deactivate"),
  reactivate: t("Reactivate"),
  update: t("Update the profile"),
  promote: t("Make an administrator"),
  demote: t("Make a member"),
  create_group: t("Create the user group"),
  update_group: t("Update the user group"),
};

const Warnings = ({ of }: { of: string[] }) => (
  <>
    {of.map((warning) => (
      <p key={warning} class="callout">
        {warning}
      </p>
    ))}
  </>
);

function Attributes({ directory }: { directory: Directory | null }) {
  const isAd = directory?.is_active_directory;
  const fields = [
    ["id_attribute", t("Attribute with the immutable ID"), isAd ? "objectGUID" : "entryUUID"],
    ["login_attribute", t("Attribute with the user name"), isAd ? "sAMAccountName" : "uid"],
    ["name_attribute", t("Attribute with the full name"), "displayName"],
    ["email_attribute", t("Attribute with the email address"), "mail"],
  ] as const;
  return (
    <>
      {fields.map(([name, label, usual]) => (
        <Field key={name} name={name} label={label} placeholder={usual} defaultValue={directory?.[name]} />
      ))}
    </>
  );
}

function Connection({ directory }: { directory: Directory | null }) {
  const startTls = { auto: t("Unless the server is on this machine"), always: t("Always"), never: t("Never") };
  return (
    <>
      <Field
        label={t("Servers")}
        name="urls"
        required
        placeholder="ldaps://ldap.example.org"
        defaultValue={directory?.urls.join(" ")}
        hint={t("Separate several URLs with spaces. They are tried in order.")}
      />
      <Field label={t("Base DN")} name="base_dn" required defaultValue={directory?.base_dn} />
      <Field label={t("Bind DN")} name="bind_dn" autocomplete="off" defaultValue={directory?.bind_dn} />
      <Field
        label={t("Bind password")}
        name="bind_password"
        type="password"
        autocomplete="new-password"
        hint={directory?.bind_dn ? t("Enter it again only for a new server, bind DN or TLS setting.") : undefined}
      />
      <SelectField
        label={t("Use StartTLS with ldap://")}
        name="start_tls"
        options={startTls}
        initial={directory?.start_tls}
        hint={t("Without it, passwords cross the network unencrypted.")}
      />
      <TextArea
        label={t("Private certificate authority, in PEM format")}
        name="ca_certificates"
        defaultValue={directory?.ca_certificates}
      />
    </>
  );
}

function SettingsForm({ directory, reload }: { directory: Directory | null; reload(): void }) {
  const save = async ({ urls = "", groups = "", ...rest }: Record<string, string>) => {
    await admin("ldap.set", {
      ...rest,
      url: urls.split(/\s+/),
      group: groups.split(/\r?\n/),
      sync_seconds: Number(rest.sync_seconds),
      create_accounts: Boolean(rest.create_accounts),
      new_directory: Boolean(rest.new_directory),
    });
    toast(t("The directory is saved."));
    reload();
  };
  const body = t("People stay signed in. Next time they need a password or a sign-in link.");
  const remove = () =>
    ask({ title: t("Turn off the directory?"), body, submit: t("Turn off"), look: "danger" }, () =>
      admin("ldap.remove").then(reload),
    );
  return (
    <Section
      title={t("LDAP or Active Directory")}
      hint={t("People sign in with their name and password from the directory.")}
      actions={directory && <Button onClick={remove}>{t("Turn off")}</Button>}
    >
      <Form submit={t("Save directory")} onSubmit={save}>
        <Connection directory={directory} />
        <Field label={t("Filter for people")} name="filter" defaultValue={directory?.filter} />
        <Toggle
          label={t("Create accounts at the first sign-in")}
          name="create_accounts"
          defaultChecked={directory?.create_accounts}
        />
        <TextArea
          label={t("Groups that become user groups")}
          name="groups"
          defaultValue={directory?.groups.join("\n")}
          hint={t("One DN per line. Nested groups count.")}
        />
        <Field label={t("DN of the administrators’ group")} name="admin_group" defaultValue={directory?.admin_group} />
        <Field
          label={t("Seconds between syncs, or 0 for none")}
          name="sync_seconds"
          type="number"
          min={0}
          required
          defaultValue={String(directory?.sync_seconds ?? SYNC_SECONDS_DEFAULT)}
        />
        <Attributes directory={directory} />
        <Toggle
          label={t("This is another directory than before")}
          name="new_directory"
          hint={t("All links end, and everyone has to link their account again.")}
        />
      </Form>
    </Section>
  );
}

function outcomeOf({ decision, account, cause }: Match): string {
  if (decision === "refuse") return t("This person cannot sign in: {cause}.", { cause: cause ?? "" });
  return account ? t("This person gets the account @{account}.", { account }) : t("This person gets a new account.");
}

function Test() {
  const [report, setReport] = useState<TestReport>();
  const run = async (values: object) => {
    setReport(undefined);
    setReport(await admin<TestReport>("ldap.test", values));
  };
  return (
    <Section title={t("Test the directory")} hint={t("The test tries each server, and changes nothing.")}>
      <Form submit={t("Start test")} look="" onSubmit={run}>
        <Field label={t("Name to look up (optional)")} name="name" autocomplete="off" />
        <div role="status">
          {typeof report?.people === "number" && (
            <p>{tn("The directory has {count} person.", "The directory has {count} people.", report.people)}</p>
          )}
          {report?.person && <Named name={outcomeOf(report.person)} detail={report.person.dn} />}
          <Warnings of={report?.warnings ?? []} />
        </div>
      </Form>
    </Section>
  );
}

function Sync({ status, reload }: { status: Status; reload(): void }) {
  const [report, setReport] = useState<SyncReport>();
  const run = async ({ dry_run, accept_drop }: Record<string, string>) => {
    setReport(undefined);
    const args = { dry_run: Boolean(dry_run), accept_drop: Boolean(accept_drop) };
    setReport(await admin<SyncReport>("ldap.sync", args).finally(reload));
  };
  const hint = status.succeeded_us
    ? t("The last sync succeeded on {time}.", { time: dateAndTime(status.succeeded_us) })
    : t("No sync has succeeded yet.");
  return (
    <Section title={t("Leavers and groups")} hint={hint}>
      <Form submit={t("Sync now")} look="" onSubmit={run}>
        <Warnings of={status.problem ? [status.problem] : []} />
        <Toggle label={t("Only list the changes")} name="dry_run" defaultChecked />
        {(status.problem || status.gaps) && (
          <Toggle label={t("Accept that the directory has become much smaller")} name="accept_drop" />
        )}
        <Warnings of={report?.warnings ?? []} />
      </Form>
      {report && (
        <Table
          label={t("Changes")}
          rows={report.changes.map((change, at) => ({ ...change, id: String(at) }))}
          isCut={report.changed > report.changes.length}
          columns={{
            [t("Name")]: (row) => <Named name={row.name} />,
            [report.dry_run ? t("Planned change") : t("Change made")]: (row) => ACTIONS[row.action] ?? row.action,
          }}
          name={(row) => row.name}
          empty={t("No changes")}
        />
      )}
    </Section>
  );
}

function People() {
  const people = useList<Person>("ldap.people", "people");
  if (!people.value) return people.placeholder;
  const rows = [...people.value.rows].sort((a, b) => +a.linked - +b.linked || a.name.localeCompare(b.name));
  const body = t("They stay signed in. Next time they need a sign-in link, and can then link their account again.");
  const unlink = ({ id, name }: Person) =>
    ask({ title: t("Unlink {name}?", { name }), body, submit: t("Unlink"), look: "danger" }, () =>
      admin("ldap.unlink", { user: id }).then(people.reload),
    );
  return (
    <Section
      title={t("Linked accounts")}
      hint={t("The sync manages only linked accounts. People link an account that they have used in Settings.")}
    >
      <Table
        label={t("Accounts")}
        rows={rows}
        columns={{
          [t("Name")]: (row) => <Named name={row.real_name || row.name} detail={`@${row.name}`} />,
          [t("Status")]: (row) =>
            row.linked ? <Badge look="good">{t("Linked")}</Badge> : <Badge>{t("Not linked")}</Badge>,
        }}
        name={(row) => row.name}
        words={(row) => `${row.name} ${row.real_name}`}
        actions={(row) => [row.linked && { label: t("Unlink"), icon: Unlink, isDanger: true, act: () => unlink(row) }]}
        empty={t("No accounts")}
      />
    </Section>
  );
}

function Sections() {
  const { value, placeholder, reload } = useAdmin<Settings>("ldap.show");
  if (!value) return placeholder;
  const { directory, sync } = value;
  return (
    <>
      <Warnings of={value.warnings} />
      <SettingsForm key={JSON.stringify(directory)} directory={directory} reload={reload} />
      {directory && <Test />}
      {sync && <Sync status={sync} reload={reload} />}
      {directory && <People key={JSON.stringify([directory, sync])} />}
    </>
  );
}

export const DirectoryPage = () =>
  isOwner.value ? <Sections /> : <Empty icon={BookUser} title={t("Only owners manage the directory")} />;
