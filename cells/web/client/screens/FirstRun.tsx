// The first steps of a new installation's owner: their name and the workspace's, and then what to do next.

import { ArrowDownToLine, Bot, UserPlus } from "lucide";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { api, myId, session, token, web } from "../state/http";
import { prefs, savePrefs } from "../state/prefs";
import { isOwner } from "../state/rights";
import { navigate } from "../state/router";
import { displayName, refreshUser } from "../state/users";
import { Button, Field, Form } from "../ui/controls";
import { t } from "../ui/i18n";
import { reporting, show } from "../ui/overlay";
import { Invitations } from "./Invitations";

/** The names that a node's first start gives to its workspace and that workspace's owner. */
const FIRST_WORKSPACE = "demo";
const FIRST_OWNER = "admin";
/** What a new member may choose. An administrator's command accepts more. */
const USER_NAME = String.raw`\s*@?[\p{L}\p{M}\p{N}._\-]{1,80}\s*`;

type Step = "names" | "offers" | "done";

const goTo = (step: Step): Promise<unknown> => savePrefs({ first_run: step });

export function firstRunStep(): Step {
  if (!isOwner.value || !prefs.value) return "done";
  const stored = prefs.value.first_run;
  if (stored) return stored === "names" || stored === "offers" ? stored : "done";
  return session.value?.team.name === FIRST_WORKSPACE && displayName(myId()) === FIRST_OWNER ? "names" : "done";
}

async function saveNames({ person = "", handle = "", workspace = "" }: Record<string, string>): Promise<void> {
  // Without a stored step, the first change of a name would end the steps, even if the second one fails.
  await goTo("names");

  // This comes first, because it is the likeliest to be refused.
  const name = handle.trim().replace(/^@/, "");
  if (name && name !== session.peek()?.user.name) {
    await web("admin/user.rename", { user: myId(), handle: name });
    await Promise.all([token(true), refreshUser(myId())]);
  }

  // The domain stays, because commands, bookmarks and password managers have it.
  if (workspace.trim()) await web("admin/workspace.rename", { name: workspace, keep_domain: true });
  if (person.trim()) {
    await api("users.profile.set", { profile: { real_name: person.trim() } });
    await refreshUser(myId());
  }
  await goTo("offers");
}

function Names(): JSX.Element {
  const { team, user } = session.value ?? {};
  return (
    <>
      <h3>{t("Make this workspace yours")}</h3>
      <Form submit={t("Continue")} onSubmit={saveNames}>
        <Field label={t("Your name")} name="person" autocomplete="name" />
        <Field
          label={t("User name")}
          name="handle"
          defaultValue={user?.name}
          pattern={USER_NAME}
          autocomplete="username"
          autocapitalize="none"
          hint={t("For signing in and @mentions. No spaces.")}
        />
        <Field
          label={t("Name of your company or team")}
          name="workspace"
          autocomplete="organization"
          hint={t("You still sign in to “{domain}”.", { domain: team?.domain })}
        />
      </Form>
      <button type="button" class="text-button" onClick={() => reporting(goTo("offers"))}>
        {t("Skip this step")}
      </button>
    </>
  );
}

function Offers(): JSX.Element {
  return (
    <>
      <h3>{t("Bring your team in")}</h3>
      <Button look="primary" icon={UserPlus} onClick={() => show(<Invitations />)}>
        {t("Invite your colleagues")}
      </Button>
      <Button icon={ArrowDownToLine} onClick={() => navigate("/client/admin/transfer")}>
        {t("Import your history")}
      </Button>
      <Button icon={Bot} onClick={() => navigate("/client/admin/apps")}>
        {t("Add a bot")}
      </Button>
      <button type="button" class="text-button" onClick={() => reporting(goTo("done"))}>
        {t("Hide these steps")}
      </button>
    </>
  );
}

export function FirstRun(): JSX.Element | null {
  const step = firstRunStep();
  const frame = useRef<HTMLElement>(null);
  const hadFocus = frame.current?.contains(document.activeElement);
  useLayoutEffect(() => void (hadFocus && frame.current?.querySelector("button")?.focus()), [step]);
  if (step === "done") return null;
  return (
    <section ref={frame} class="first-run" aria-label={t("First steps")}>
      {step === "names" ? <Names /> : <Offers />}
    </section>
  );
}
