// Incoming webhooks and API tokens.

import { KeyRound, Plus, Trash, Webhook } from "lucide";
import { useState } from "preact/hooks";
import { myId } from "../state/http";
import { displayName } from "../state/users";
import { Button, Field } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";
import { reporting } from "../ui/overlay";
import { CurrentToken } from "./Apps";
import { readChannels } from "./Channels";
import { admin, readList, useList } from "./commands";
import { ask, Emblem, Named, Section, SelectField, showSecrets, Toggle } from "./parts";
import { type Actions, Table } from "./Table";

const NEW_BOT = "new";
const KINDS = { user: t("User token"), bot: t("Bot token"), app: t("App-level token") };

interface Issued {
  id: string;
  user: string;
  created: number;
}
type Hook = Issued & { channel_name: string; any_channel?: boolean };
type Token = Issued & { kind: keyof typeof KINDS; scopes: string };

/** Returns the bots as options, and a function that gives the id of the user whom a form names. */
async function bots() {
  const args = { role: "bot", state: "active", limit: 250 };
  const { rows } = await readList<{ id: string; name: string }>("user.list", "users", args);
  const options = { [NEW_BOT]: t("A new bot"), ...Object.fromEntries(rows.map(({ id, name }) => [id, `@${name}`])) };
  // If the step after the creation fails, the next attempt uses the same bot.
  const created = new Map<string, string>();
  const chosen = async ({ user, name = "" }: Record<string, string>) => {
    if (user !== NEW_BOT) return user;
    if (!created.has(name)) created.set(name, (await admin<{ id: string }>("user.create", { name, bot: true })).id);
    return created.get(name);
  };
  return { options, chosen };
}

function UserFields(props: { label: string; options: Record<string, string>; asksProof?: boolean }) {
  const [user, setUser] = useState(NEW_BOT);
  return (
    <>
      <SelectField label={props.label} name="user" options={props.options} onPick={setUser} />
      {user === NEW_BOT && (
        <Field label={t("Name of the bot")} name="name" required autocomplete="off" placeholder="alerts" />
      )}
      {props.asksProof && user !== NEW_BOT && user !== myId() && <CurrentToken />}
    </>
  );
}

async function createWebhook(reload: () => void): Promise<void> {
  const [{ options, chosen }, channels] = await Promise.all([bots(), readChannels({ state: "active" })]);
  const body = (
    <>
      <SelectField
        label={t("Channel")}
        name="channel"
        options={Object.fromEntries(channels.rows.map(({ id, name }) => [id, name]))}
      />
      <UserFields label={t("Posts as")} options={options} />
      <SelectField label={t("Message format")} name="dialect" options={{ slack: "Slack", mattermost: "Mattermost" }} />
      <Toggle
        name="any_channel"
        label={t("Let each message choose its channel")}
        hint={t("It can name a public channel, a private one that the bot is in, or a person as @name.")}
      />
    </>
  );
  ask({ title: t("Create a webhook"), body, submit: t("Create") }, async (values) => {
    const { url } = await admin<{ url: string }>("webhook.create", {
      channel: values.channel,
      user: await chosen(values),
      dialect: values.dialect,
      any_channel: Boolean(values.any_channel),
    });
    showSecrets(t("Webhook created"), { [t("Webhook URL")]: url });
    reload();
  });
}

async function createToken(reload: () => void): Promise<void> {
  const { options, chosen } = await bots();
  const body = (
    <>
      <UserFields label={t("Acts as")} options={{ ...options, [myId()]: t("You") }} asksProof />
      <Field
        label={t("Scopes (optional)")}
        name="scopes"
        autocomplete="off"
        placeholder="chat:write, channels:read"
        hint={t("Without scopes, the token has the default ones. The admin.* scopes must be named.")}
      />
    </>
  );
  ask({ title: t("Create a token"), body, submit: t("Create") }, async (values) => {
    const scope = values.scopes?.split(/[\s,]+/).filter(Boolean);
    const args = { user: await chosen(values), scope, current_token: values.current_token || undefined };
    showSecrets(t("Token created"), { [t("Token")]: (await admin<{ token: string }>("token.create", args)).token });
    reload();
  });
}

function revocation(what: "token" | "webhook", { id, user }: Issued, reload: () => void): Actions {
  const name = displayName(user);
  const [title, body] =
    what === "token"
      ? [t("Revoke the token?"), t("Programs that use this token of {name} stop working at once.", { name })]
      : [t("Revoke the webhook?"), t("Programs that use this webhook of {name} stop working at once.", { name })];
  const act = () =>
    ask({ title, body, submit: t("Revoke"), look: "danger" }, () => admin("token.revoke", { token: id }).then(reload));
  return [{ label: t("Revoke"), icon: Trash, isDanger: true, act }];
}

const holder = ({ user }: Issued) => displayName(user);
const newestFirst = <Row extends Issued>(rows: Row[]) => [...rows].sort((a, b) => b.created - a.created);
const Created = ({ created }: Issued) => dateAndTime(created * 1e6);
const HOOK_COLUMNS = {
  [t("Posts as")]: (hook: Hook) => <Named name={holder(hook)} picture={<Emblem of={Webhook} />} />,
  [t("Channel")]: (hook: Hook) => {
    const channel = hook.channel_name ? `#${hook.channel_name}` : t("A private conversation");
    return hook.any_channel ? t("{channel}, or any other", { channel }) : channel;
  },
  Created,
};
const TOKEN_COLUMNS = {
  [t("Acts as")]: (token: Token) => (
    <Named name={holder(token)} detail={KINDS[token.kind]} picture={<Emblem of={KeyRound} />} />
  ),
  [t("Scopes")]: ({ scopes }: Token) => (scopes === "default" ? t("Default scopes") : scopes.replaceAll(",", ", ")),
  Created,
};

export function Tokens() {
  const hooks = useList<Hook>("webhook.list", "webhooks");
  const tokens = useList<Token>("token.list", "tokens");
  return (
    <>
      <Section
        title={t("Incoming webhooks")}
        hint={t("A webhook is a secret address through which a program posts to one channel.")}
        actions={
          <Button icon={Plus} onClick={() => reporting(createWebhook(hooks.reload))}>
            {t("Create webhook")}
          </Button>
        }
      >
        {hooks.value ? (
          <Table<Hook>
            label={t("Webhooks")}
            rows={newestFirst(hooks.value.rows)}
            isCut={hooks.value.isCut}
            columns={HOOK_COLUMNS}
            name={holder}
            words={(hook) => `${holder(hook)} ${hook.channel_name}`}
            actions={(hook) => revocation("webhook", hook, hooks.reload)}
            empty={t("There are no webhooks yet.")}
          />
        ) : (
          hooks.placeholder
        )}
      </Section>
      <Section
        title={t("API tokens")}
        hint={t("You can create a token for yourself or for a bot.")}
        actions={
          <Button icon={Plus} onClick={() => reporting(createToken(tokens.reload))}>
            {t("Create token")}
          </Button>
        }
      >
        {tokens.value ? (
          <Table<Token>
            label={t("Tokens")}
            rows={newestFirst(tokens.value.rows)}
            isCut={tokens.value.isCut}
            columns={TOKEN_COLUMNS}
            name={holder}
            words={(token) => `${holder(token)} ${token.scopes}`}
            actions={(token) => revocation("token", token, tokens.reload)}
            empty={t("There are no tokens yet.")}
          />
        ) : (
          tokens.placeholder
        )}
      </Section>
    </>
  );
}
