// Apps: their manifests and secrets.

import { Blocks, Pencil, Plus, RefreshCw, Trash } from "lucide";
import { isAdmin } from "../state/rights";
import { Button, Field } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { admin, read, useList } from "./commands";
import { ask, Emblem, Named, Section, showSecrets, TextArea, Toggle } from "./parts";
import { type Actions, sortedBy, Table } from "./Table";

interface App {
  id: string;
  name: string;
  user: string;
  told: string;
  installed: boolean;
}

interface Secrets {
  environment?: Record<string, string>;
  warnings?: string[];
}

const EXAMPLE = `display_information:
  name: My app
features:
  bot_user:
    display_name: my-app
oauth_config:
  scopes:
    bot: [chat:write]
settings:
  socket_mode_enabled: true
`;
const DELIVERIES: Record<string, string> = {
  "by its connections": t("Socket Mode"),
  "what is wanted of it alone": t("HTTP, interactions only"),
};
const ROTATIONS = {
  tokens: { label: t("Tokens"), hint: t("All of the bot’s tokens and webhooks stop working.") },
  "signing-secret": { label: t("Signing secret"), hint: t("The app checks this server’s requests with it.") },
  "client-secret": { label: t("Client secret"), hint: t("The app needs it to be installed through OAuth.") },
};

const manifestField = (text: string) => (
  <TextArea
    label={t("Manifest")}
    name="manifest"
    class="input mono"
    rows={14}
    required
    autofocus
    spellcheck={false}
    defaultValue={text}
    hint={t("A Slack app manifest, in YAML or JSON.")}
  />
);

/** Asks for proof that the administrator can already read what a bot reads. */
export function CurrentToken({ required }: { required?: boolean }) {
  const hint = t("Needed if the bot is or was in a private conversation without you, or is in another workspace.");
  return (
    <Field
      label={t("One of the bot’s current tokens")}
      name="current_token"
      autocomplete="off"
      {...{ required, hint }}
    />
  );
}

function showResult(title: string, { environment = {}, warnings = [] }: Secrets): void {
  if (Object.keys(environment).length + warnings.length > 0) showSecrets(title, environment, warnings);
}

const details = ({ user }: App) =>
  read<{ manifest: object; needs_token: boolean; warnings?: string[] }>("app.show", { user });

async function edit(app: App, reload: () => void): Promise<void> {
  const { manifest, needs_token, warnings = [] } = await details(app);
  const body = (
    <>
      {manifestField(JSON.stringify(manifest, null, 2))}
      {warnings.map((warning) => (
        <p key={warning} class="muted">
          {warning}
        </p>
      ))}
      {needs_token && <CurrentToken required />}
    </>
  );
  ask(
    { title: t("Edit {name}", { name: app.name }), body, submit: t("Save"), done: t("App saved") },
    async (values) => {
      showResult(t("App saved"), await admin<Secrets>("app.change", { user: app.user, ...values }));
      reload();
    },
  );
}

async function rotate(app: App): Promise<void> {
  const { needs_token } = await details(app);
  const body = (
    <>
      <fieldset>
        <legend>{t("Replace at once")}</legend>
        {Object.entries(ROTATIONS).map(([kind, texts]) => (
          <Toggle key={kind} type="radio" name="kind" value={kind} required {...texts} />
        ))}
      </fieldset>
      {needs_token && <CurrentToken required />}
    </>
  );
  ask(
    { title: t("Rotate a secret of {name}", { name: app.name }), body, submit: t("Rotate"), look: "danger" },
    async (values) => showResult(t("New secret"), await admin<Secrets>("app.rotate", { user: app.user, ...values })),
  );
}

function actionsFor(app: App, reload: () => void): Actions {
  const body = t("Its tokens, webhooks and commands stop working. Its messages stay.");
  const remove = () =>
    ask({ title: t("Remove {name}?", { name: app.name }), body, submit: t("Remove"), look: "danger" }, () =>
      admin("app.remove", { user: app.user }).then(reload),
    );
  return [
    { label: t("Edit manifest"), icon: Pencil, act: () => reporting(edit(app, reload)) },
    { label: t("Rotate a secret"), icon: RefreshCw, act: () => reporting(rotate(app)) },
    { label: t("Remove"), icon: Trash, isDanger: true, act: remove },
  ];
}

function CreateButton({ onCreated }: { onCreated?(): void }) {
  const create = () =>
    ask({ title: t("Create an app"), body: manifestField(EXAMPLE), submit: t("Create") }, async (values) => {
      showResult(t("App created"), await admin<Secrets>("app.create", values));
      onCreated?.();
    });
  return (
    <Button look="primary" icon={Plus} onClick={create}>
      {t("Create app")}
    </Button>
  );
}

const COLUMNS = {
  [t("Name")]: (app: App) => <Named name={app.name} detail={app.id} picture={<Emblem of={Blocks} />} />,
  [t("Delivery")]: (app: App) => DELIVERIES[app.told] ?? app.told,
};

function AllApps() {
  const { value, placeholder, reload } = useList<App>("app.list", "apps");
  if (!value) return placeholder;
  const rows = sortedBy(value.rows, (app) => app.name).filter((app) => app.installed);
  return (
    <Section
      title={tn("{count} app", "{count} apps", rows.length)}
      hint={t("Create an app from its Slack manifest, then give it the secrets that you get.")}
      actions={<CreateButton onCreated={reload} />}
    >
      <Table
        label={t("Apps")}
        rows={rows}
        columns={COLUMNS}
        name={(app) => app.name}
        words={(app) => `${app.name} ${app.id}`}
        actions={(app) => actionsFor(app, reload)}
        empty={t("There are no apps yet.")}
      />
    </Section>
  );
}

export function Apps() {
  if (isAdmin.value) return <AllApps />;
  return (
    <Section
      title={t("Add an app")}
      hint={t("Only an administrator can change or remove it later.")}
      actions={<CreateButton />}
    />
  );
}
