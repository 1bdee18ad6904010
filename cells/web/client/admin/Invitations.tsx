// Invitations by email and by link.

import { Link, Mail, Trash2 } from "lucide";
import { useState } from "preact/hooks";
import { explain } from "../state/errors";
import { RequestError, session } from "../state/http";
import { displayName } from "../state/users";
import { Button, Field } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { admin, useAdmin } from "./commands";
import { ask, Badge, Named, Section, SelectField, showSecrets, TextArea, Toggle } from "./parts";
import { Table } from "./Table";

interface Invitation {
  id: string;
  note: string;
  inviter: string;
  email: string;
  reusable: boolean;
  domains: string[];
  guest: boolean;
  expires_us: number;
}

const words = (text = "") => [...new Set(text.split(/[\s,;]+/).filter(Boolean))];
const terms = ({ days, role }: Record<string, string>) => ({ days: Number(days), guest: role === "guest" });
const nameOf = ({ email, note }: Invitation) => email || note || "Invitation link";

function reach({ email, reusable, domains }: Invitation): string {
  if (domains[0]) return `Anyone at ${domains.join(", ")}`;
  return reusable ? "Anyone with the link" : email ? "Sent by email" : "One person";
}

const Terms = () => (
  <>
    <SelectField label="Role" name="role" options={{ member: "Member", guest: "Guest" }} />
    <SelectField
      label="Expires after"
      name="days"
      initial="7"
      options={{ 1: "1 day", 7: "7 days", 30: "30 days", 90: "90 days" }}
    />
  </>
);

function LinkFields() {
  const [isReusable, setReusable] = useState(false);
  const hasMail = session.value?.has_mail;
  return (
    <>
      <Field label="Note (optional)" name="note" autocomplete="off" maxLength={200} autofocus />
      <Terms />
      <Toggle
        label="Reusable"
        name="reusable"
        hint="Any number of people can join until the link expires."
        onChange={(event) => setReusable(event.currentTarget.checked)}
      />
      {isReusable && (
        <Field
          label="Allowed domains (optional)"
          name="domains"
          placeholder="example.org, example.com"
          autocapitalize="none"
          disabled={!hasMail}
          hint={
            hasMail ? "Each person must verify an address in one of them." : "This needs a server that sends email."
          }
        />
      )}
    </>
  );
}

/** Stops at the first failure, and leaves the addresses that are still to do in the form. */
async function sendAll(values: Record<string, string>, form: HTMLFormElement): Promise<void> {
  const addresses = words(values.emails);
  for (const [index, email] of addresses.entries()) {
    await admin("invitation.create", { ...terms(values), email }).catch((error) => {
      const sent = index > 0 ? " The addresses before it were invited." : "";
      throw new RequestError("not_sent", `${email}: ${explain(error)}${sent}`);
    });
    (form.elements.namedItem("emails") as HTMLTextAreaElement).value = addresses.slice(index + 1).join("\n");
  }
}

function inviteByEmail(reload: () => void): void {
  const body = (
    <>
      <TextArea label="Email addresses" name="emails" required autofocus hint="Separate them with commas or lines." />
      <Terms />
    </>
  );
  ask({ title: "Invite by email", body, submit: "Send invitations", done: "Invitations sent" }, (values, form) =>
    sendAll(values, form).finally(reload),
  );
}

function createLink(reload: () => void): void {
  ask({ title: "Create an invitation link", body: <LinkFields />, submit: "Create link" }, async (values) => {
    const domain = words(values.domains).map((word) => word.replace(/^@/, ""));
    const args = { ...terms(values), note: values.note, reusable: Boolean(values.reusable), domain };
    showSecrets("Your link is ready", {
      "Invitation link": (await admin<{ url: string }>("invitation.create", args)).url,
    });
    reload();
  });
}

export function InvitationsPage() {
  const { value, placeholder, reload } = useAdmin<{ invitations: Invitation[] }>("invitation.list", {});
  const hasMail = session.value?.has_mail;
  const revoke = ({ id }: Invitation) =>
    ask(
      {
        title: "Revoke this invitation?",
        body: "Its link stops working. People who have joined stay.",
        submit: "Revoke",
        look: "danger",
      },
      () => admin("invitation.revoke", { id }).then(reload),
    );
  return (
    <Section
      title="Open invitations"
      hint={
        hasMail
          ? "New members join #general. Guests see only the channels that they are added to."
          : "This server sends no email, so pass the links on yourself."
      }
      actions={
        <div class="button-row">
          <Button look={hasMail ? "" : "primary"} icon={Link} onClick={() => createLink(reload)}>
            Create a link
          </Button>
          {hasMail && (
            <Button look="primary" icon={Mail} onClick={() => inviteByEmail(reload)}>
              Invite by email
            </Button>
          )}
        </div>
      }
    >
      {value ? (
        <Table
          label="Invitations"
          rows={value.invitations}
          name={nameOf}
          words={(row) => `${nameOf(row)} ${reach(row)}`}
          columns={{
            Invitation: (row) => <Named name={nameOf(row)} detail={reach(row)} />,
            Role: ({ guest }) => <Badge>{guest ? "Guest" : "Member"}</Badge>,
            Inviter: ({ inviter }) => <bdi>By {inviter ? displayName(inviter) : "an operator"}</bdi>,
            Expiry: ({ expires_us }) => `Expires ${dateAndTime(expires_us)}`,
          }}
          actions={(row) => [{ label: "Revoke", icon: Trash2, isDanger: true, act: () => revoke(row) }]}
          empty="No invitations are open."
        />
      ) : (
        placeholder
      )}
    </Section>
  );
}
