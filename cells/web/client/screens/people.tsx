// The directory, profile cards, and dialogs for choosing people.

import { MessageSquare, UserPlus, Users, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Avatar } from "../messages/Avatar";
import { client } from "../state/connection";
import { conversations } from "../state/conversations";
import { myId } from "../state/http";
import { may } from "../state/rights";
import { conversationPath, navigate } from "../state/router";
import {
  activeUsers,
  displayName,
  knowsAllUsers,
  RESULTS_MAX,
  type SlackUser,
  searchWords,
  user,
} from "../state/users";
import { ranked, useChoices } from "../ui/choices";
import { Button, Form, SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { closeOverlay, Dialog, Layer, reporting, show } from "../ui/overlay";
import { Empty } from "../ui/states";
import { Invitations } from "./Invitations";
import { PageHeader } from "./PageHeader";

/** The people in one list. Searching finds the others. */
export const PEOPLE_SHOWN_MAX = 200;
const CHOICES_MAX = 6;

export async function openDirect(users: string[]): Promise<void> {
  const known = conversations().find(({ info, others }) => info?.is_im && users.join() === others.join());
  const channel = known?.id ?? (await client().send("open", { users })).channel;
  closeOverlay();
  navigate(conversationPath(channel));
}

function ProfileCard({ id, anchor }: { id: string; anchor: Element }) {
  const found = user(id);
  const { title, pronouns, status_text: status } = found?.profile ?? {};
  return (
    <Layer label={displayName(id)} anchor={anchor} look="profile-card">
      <Avatar id={id} size={72} withPresence />
      <h2 dir="auto">{displayName(id)}</h2>
      <p class="muted">
        <bdi>@{found?.name}</bdi> {pronouns && <bdi>· {pronouns}</bdi>} {found?.deleted && "· deactivated"}
      </p>
      {title && <p dir="auto">{title}</p>}
      {status && (
        <p dir="auto" class="status">
          {status}
        </p>
      )}
      <Button icon={MessageSquare} onClick={() => reporting(openDirect([id]))}>
        Message
      </Button>
    </Layer>
  );
}

export function showProfile(event: Event, id: string): void {
  if (user(id)) show(<ProfileCard id={id} anchor={event.currentTarget as Element} />);
}

const roleTag = (of?: SlackUser) => (of?.is_owner ? "Owner" : of?.is_admin ? "Admin" : of?.is_restricted && "Guest");

export function PersonRow({ id, children }: { id: string; children?: ComponentChildren }) {
  const found = user(id);
  const tag = found?.is_bot ? "App" : id === myId() ? "You" : roleTag(found);
  return (
    <li>
      <Avatar id={id} withPresence />
      <span class="grow">
        <strong>
          <bdi>{displayName(id)}</bdi> {tag && <span class="tag">{tag}</span>}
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
  const { list, aria, onKey } = useChoices("People", choices, query);
  return (
    <>
      {chosen.length > 0 && (
        <div class="chips">
          {chosen.map((id) => (
            <button
              key={id}
              type="button"
              aria-label={`Remove ${displayName(id)}`}
              onClick={() => setChosen(chosen.filter((other) => other !== id))}
            >
              <Avatar id={id} size={20} /> <bdi>{displayName(id)}</bdi> <Icon of={X} size={14} />
            </button>
          ))}
        </div>
      )}
      <SearchField
        label="Find people"
        autofocus={!isOptional}
        value={query}
        onText={setQuery}
        onKeyDown={onKey}
        {...aria}
      />
      {list || (isWanting && <p class="note">There is nobody to add. Invite people to the workspace first.</p>)}
      <input type="hidden" name="users" value={chosen.join()} />
    </>
  );
}

export function PeoplePicker({ title, submit, excluded, onSubmit }: PickerProps) {
  return (
    <Dialog label={title}>
      <Form submit={submit} onSubmit={async ({ users }) => users && onSubmit(users.split(","))}>
        <PeopleField excluded={excluded} />
      </Form>
    </Dialog>
  );
}

export function NewMessage() {
  return <PeoplePicker title="New direct message" submit="Start conversation" onSubmit={openDirect} />;
}

export function PeoplePage() {
  const [query, setQuery] = useState("");
  const found = ranked(activeUsers(query, RESULTS_MAX), query, searchWords, PEOPLE_SHOWN_MAX);
  return (
    <div class="pane">
      <PageHeader>
        <h1 class="grow">People</h1>
        {may("invite") && (
          <Button look="primary" icon={UserPlus} onClick={() => show(<Invitations />)}>
            Invite people
          </Button>
        )}
      </PageHeader>
      <div class="page">
        <SearchField label="Find people" onText={setQuery} />
        {found.length === 0 && (
          <Empty icon={Users} title="Nobody has that name">
            <p>Check the spelling, or invite them.</p>
          </Empty>
        )}
        <ul class="list">
          {found.map(({ id }) => (
            <PersonRow key={id} id={id}>
              <Button
                look="small"
                aria-label={`Message ${displayName(id)}`}
                onClick={() => reporting(openDirect([id]))}
              >
                Message
              </Button>
            </PersonRow>
          ))}
        </ul>
        {found.length >= (knowsAllUsers() ? PEOPLE_SHOWN_MAX : RESULTS_MAX) && (
          <p class="note">Type a name to find more people.</p>
        )}
      </div>
    </div>
  );
}
