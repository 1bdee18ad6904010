// The screens outside a workspace: signing in, a forgotten password, invitations and verifying an address.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type RequestError, retrying, type Session, web } from "../state/http";
import { Field, Form } from "../ui/controls";
import { language, t, tx } from "../ui/i18n";
import { useLoaded } from "../ui/states";
import { NewPassword } from "./accountFields";
import { BackToSignIn, Card, display, proceed } from "./entrance";
import { SsoButton } from "./SingleSignOn";
import { signedInWorkspaces, WorkspaceList } from "./WorkspaceMenu";

export { Card, proceed };

const USER_NAME_CHARS_MAX = 80;

type Person = { name: string; real_name?: string };
type Info = { workspace: string | null; has_mail: boolean };

/** Checks a code without using it up. The value is null if the code is not valid. */
function useChecked<Result>(route: string, code: string) {
  const invalid = (error: RequestError) => (error.code.startsWith("invalid_") ? null : Promise.reject(error));
  return useLoaded(() => retrying(() => web<Result & Pick<Session, "team">>(route, { code })).catch(invalid), [code]);
}

const Name = ({ of }: { of: Person }) => (
  <strong>
    <bdi>{of.real_name || of.name}</bdi>
  </strong>
);

const NameField = () => (
  <Field label={t("User name or email")} name="name" required autocomplete="username" autocapitalize="none" />
);

function Notice({ title, text, action = t("Go to sign-in") }: { title: string; text: string; action?: string }) {
  return (
    <Card title={title}>
      <p class="muted" role="status">
        {text}
      </p>
      {action && (
        <a class="button primary" href="/">
          {action}
        </a>
      )}
    </Card>
  );
}

function ForgottenPassword({ info, workspace }: { info: Info; workspace: string }) {
  const text = [
    t("If this account exists and has an email address, a link is on its way. It works once, within an hour."),
    t("If none arrives, ask an administrator."),
  ].join(" ");
  const sent = () => display(<Notice title={t("Check your email")} text={text} />);
  return (
    <Card title={t("Reset your password")}>
      {info.has_mail ? (
        <Form submit={t("Email me a link")} onSubmit={(values) => web("password/reset", values).then(sent)}>
          {!info.workspace && (
            <Field label={t("Workspace")} name="workspace" required autocapitalize="none" defaultValue={workspace} />
          )}
          <NameField />
        </Form>
      ) : (
        <p class="muted prose">
          {tx("This server sends no email. Its operator can create a sign-in link for you with {code}.", {
            code: <code>waggle admin user link --workspace WORKSPACE NAME</code>,
          })}
        </p>
      )}
      <BackToSignIn />
    </Card>
  );
}

export function PasswordSignIn() {
  const { value, placeholder } = useLoaded(() => web<Info>("info"), []);
  const others = useLoaded(signedInWorkspaces, []).value;
  const [workspace, setWorkspace] = useState("");
  if (!value) return <Card>{placeholder}</Card>;
  return (
    <Card
      title={value.workspace ? t("Sign in to {workspace}", { workspace: value.workspace }) : t("Sign in")}
      offersLanguages
    >
      {value.workspace && <SsoButton workspace="" />}
      <Form submit={t("Sign in")} onSubmit={(values) => web("signin", values).then(proceed)}>
        {!value.workspace && (
          <Field
            label={t("Workspace")}
            name="workspace"
            required
            autocapitalize="none"
            onInput={(event) => setWorkspace(event.currentTarget.value)}
          />
        )}
        <NameField />
        <Field label={t("Password")} name="password" type="password" required autocomplete="current-password" />
      </Form>
      {workspace && <SsoButton workspace={workspace} />}
      <button
        type="button"
        class="entrance-link"
        onClick={() => display(<ForgottenPassword info={value} workspace={workspace} />)}
      >
        {t("No password, or forgotten it?")}
      </button>
      {others?.[0] && (
        <div class="entrance-others">
          <p class="muted">{t("You are already signed in to:")}</p>
          <WorkspaceList of={others} />
        </div>
      )}
    </Card>
  );
}

export function LinkSignIn({ code }: { code: string }) {
  const { value, placeholder } = useChecked<{ user: Person }>("link/check", code);
  if (value === undefined) return <Card>{placeholder}</Card>;
  if (value === null) {
    return (
      <Notice title={t("This link is used or expired")} text={t("The sign-in page explains how to get a new one.")} />
    );
  }
  return (
    <Card title={t("Welcome to {name}", { name: value.team.name })} offersLanguages>
      <p class="muted">{tx("This link signs you in as {name}. It works once.", { name: <Name of={value.user} /> })}</p>
      <Form submit={t("Sign in")} onSubmit={() => web("link/confirm", { code }).then(proceed)} />
    </Card>
  );
}

function RequestInvitation({ code, domains }: { code: string; domains: string[] }) {
  const request = async ({ email }: Record<string, string>) => {
    await web("invitation/request", { code, email });
    display(
      <Notice
        title={t("Check your email")}
        text={t("We sent a link to {email}. Open it within an hour.", { email })}
        action=""
      />,
    );
  };
  const hint = t("It must end in {domains}.", {
    domains: new Intl.ListFormat(language, { type: "disjunction" }).format(domains.map((domain) => `@${domain}`)),
  });
  return (
    <Form submit={t("Email me a link")} onSubmit={request}>
      <Field label={t("Email address")} name="email" type="email" required autocomplete="email" hint={hint} />
    </Form>
  );
}

/** Returns a user name such as `ada.king`. */
const asUserName = (text: string): string =>
  (
    text
      .normalize("NFKC")
      .toLowerCase()
      .replace(/['’]/g, "")
      .match(/[\p{L}\p{M}\p{N}_-]+/gu) ?? []
  )
    .join(".")
    .slice(0, USER_NAME_CHARS_MAX);

/** The user name follows the address, or else the full name, until the person changes it. */
function NameFields({ email = "" }: { email?: string }): JSX.Element {
  const [fullName, setFullName] = useState("");
  const [chosen, setChosen] = useState<string>();
  return (
    <>
      <Field
        label={t("Full name")}
        name="real_name"
        autocomplete="name"
        onInput={({ currentTarget }) => setFullName(currentTarget.value)}
      />
      <Field
        label={t("User name")}
        name="name"
        required
        autocomplete="username"
        autocapitalize="none"
        hint={t("For signing in and @mentions. No spaces.")}
        value={chosen ?? asUserName(email?.split(/[+@]/)[0] || fullName)}
        onInput={({ currentTarget }) => setChosen(currentTarget.value)}
      />
    </>
  );
}

export function AcceptInvitation({ code }: { code: string }) {
  type Invitation = { inviter: Person | null; email?: string; domains?: string[]; sso_required?: boolean };
  const { value, placeholder } = useChecked<Invitation>("invitation/check", code);
  if (value === undefined) return <Card>{placeholder}</Card>;
  if (value === null) {
    const text = t("Ask the person who invited you for a new link. If you have already joined, sign in.");
    return <Notice title={t("This invitation is used or expired")} text={text} />;
  }
  const title = t("Join {name}", { name: value.team.name });
  if (value.sso_required)
    return <Notice title={title} text={t("This workspace now uses single sign-on instead of invitations.")} />;
  return (
    <Card title={title} offersLanguages>
      <p class="muted">
        {tx("{inviter} has invited {email}.", {
          inviter: value.inviter ? <Name of={value.inviter} /> : t("An administrator"),
          email: value.email || t("you"),
        })}
      </p>
      {value.domains?.[0] ? (
        <RequestInvitation code={code} domains={value.domains} />
      ) : (
        <Form submit={t("Join")} onSubmit={(values) => web("invitation/accept", { ...values, code }).then(proceed)}>
          <NameFields email={value.email} />
          <NewPassword label={t("Password")} hint="" />
        </Form>
      )}
    </Card>
  );
}

export function VerifyEmail({ code, address }: { code: string; address: string | null }) {
  if (!address) {
    const text = t("No address of this account waits for verification. You can ask for a new link in Settings.");
    return <Notice title={t("This link is used or expired")} text={text} action={t("Open Waggle")} />;
  }
  const done = () => display(<Notice title={t("Your address is verified")} text={address} action={t("Open Waggle")} />);
  return (
    <Card title={t("Verify your email address")}>
      <p class="muted">
        {tx("Your sign-in links and notifications will go to {address}.", { address: <strong>{address}</strong> })}
      </p>
      <Form submit={t("Verify")} onSubmit={() => web("email/confirm", { code }).then(done)} />
    </Card>
  );
}
