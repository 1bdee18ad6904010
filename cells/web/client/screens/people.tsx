// The directory, profile cards, and dialogs for choosing people.

import { Mail, MessageSquare, Phone, UserPlus, Users, X } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { Paged } from "../navigation/Paged";
import { LocalTime, PauseText, StatusText } from "../navigation/UserStatus";
import { client, notice } from "../state/connection";
import { conversations, ensureConversation, refreshConversation } from "../state/conversations";
import { myId, RequestError } from "../state/http";
import { watchIntent } from "../state/intent";
import { may } from "../state/rights";
import { conversationPath, navigate } from "../state/router";
import {
  activeUsers,
  displayName,
  listPeople,
  RESULTS_MAX,
  refreshUser,
  type SlackUser,
  searchWords,
  user,
} from "../state/users";
import { ranked, useChoices } from "../ui/choices";
import { Button, Form, SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { closeOverlay, Dialog, Layer, reporting, show } from "../ui/overlay";
import { Empty } from "../ui/states";
import { Invitations } from "./Invitations";
import { PageHeader } from "./PageHeader";

/** The people in one list. Searching finds the others. */
export const PEOPLE_SHOWN_MAX = 200;
const CHOICES_MAX = 6;
/** The server reports this for a user without a time zone. */
const UNSET_ZONE = "Etc/UTC";

/** Throws if a new conversation cannot be opened, because the page is offline. */
export function requireConnection(): void {
  if (notice.peek()) throw new RequestError("usage", t("You are offline. A new conversation needs a connection."));
}

/** Returns the id of the direct conversation with these people, which is created if necessary. */
export async function directChannel(users: string[]): Promise<string> {
  const known = conversations().find(({ info, others }) => info?.is_im && users.join() === others.join());
  if (known) return known.id;
  requireConnection();
  const { channel } = await client().send("open", { users });

  // Without its membership and details, the conversation would open without a box for the next keys.
  ensureConversation(channel).isMember = true;
  await refreshConversation(channel).catch(() => {});
  return channel;
}

export async function openDirect(users: string[]): Promise<void> {
  const isWanted = watchIntent();
  const channel = await directChannel(users);
  if (!isWanted()) return;
  closeOverlay();
  navigate(conversationPath(channel));
}

function ProfileCard({ id, anchor }: { id: string; anchor: Element }) {
  const found = user(id);
  const { title, pronouns, email, phone } = found?.profile ?? {};
  // This fetches the time zone and the contact details. The card works without them.
  useEffect(() => void refreshUser(id).catch(() => {}), [id]);
  return (
    <Layer label={displayName(id)} anchor={anchor} look="profile-card">
      <Avatar id={id} size={72} withPresence />
      <h2 dir="auto">{displayName(id)}</h2>
      <p class="muted">
        <bdi>@{found?.name}</bdi> {pronouns && <bdi>· {pronouns}</bdi>} {found?.deleted && `· ${t("deactivated")}`}
      </p>
      {title && <p dir="auto">{title}</p>}
      <StatusText id={id} withExpiry />
      <PauseText id={id} />
      {found?.tz && found.tz !== UNSET_ZONE && <LocalTime zone={found.tz} />}
      {email && (
        <a class="contact" href={`mailto:${encodeURIComponent(email).replace("%40", "@")}`}>
          <Icon of={Mail} size={15} /> <bdi>{email}</bdi>
        </a>
      )}
      {phone && (
        <a class="contact" href={`tel:${phone.replace(/\(0\)|[^\d+]/g, "")}`}>
          <Icon of={Phone} size={15} /> <bdi>{phone}</bdi>
        </a>
      )}
      <Button icon={MessageSquare} onClick={() => reporting(openDirect([id]))}>
        {t("Message")}
      </Button>
    </Layer>
  );
}

export function showProfile(event: Event, id: string): void {
  if (user(id)) show(<ProfileCard id={id} anchor={event.currentTarget as Element} />);
}

const roleTag = (of?: SlackUser) =>
  of?.is_owner ? t("Owner") : of?.is_admin ? t("Admin") : of?.is_restricted && t("Guest");

interface PersonRowProps {
  id: string;
  /** Whether the name opens the profile card, which would replace an open dialog. */
  withProfile?: boolean;
  children?: ComponentChildren;
}

export function PersonRow({ id, withProfile, children }: PersonRowProps): JSX.Element {
  const name = <bdi>{displayName(id)}</bdi>;
  const found = user(id);
  const tag = found?.is_bot ? t("App") : id === myId() ? t("You") : roleTag(found);
  return (
    <li>
      <Avatar id={id} withPresence />
      <span class="grow">
        <strong>
          {withProfile ? (
            <button type="button" class="person-name" onClick={(event) => showProfile(event, id)}>
              {name}
            </button>
          ) : (
            name
          )}{" "}
          {tag && <span class="tag">{tag}</span>}
          <StatusText id={id} />
        </strong>
        <small>
          <bdi>{[`@${found?.name ?? ""}`, found?.profile?.title].filter(Boolean).join(" · ")}</bdi>
        </small>
      </span>
      {children}
    </li>
  );
}

interface PickerProps {
  title: string;
  hint?: string;
  submit: string;
  excluded?: string[];
  onSubmit(users: string[]): Promise<unknown>;
}

interface PeopleFieldProps {
  initial?: string[];
  excluded?: string[];
  /** Suggests nobody until the user types. */
  isOptional?: boolean;
}

/** Chooses people within a form, whose value `users` then has their ids, separated by commas. */
export function PeopleField({ initial = [], excluded = [], isOptional }: PeopleFieldProps) {
  const [query, setQuery] = useState("");
  const [chosen, setChosen] = useState(initial);
  const isWanting = chosen.length === 0 && !isOptional;
  const candidates = activeUsers(query).filter(({ id }) => !chosen.includes(id) && !excluded.includes(id));
  const choices = ranked(candidates, query, searchWords, query || isWanting ? CHOICES_MAX : 0).map(({ id, name }) => ({
    key: id,
    content: (
      <>
        <Avatar id={id} size={22} />
        <bdi>{displayName(id)}</bdi>
        <bdi class="detail">@{name}</bdi>
      </>
    ),
    pick() {
      setChosen([...chosen, id]);
      setQuery("");
    },
  }));
  const { list, aria, onKey } = useChoices(t("People"), choices, query);
  return (
    <>
      {chosen.length > 0 && (
        <div class="chips">
          {chosen.map((id) => (
            <button
              key={id}
              type="button"
              aria-label={t("Remove {name}", { name: displayName(id) })}
              onClick={() => setChosen(chosen.filter((other) => other !== id))}
            >
              <Avatar id={id} size={20} /> <bdi>{displayName(id)}</bdi> <Icon of={X} size={14} />
            </button>
          ))}
        </div>
      )}
      <SearchField
        label={t("Find people")}
        autofocus={!isOptional}
        value={query}
        onText={setQuery}
        onKeyDown={onKey}
        {...aria}
      />
      {list || (isWanting && <p class="note">{t("There is nobody to add. Invite people to the workspace first.")}</p>)}
      <input type="hidden" name="users" value={chosen.join()} />
    </>
  );
}

export function PeoplePicker({ title, hint, submit, excluded, onSubmit }: PickerProps) {
  return (
    <Dialog label={title}>
      <Form submit={submit} onSubmit={async ({ users }) => users && onSubmit(users.split(","))}>
        {hint && <p class="muted">{hint}</p>}
        <PeopleField excluded={excluded} />
      </Form>
    </Dialog>
  );
}

export function NewMessage() {
  return <PeoplePicker title={t("New direct message")} submit={t("Start conversation")} onSubmit={openDirect} />;
}

function DirectoryRow({ id }: { id: string }): JSX.Element | null {
  if (user(id)?.deleted) return null;
  return (
    <PersonRow id={id} withProfile>
      <Button
        look="small"
        aria-label={t("Message {name}", { name: displayName(id) })}
        onClick={() => reporting(openDirect([id]))}
      >
        {t("Message")}
      </Button>
    </PersonRow>
  );
}

function Matches({ query }: { query: string }): JSX.Element {
  const found = ranked(activeUsers(query, RESULTS_MAX), query, searchWords, RESULTS_MAX);
  return (
    <>
      {found.length === 0 && (
        <Empty icon={Users} title={t("Nobody has that name")}>
          <p>{t("Check the spelling, or invite them.")}</p>
        </Empty>
      )}
      <ul class="list">
        {found.map(({ id }) => (
          <DirectoryRow key={id} id={id} />
        ))}
      </ul>
      {found.length === RESULTS_MAX && <p class="note">{t("Type more of the name to find other people.")}</p>}
    </>
  );
}

export function PeoplePage(): JSX.Element {
  const [query, setQuery] = useState("");
  return (
    <div class="pane">
      <PageHeader>
        <h1 class="grow">{t("People")}</h1>
        {may("invite") && (
          <Button look="primary" icon={UserPlus} onClick={() => show(<Invitations />)}>
            {t("Invite people")}
          </Button>
        )}
      </PageHeader>
      <div class="page">
        <SearchField label={t("Find people")} onText={setQuery} />
        {query.trim() ? (
          <Matches query={query} />
        ) : (
          <Paged load={(after) => listPeople({ after })} row={(id) => <DirectoryRow key={id} id={id} />} empty={null} />
        )}
      </div>
    </div>
  );
}
