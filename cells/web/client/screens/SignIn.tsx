// The screens for people who are not signed in: by password, by one-time link and by invitation.

import type { ComponentChildren } from "preact";
import { type RequestError, retrying, type Session, web } from "../state/http";
import { address } from "../state/router";
import { Field, Form } from "../ui/controls";
import { useLoaded } from "../ui/states";
import { PASSWORD_CHARS_MIN } from "./Settings";

type Person = { name: string; real_name?: string };

export function Card({ title, children }: { title?: string; children: ComponentChildren }) {
  return (
    <main class="entrance">
      <div class="brand">
        <img src="/icon.svg" alt="" width={36} height={36} /> Waggle
      </div>
      <div class="entrance-card">
        {title && <h1>{title}</h1>}
        {children}
      </div>
    </main>
  );
}

/** Continues to the OAuth consent page that asked for the sign-in, or to the page that was opened. */
function enter(): void {
  const { pathname, search, searchParams } = address.peek();
  const next = searchParams.get("next") ?? "";
  if (next.startsWith("/oauth/v2/authorize?")) location.replace(next);
  else location.replace(/^\/(client|archives)\//.test(pathname) ? pathname + search : "/client");
}

/** Checks a code without using it up. The value is null if the code is not valid. */
function useChecked<Result>(route: string, code: string) {
  const invalid = (error: RequestError) => (error.code.startsWith("invalid_") ? null : Promise.reject(error));
  return useLoaded(() => retrying(() => web<Result & Pick<Session, "team">>(route, { code })).catch(invalid), [code]);
}

const LinkHelp = () => (
  <p class="muted prose">
    An operator can create a sign-in link with <code>waggle admin user link --workspace WORKSPACE NAME</code>.
  </p>
);

export function PasswordSignIn() {
  const { value, placeholder } = useLoaded(() => web<{ workspace: string | null }>("info"), []);
  if (!value) return <Card>{placeholder}</Card>;
  return (
    <Card title={value.workspace ? `Sign in to ${value.workspace}` : "Sign in"}>
      <Form submit="Sign in" onSubmit={(values) => web("signin", values).then(enter)}>
        {!value.workspace && <Field label="Workspace" name="workspace" required autocapitalize="none" />}
        <Field label="User name or email" name="name" required autocomplete="username" autocapitalize="none" />
        <Field label="Password" name="password" type="password" required autocomplete="current-password" />
      </Form>
      <details>
        <summary>No password, or forgotten it?</summary>
        <LinkHelp />
      </details>
    </Card>
  );
}

export function LinkSignIn({ code }: { code: string }) {
  const { value, placeholder } = useChecked<{ user: Person }>("link/check", code);
  if (value === undefined) return <Card>{placeholder}</Card>;
  if (value === null) {
    return (
      <Card title="This link is used or expired">
        <LinkHelp />
        <a class="button primary" href="/">
          Sign in with a password
        </a>
      </Card>
    );
  }
  return (
    <Card title={`Welcome to ${value.team.name}`}>
      <p class="muted">
        This link signs you in as{" "}
        <strong>
          <bdi>{value.user.real_name || value.user.name}</bdi>
        </strong>
        . It works once.
      </p>
      <Form submit="Sign in" onSubmit={() => web("link/confirm", { code }).then(enter)} />
    </Card>
  );
}

export function AcceptInvitation({ code }: { code: string }) {
  const { value, placeholder } = useChecked<{ inviter: Person }>("invitation/check", code);
  if (value === undefined) return <Card>{placeholder}</Card>;
  if (value === null) {
    return (
      <Card title="This invitation is used or expired">
        <p class="muted">Ask the person who invited you for a new link. If you have already joined, sign in.</p>
        <a class="button primary" href="/">
          Sign in
        </a>
      </Card>
    );
  }
  return (
    <Card title={`Join ${value.team.name}`}>
      <p class="muted">
        <strong>
          <bdi>{value.inviter.real_name || value.inviter.name}</bdi>
        </strong>{" "}
        has invited you.
      </p>
      <Form submit="Join" onSubmit={(values) => web("invitation/accept", { ...values, code }).then(enter)}>
        <Field label="Full name" name="real_name" autocomplete="name" />
        <Field
          label="User name"
          name="name"
          required
          autocomplete="username"
          autocapitalize="none"
          hint="For signing in and @mentions. No spaces."
        />
        <Field
          label="Password"
          name="password"
          type="password"
          required
          minLength={PASSWORD_CHARS_MIN}
          autocomplete="new-password"
          hint={`At least ${PASSWORD_CHARS_MIN} characters.`}
        />
      </Form>
    </Card>
  );
}
