// A conversation's description, members and pinned messages.

import { Pin, UserPlus } from "lucide";
import { useState } from "preact/hooks";
import { type Conversation, conversationChanges, isDirect, label } from "../state/conversations";
import { api, apiList, myId } from "../state/http";
import { watchIntent } from "../state/intent";
import { loadPins, pins } from "../state/pins";
import { isAdmin, may, mayPost } from "../state/rights";
import { displayName } from "../state/users";
import { unescaped } from "../text/markup";
import { ranked } from "../ui/choices";
import { Button, Field, Form, SearchField, Tabs } from "../ui/controls";
import { t } from "../ui/i18n";
import { closer, confirmThen, Dialog, reporting, show } from "../ui/overlay";
import { Empty, useLoaded } from "../ui/states";
import { channelName, confirmPrivate, leaveChannel } from "./channels";
import { ConversationNotifications } from "./NotificationSettings";
import { openDirect, PEOPLE_SHOWN_MAX, PeoplePicker, PersonRow } from "./people";
import { MessageCard } from "./Search";

const TABS = { About: t("About"), Members: t("Members"), Pinned: t("Pinned"), Notifications: t("Notifications") };
type Tab = keyof typeof TABS;

const membersOf = (channel: string) => apiList<string>("conversations.members", "members", { channel });

export async function addPeople(of: Conversation): Promise<void> {
  const invite = (users: string[]) =>
    api("conversations.invite", { channel: of.id, users: users.join() }).then(closer());
  const isWanted = watchIntent();
  const members = await membersOf(of.id);
  if (!isWanted()) return;
  show(
    <PeoplePicker
      title={t("Add people to {name}", { name: label(of) })}
      submit={t("Add")}
      excluded={members}
      onSubmit={invite}
    />,
  );
}

function addToGroup({ others }: Conversation): void {
  show(
    <PeoplePicker
      title={t("Add people")}
      hint={t("This starts a new conversation. The earlier messages stay in this one.")}
      submit={t("Start conversation")}
      excluded={[myId(), ...others]}
      onSubmit={(users) => openDirect([...others, ...users])}
    />,
  );
}

const lockedUnless = (isAllowed: boolean) =>
  isAllowed ? {} : { readOnly: true, hint: t("Ask an administrator to change this.") };

function About({ of }: { of: Conversation }) {
  const { id: channel, info } = of;
  const before = { topic: unescaped(info?.topic?.value ?? ""), purpose: unescaped(info?.purpose?.value ?? "") };
  const save = async ({ name, topic, purpose }: Record<string, string>) => {
    const close = closer();
    if (channelName(name) !== info?.name) await api("conversations.rename", { channel, name: channelName(name) });
    if (topic !== before.topic) await api("conversations.setTopic", { channel, topic });
    if (purpose !== before.purpose) await api("conversations.setPurpose", { channel, purpose });
    close();
  };
  const leave = () => {
    const body = info?.is_private
      ? t("You will need an invitation to come back.")
      : t("You can join again at any time.");
    confirmThen({ title: t("Leave {name}?", { name: label(of) }), body, yes: t("Leave") }, () =>
      reporting(leaveChannel(channel)),
    );
  };
  const archive = () =>
    confirmThen(
      {
        title: t("Archive {name}?", { name: label(of) }),
        body: t("Its messages stay readable, but nobody can post."),
        yes: t("Archive"),
      },
      () => reporting(api("conversations.archive", { channel })),
    );
  return (
    <>
      <Form submit={t("Save")} onSubmit={save}>
        <Field
          label={t("Name")}
          name="name"
          defaultValue={info?.name}
          required
          maxLength={80}
          {...lockedUnless(may("rename_channels"))}
        />
        <Field
          label={t("Topic")}
          name="topic"
          defaultValue={before.topic}
          maxLength={250}
          {...lockedUnless(mayPost(of))}
        />
        <Field
          label={t("Description")}
          name="purpose"
          defaultValue={before.purpose}
          maxLength={250}
          {...lockedUnless(mayPost(of))}
        />
      </Form>
      {!info?.is_general && (
        <div class="dialog-footer">
          <Button look="small" onClick={leave}>
            {t("Leave channel")}
          </Button>
          {isAdmin.value && !info?.is_private && (
            <Button look="small" onClick={() => confirmPrivate(channel, info?.name ?? "")}>
              {t("Make private")}
            </Button>
          )}
          {may("archive_channels") && (
            <Button look="small" onClick={archive}>
              {t("Archive channel")}
            </Button>
          )}
        </div>
      )}
    </>
  );
}

function Members({ of }: { of: Conversation }) {
  const [query, setQuery] = useState("");
  const { value, placeholder, reload } = useLoaded(() => membersOf(of.id), [of.id]);
  const canChange = of.isMember && !isDirect(of) && !of.info?.is_archived;
  const remove = (user: string) => reporting(api("conversations.kick", { channel: of.id, user }).then(reload));
  if (!value) return placeholder;
  const found = query ? ranked(value, query, displayName, PEOPLE_SHOWN_MAX) : value.slice(0, PEOPLE_SHOWN_MAX);
  return (
    <>
      <div class="toolbar">
        <SearchField label={t("Find members")} onText={setQuery} />
        {(canChange || isDirect(of)) && (
          <Button icon={UserPlus} onClick={() => (isDirect(of) ? addToGroup(of) : reporting(addPeople(of)))}>
            {t("Add people")}
          </Button>
        )}
      </div>
      <ul class="list">
        {found.map((id) => (
          <PersonRow key={id} id={id}>
            {canChange && may("remove_members") && id !== myId() && !of.info?.is_general && (
              <Button
                look="small"
                aria-label={t("Remove {name}", { name: displayName(id) })}
                onClick={() => remove(id)}
              >
                {t("Remove")}
              </Button>
            )}
          </PersonRow>
        ))}
      </ul>
    </>
  );
}

function Pinned({ channel }: { channel: string }) {
  const { placeholder } = useLoaded(() => loadPins(channel), [channel]);
  const list = pins.value[channel];
  if (!list) return placeholder;
  if (list.length === 0) {
    return (
      <Empty icon={Pin} title={t("Nothing is pinned")}>
        <p>{t("Pin a message from its menu to keep it here for everyone.")}</p>
      </Empty>
    );
  }
  return (
    <>
      {list.map((message) => (
        <MessageCard key={message.us} channel={channel} message={message} />
      ))}
    </>
  );
}

export function Details({ of, first }: { of: Conversation; first: Tab }) {
  conversationChanges.track();
  const isEditable = of.isMember && !isDirect(of) && !of.info?.is_archived;
  const names: Tab[] = isEditable ? ["About", "Members", "Pinned"] : ["Members", "Pinned"];
  if (of.isMember) names.push("Notifications");
  const [tab, setTab] = useState(names.includes(first) ? first : "Members");
  return (
    <Dialog label={label(of)} look="tall">
      <Tabs names={names} labels={TABS} current={tab} onSelect={setTab} />
      {tab === "About" && <About of={of} />}
      {tab === "Members" && <Members of={of} />}
      {tab === "Pinned" && <Pinned channel={of.id} />}
      {tab === "Notifications" && <ConversationNotifications of={of} />}
    </Dialog>
  );
}
