// Browsing and creating channels.

import { Compass, Plus } from "lucide";
import { useState } from "preact/hooks";
import { client } from "../state/connection";
import {
  addConversation,
  conversations,
  fetchPublicChannels,
  isDirect,
  type SlackConversation,
  title,
} from "../state/conversations";
import { api, web } from "../state/http";
import { laterNavigation } from "../state/intent";
import { may } from "../state/rights";
import { conversationPath, navigate } from "../state/router";
import { plainText } from "../text/markup";
import { ranked } from "../ui/choices";
import { Button, Field, Form, SearchField } from "../ui/controls";
import { t, tn } from "../ui/i18n";
import { closer, confirmThen, Dialog, reporting, show } from "../ui/overlay";
import { Empty, useLoaded } from "../ui/states";
import { ConversationIcon } from "./ConversationIcon";
import { PageHeader } from "./PageHeader";

const CHANNELS_SHOWN_MAX = 200;

export const channelName = (typed = "") => typed.trim().replace(/^#/, "").toLowerCase().replace(/\s+/g, "-");

export function ChannelFields() {
  return (
    <>
      <Field
        label={t("Name")}
        name="name"
        required
        autofocus
        maxLength={80}
        autocomplete="off"
        placeholder={t("launch-plans")}
        hint={t("Channels work best with one topic each.")}
      />
      <Field label={t("Description (optional)")} name="purpose" maxLength={250} autocomplete="off" />
      <label class="toggle">
        <input type="checkbox" name="secret" />
        <div>
          {t("Private")}
          <small>{t("Only people who are added can find and read it.")}</small>
        </div>
      </label>
    </>
  );
}

export function CreateChannel() {
  const create = async ({ name, purpose, secret }: Record<string, string>) => {
    const args = { name: channelName(name), is_private: Boolean(secret) };
    const close = closer();
    const { channel } = await api<{ channel: SlackConversation }>("conversations.create", args);
    addConversation(channel).isMember = true;
    if (close()) navigate(conversationPath(channel.id));
    if (purpose) reporting(api("conversations.setPurpose", { channel: channel.id, purpose }));
  };
  return (
    <Dialog label={t("Create a channel")}>
      <Form submit={t("Create")} onSubmit={create}>
        <ChannelFields />
      </Form>
    </Dialog>
  );
}

export async function leaveChannel(channel: string, open = laterNavigation()): Promise<void> {
  await client().send("leave", { channel });
  open("/client/browse");
}

export function confirmPrivate(channel: string, name: string, onDone?: () => void): void {
  const question = {
    title: t("Make #{name} private?", { name }),
    body: t("Only its members will be able to find and read it. This cannot be undone."),
    yes: t("Make private"),
  };
  confirmThen(question, () => reporting(web("admin/channel.make_private", { channel }).then(onDone)));
}

export function BrowsePage() {
  const [query, setQuery] = useState("");
  const { value, placeholder } = useLoaded(fetchPublicChannels, []);
  const all = conversations()
    .filter((one) => !isDirect(one) && (one.isMember || !one.info?.is_private))
    .sort((a, b) => title(a).localeCompare(title(b)));
  const found = ranked(all, query, (one) => `${title(one)} ${one.info?.purpose?.value ?? ""}`, CHANNELS_SHOWN_MAX);
  const list = (
    <ul class="list">
      {found.map((one) => (
        <li key={one.id}>
          <span class="emblem">
            <ConversationIcon of={one} />
          </span>
          <a class="grow" href={conversationPath(one.id)}>
            <strong>
              <bdi>{title(one)}</bdi> {one.info?.is_archived && <span class="tag">{t("Archived")}</span>}
            </strong>
            <small>
              {tn("{count} member", "{count} members", one.info?.num_members ?? 0)}{" "}
              {one.info?.purpose?.value && <bdi>· {plainText(one.info.purpose.value)}</bdi>}
            </small>
          </a>
          {one.isMember ? (
            <span class="joined">{t("Joined")}</span>
          ) : (
            !one.info?.is_archived && (
              <Button
                look="small"
                aria-label={t("Join {name}", { name: title(one) })}
                onClick={() => reporting(client().send("join", { channel: one.id }))}
              >
                {t("Join")}
              </Button>
            )
          )}
        </li>
      ))}
    </ul>
  );
  return (
    <div class="pane">
      <PageHeader>
        <h1 class="grow">{t("Channels")}</h1>
        {may("create_channels") && (
          <Button look="primary" icon={Plus} onClick={() => show(<CreateChannel />)}>
            {t("Create channel")}
          </Button>
        )}
      </PageHeader>
      <div class="page">
        <SearchField label={t("Find channels")} onText={setQuery} />
        {value ? list : placeholder}
        {value && all.length === 0 && (
          <Empty icon={Compass} title={t("You are not in a channel yet")}>
            {!may("create_channels") && <p>{t("Ask the person who invited you to add you to one.")}</p>}
          </Empty>
        )}
        {value && all.length > 0 && found.length === 0 && (
          <Empty icon={Compass} title={t("No channel matches")}>
            <p>{t("Try other words, or create the channel.")}</p>
          </Empty>
        )}
        {found.length === CHANNELS_SHOWN_MAX && <p class="note">{t("Type a name to find more channels.")}</p>}
      </div>
    </div>
  );
}
