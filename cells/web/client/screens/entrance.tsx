// The frame of the sign-in screens, and the steps between the first factor and the workspace.

import type { ComponentChild, ComponentChildren } from "preact";
import { render } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { forgetCopy } from "../state/copies";
import { type Session, web } from "../state/http";
import { address } from "../state/router";
import { chooseWorkspace } from "../state/tab";
import { Button, Form } from "../ui/controls";
import { t, tx } from "../ui/i18n";
import { useLoaded } from "../ui/states";
import { CodeField, NewPassword } from "./accountFields";
import { DeviceLanguage } from "./languages";
import { Enrolment, type Offer, RecoveryCodes } from "./TwoFactor";

type Admission = (Session & { recovery_codes?: string[] }) | { two_factor: "code" | "setup"; challenge?: string };

export const display = (screen: ComponentChild) => render(screen, document.getElementById("app") ?? document.body);

interface CardProps {
  title?: string;
  offersLanguages?: boolean;
  children: ComponentChildren;
}

export function Card({ title, offersLanguages, children }: CardProps) {
  const card = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => card.current?.querySelector<HTMLElement>("input:not([hidden])")?.focus(), [title]);
  return (
    <main class="entrance">
      <div class="brand">
        <img src="/icon.svg" alt="" width={36} height={36} /> Waggle
      </div>
      <div ref={card} class="entrance-card">
        {title && <h1>{title}</h1>}
        {children}
      </div>
      {offersLanguages && <DeviceLanguage />}
    </main>
  );
}

export const BackToSignIn = () => (
  <a class="entrance-link" href="/signin">
    {t("Back to sign-in")}
  </a>
);

/** Continues to the OAuth consent page that asked for the sign-in, or to the page that was opened. */
function enter(): void {
  const { pathname, search, searchParams } = address.peek();
  const next = searchParams.get("next") ?? "";
  if (next.startsWith("/oauth/v2/authorize?")) location.replace(next);
  else location.replace(/^\/(client|archives)\/(?!sso\b)/.test(pathname) ? pathname + search : "/client");
}

const answering = (challenge?: string) => (values: object) =>
  web("challenge/answer", { ...values, challenge }).then(proceed);

function EnterCode({ challenge }: { challenge?: string }) {
  return (
    <Card title={t("Enter your code")}>
      <Form submit={t("Verify")} onSubmit={answering(challenge)}>
        <CodeField />
      </Form>
      <p class="muted">{t("If you have lost both, ask an administrator to reset your two-factor sign-in.")}</p>
      <BackToSignIn />
    </Card>
  );
}

function RequiredSetup({ challenge }: { challenge?: string }) {
  const { value, placeholder } = useLoaded(() => web<Offer>("challenge/setup", { challenge }), []);
  return (
    <Card title={t("Set up two-factor sign-in")}>
      <p class="muted">{t("This workspace requires it.")}</p>
      {value ? <Enrolment offer={value} onCode={answering(challenge)} /> : placeholder}
      {challenge ? (
        <BackToSignIn />
      ) : (
        <Form submit={t("Sign out")} look="" onSubmit={() => web("signout").then(() => location.assign("/signin"))} />
      )}
    </Card>
  );
}

function ChoosePassword({ of: { has_password, user } }: { of: Session }) {
  return (
    <Card title={has_password ? t("Choose a new password") : t("Choose a password")}>
      <p class="muted">
        {tx("You will sign in with it and your user name, {name}.", {
          name: (
            <strong>
              <bdi>{user.name}</bdi>
            </strong>
          ),
        })}
      </p>
      <Form submit={t("Save password")} onSubmit={(values) => web("password", values).then(enter)}>
        <input hidden readOnly autocomplete="username" value={user.name} />
        <NewPassword />
      </Form>
      <Button onClick={enter}>{has_password ? t("Keep my password") : t("Not now")}</Button>
    </Card>
  );
}

/** Shows the step that follows the server's answer to a sign-in. */
export function proceed(reply: unknown): void {
  const answer = reply as Admission;
  if ("two_factor" in answer) {
    const Step = answer.two_factor === "code" ? EnterCode : RequiredSetup;
    display(<Step challenge={answer.challenge} />);
    return;
  }
  const { recovery_codes, ...session } = answer;
  chooseWorkspace(session.team.id);
  forgetCopy(session.team.id);
  if (recovery_codes) {
    display(
      <Card title={t("Save your recovery codes")}>
        <RecoveryCodes codes={recovery_codes} onDone={() => proceed(session)} />
      </Card>,
    );
  } else if (session.should_set_password || (session.has_password && !session.needs_current_password)) {
    display(<ChoosePassword of={session} />);
  } else enter();
}
