// The workspace's identity provider, the accounts that are linked to it, and the SCIM token.

import { KeyRound, Unlink } from "lucide";
import { LinkForm } from "../screens/SingleSignOn";
import { myId, session } from "../state/http";
import { isOwner } from "../state/rights";
import { Button, Field, Form } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t, tn } from "../ui/i18n";
import { Dialog, show, toast } from "../ui/overlay";
import { Empty } from "../ui/states";
import { admin, useAdmin, useList } from "./commands";
import { ask, Badge, CopyField, Named, Section, showSecrets, Toggle } from "./parts";
import { SignOnTest } from "./SignOnTest";
import { Table } from "./Table";

interface Provider {
  issuer: string;
  client_id: string;
  label: string;
  has_secret: boolean;
  create_accounts: boolean;
  domains: string[];
  required: boolean;
}

interface Settings {
  provider: Provider | null;
  redirect_url: string;
  scim_url: string;
  scim_token_created_us: number | null;
}

type Props = Settings & { reload(): void };
type Person = { id: string; name: string; real_name: string; linked: boolean };

interface Duplicate {
  id: string;
  name: string;
  other_name: string;
  other_deactivated: boolean;
  reason: "id" | "address" | "name";
}

function ProviderForm({ provider, redirect_url, reload }: Props) {
  const save = async ({ domains = "", create_accounts, ...rest }: Record<string, string>) => {
    const domain = domains.split(/[\s,@]+/).filter(Boolean);
    await admin("sso.set", { ...rest, domain, create_accounts: Boolean(create_accounts) });
    toast(t("The provider is saved."));
    reload();
  };
  const body = t("People stay signed in. Next time they need a password or a sign-in link.");
  const remove = () =>
    ask({ title: t("Turn off single sign-on?"), body, submit: t("Turn off"), look: "danger" }, () =>
      admin("sso.remove").then(reload),
    );
  return (
    <Section
      title={t("Identity provider")}
      hint={t(
        "Register an OpenID Connect web application with this redirect URL at your provider, then enter its details.",
      )}
      actions={provider && <Button onClick={remove}>{t("Turn off")}</Button>}
    >
      <Form key={provider?.issuer} submit={t("Save provider")} onSubmit={save}>
        <CopyField label={t("Redirect URL")} value={redirect_url} />
        <Field
          label={t("Issuer URL")}
          name="issuer"
          type="url"
          required
          defaultValue={provider?.issuer}
          hint={provider ? t("With another issuer, everyone has to link their account again.") : undefined}
        />
        <Field label={t("Client ID")} name="client_id" required autocomplete="off" defaultValue={provider?.client_id} />
        <Field
          label={t("Client secret")}
          name="client_secret"
          type="password"
          autocomplete="new-password"
          hint={
            provider?.has_secret ? t("A secret is stored. Enter it again only for a new issuer or client.") : undefined
          }
        />
        <Field label={t("Name on the sign-in button")} name="label" maxLength={40} defaultValue={provider?.label} />
        <Toggle
          label={t("Create accounts at the first sign-in")}
          name="create_accounts"
          defaultChecked={provider?.create_accounts}
        />
        <Field
          label={t("Email domains for new accounts")}
          name="domains"
          placeholder="example.com, example.org"
          defaultValue={provider?.domains.join(", ")}
          hint={t("Without a domain, anyone whom the provider signs in can join. Name one if your provider is public.")}
        />
      </Form>
    </Section>
  );
}

function Requirement({ provider, people, reload }: { provider: Provider; people: Person[]; reload(): void }) {
  const unlinked = people.filter((person) => !person.linked);
  const endSessions = async () => {
    const { ended } = await admin<{ ended: number }>("sso.end_sessions");
    toast(tn("{count} session was ended.", "{count} sessions were ended.", ended));
  };
  const whoStays = t("Owners stay signed in, and API tokens stay valid.");
  const remedy = session.value?.has_mail
    ? t("in Settings, or by email when they next sign in")
    : t("before they sign out");
  const body = (
    <>
      <p>{t("Passwords and sign-in links will work only for owners, and invitations stop working.")}</p>
      {unlinked.length > 0 && (
        <p class="callout">
          {tn(
            "{count} person must still link their account {remedy}.",
            "{count} people must still link their account {remedy}.",
            unlinked.length,
            { remedy },
          )}
        </p>
      )}
      {!session.value?.has_password && <p class="callout">{t("Set a password, in case the provider is ever down.")}</p>}
      <Toggle label={t("End the sessions that did not use single sign-on")} hint={whoStays} name="end" />
    </>
  );
  if (provider.required) {
    const body = t("Passwords, sign-in links and invitations will work again.");
    const lift = () =>
      ask({ title: t("Make single sign-on optional?"), body, submit: t("Make optional") }, () =>
        admin("sso.set", { required: false }).then(reload),
      );
    const hint = t("Only owners can sign in with a password or a link.");
    const title = t("End the sessions that did not use single sign-on");
    const end = () => ask({ title, body: whoStays, submit: t("End sessions"), look: "danger" }, endSessions);
    return (
      <Section
        title={t("Single sign-on is required")}
        hint={hint}
        actions={<Button onClick={lift}>{t("Make optional")}</Button>}
      >
        <div class="toolbar">
          <Button onClick={end}>{t("End other sessions")}</Button>
        </div>
      </Section>
    );
  }
  const link = () =>
    show(
      <Dialog label={t("Link your account")}>
        <LinkForm provider={provider} />
      </Dialog>,
    );
  const enforce = () =>
    ask({ title: t("Require single sign-on?"), body, submit: t("Require") }, async ({ end }) => {
      await admin("sso.set", { required: true });
      reload();
      if (end) await endSessions();
    });
  const isUntried = unlinked.some(({ id }) => id === myId());
  return (
    <Section
      title={t("Single sign-on is optional")}
      hint={
        isUntried ? t("Link your own account to try the provider. Then you can require it.") : t("Passwords also work.")
      }
      actions={<Button onClick={isUntried ? link : enforce}>{isUntried ? t("Link my account") : t("Require")}</Button>}
    />
  );
}

function People({ provider, reload }: { provider: Provider; reload(): void }) {
  const people = useList<Person>("sso.people", "people");
  if (!people.value) return people.placeholder;
  const rows = [...people.value.rows].sort((a, b) => +a.linked - +b.linked || a.name.localeCompare(b.name));
  const body = t("They stay signed in, but cannot use the provider until they link their account again.");
  const unlink = ({ id, name }: Person) =>
    ask({ title: t("Unlink {name}?", { name }), body, submit: t("Unlink"), look: "danger" }, () =>
      admin("sso.unlink", { user: id }).then(people.reload),
    );
  return (
    <>
      <Requirement provider={provider} people={rows} reload={reload} />
      <Section
        title={t("Linked accounts")}
        hint={t("People link their own accounts in Settings. You cannot do it for them.")}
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
          actions={(row) => [
            row.linked && { label: t("Unlink"), icon: Unlink, isDanger: true, act: () => unlink(row) },
          ]}
          empty={t("No accounts")}
        />
      </Section>
    </>
  );
}

function Duplicates() {
  const { value, error, placeholder } = useList<Duplicate>("sso.duplicates", "duplicates");
  if (error) return placeholder;
  if (!value?.rows.length) return null;
  const reasons = { id: t("The provider’s ID"), address: t("Address or user name"), name: t("Name") };
  return (
    <Section
      title={t("Likely duplicates")}
      hint={t(
        "Your directory does not manage these accounts, so they may stay active when their people leave. Check each pair.",
      )}
    >
      <Table
        label={t("Likely duplicates")}
        {...value}
        columns={{
          [t("Account")]: (row) => <Named name={`@${row.name}`} />,
          [t("Other account")]: (row) => (
            <>
              <bdi>@{row.other_name}</bdi> {row.other_deactivated && <Badge look="bad">{t("Deactivated")}</Badge>}
            </>
          ),
          [t("In common")]: (row) => reasons[row.reason],
        }}
        name={(row) => row.name}
        empty={t("No accounts")}
      />
    </Section>
  );
}

function Provisioning({ scim_url, scim_token_created_us: createdUs, reload }: Props) {
  const submit = createdUs ? t("Replace token") : t("Create token");
  const body = createdUs
    ? t("Its holder can add, change and deactivate people. The current token stops working.")
    : t("Its holder can add, change and deactivate people.");
  const create = () =>
    ask({ title: t("New SCIM token"), body, submit }, async () => {
      showSecrets(t("SCIM token"), { [t("Token")]: (await admin<{ token: string }>("scim.token.create")).token });
      reload();
    });
  const revoke = () =>
    ask(
      { title: t("Revoke the SCIM token?"), body: t("Accounts and groups stay."), submit: t("Revoke"), look: "danger" },
      () => admin("scim.token.revoke").then(reload),
    );
  return (
    <Section title={t("Provisioning")} hint={t("With SCIM, your directory keeps people and user groups up to date.")}>
      <div class="form">
        <CopyField label={t("SCIM URL")} value={scim_url} />
        <small class="muted">
          {createdUs
            ? t("The token was created on {time}.", { time: dateAndTime(createdUs) })
            : t("There is no token.")}
        </small>
        <div class="toolbar">
          <Button onClick={create}>{submit}</Button>
          {createdUs && <Button onClick={revoke}>{t("Revoke token")}</Button>}
        </div>
      </div>
    </Section>
  );
}

function Sections() {
  const { value, placeholder, reload } = useAdmin<Settings>("sso.show");
  if (!value) return placeholder;
  return (
    <>
      <ProviderForm {...value} reload={reload} />
      {value.provider && <SignOnTest />}
      <Duplicates />
      {value.provider && <People key={value.provider.issuer} provider={value.provider} reload={reload} />}
      <Provisioning {...value} reload={reload} />
    </>
  );
}

export const SingleSignOnPage = () =>
  isOwner.value ? <Sections /> : <Empty icon={KeyRound} title={t("Only owners manage single sign-on")} />;
