// The channels that the administrator can see.

import { Archive, ArchiveRestore, Hash, Lock, Megaphone, MessageSquare, Pencil, Plus, Trash, Users } from "lucide";
import { useState } from "preact/hooks";
import { ChannelFields, channelName } from "../screens/channels";
import { PeopleField } from "../screens/people";
import type { Posting } from "../state/conversations";
import { conversationPath, navigate } from "../state/router";
import { plainText } from "../text/markup";
import { Button, Field } from "../ui/controls";
import { plural } from "../ui/format";
import { reporting, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { admin, read, readList } from "./commands";
import { DeletionDialog } from "./deletion";
import { Members } from "./Members";
import { ask, Badge, Emblem, Named, Section, SelectField, Toggle } from "./parts";
import { type Actions, sortedBy, Table } from "./Table";

export interface Channel {
  id: string;
  name: string;
  private: boolean;
  archived: boolean;
  general?: boolean;
  announcement?: boolean;
  members: number;
  purpose: string;
}

const MODES = { everyone: "Everyone in the channel", members: "Everyone except guests", admins: "Administrators only" };
const FILTERS = { "": "Any status", active: "Active", archived: "Archived" };

/** Reads the channels, sorted by name. */
export async function readChannels(args: object = {}) {
  const listing = await readList<Channel>("channel.list", "channels", { limit: 250, ...args });
  return { ...listing, rows: sortedBy(listing.rows, ({ name }) => name) };
}

function create(reload: () => void): void {
  ask({ title: "Create a channel", body: <ChannelFields />, submit: "Create" }, ({ name, purpose, secret }) =>
    admin("channel.create", { name: channelName(name), purpose: purpose || undefined, private: Boolean(secret) }).then(
      reload,
    ),
  );
}

function rename({ id, name }: Channel, reload: () => void): void {
  const body = <Field label="Name" name="name" defaultValue={name} required autofocus maxLength={80} />;
  ask({ title: `Rename #${name}`, body, submit: "Save" }, (values) =>
    admin("channel.rename", { channel: id, name: channelName(values.name) }).then(reload),
  );
}

function showMembers({ id: channel, name, general }: Channel, reload: () => void): void {
  const load = async () =>
    (await readList<{ id: string }>("channel.members", "members", { channel })).rows.map(({ id }) => id);
  const add = async (users: string[]) => {
    for (const user of users) await admin("channel.join", { channel, user });
    reload();
  };
  const remove = (user: string) => admin("channel.kick", { channel, user }).then(reload);
  show(<Members name={`#${name}`} load={load} add={add} remove={general ? undefined : remove} />);
}

function PostingFields({ posting }: { posting: Posting }) {
  const [mode, setMode] = useState<string>(posting.mode);
  return (
    <>
      <SelectField
        label="Who may post"
        name="mode"
        options={MODES}
        initial={mode}
        onPick={setMode}
        hint="Restrict this to make an announcement channel. Everyone can still read and react."
      />
      {mode !== "everyone" && (
        <>
          <Toggle label="Everyone may reply in threads" name="threads" defaultChecked={posting.threads} />
          <h3>These people and apps may post too</h3>
          <PeopleField initial={posting.users} isOptional />
        </>
      )}
    </>
  );
}

async function restrictPosting({ id: channel, name }: Channel, reload: () => void): Promise<void> {
  const body = <PostingFields posting={await read<Posting>("channel.posting.show", { channel })} />;
  ask({ title: `Posting in #${name}`, body, submit: "Save", done: "Saved" }, ({ mode, threads, users }) =>
    admin("channel.posting", { channel, mode, threads: Boolean(threads), user: users ? users.split(",") : [] }).then(
      reload,
    ),
  );
}

function actionsFor(row: Channel, reload: () => void): Actions {
  const { id: channel, name, archived, general } = row;
  const archive = () =>
    ask(
      { title: `Archive #${name}?`, body: "Its messages stay readable, but nobody can post.", submit: "Archive" },
      () => admin("channel.archive", { channel }).then(reload),
    );
  const unarchive = () => reporting(admin("channel.unarchive", { channel }).then(reload));
  const remove = () =>
    show(
      <DeletionDialog
        title={`Delete #${name}`}
        effect="Its messages, and the files that are shared only there, are deleted for everyone."
        verb="channel.delete"
        args={{ channel }}
        submit="Delete channel"
        onChange={reload}
      />,
    );
  const changes: Actions = [
    { label: "Members", icon: Users, act: () => showMembers(row, reload) },
    { label: "Who may post", icon: Megaphone, act: () => reporting(restrictPosting(row, reload)) },
    !general && { label: "Rename", icon: Pencil, act: () => rename(row, reload) },
    !general && { label: "Archive", icon: Archive, act: archive },
  ];
  return [
    { label: "Open", icon: MessageSquare, act: () => navigate(conversationPath(channel)) },
    ...(archived ? [{ label: "Unarchive", icon: ArchiveRestore, act: unarchive }] : changes),
    !general && { label: "Delete", icon: Trash, isDanger: true, act: remove },
  ];
}

const COLUMNS = {
  Name: (row: Channel) => (
    <Named name={row.name} detail={plainText(row.purpose)} picture={<Emblem of={row.private ? Lock : Hash} />} />
  ),
  Members: (row: Channel) => plural(row.members, "member"),
  Kind: (row: Channel) => (
    <>
      <Badge>{row.private ? "Private" : "Public"}</Badge>
      {row.announcement && <Badge look="warn">Announcements</Badge>}
      {row.archived && <Badge look="bad">Archived</Badge>}
    </>
  ),
};

export function Channels() {
  const { value, placeholder, reload } = useLoaded(readChannels, []);
  const [state, setState] = useState("");
  if (!value) return placeholder;
  return (
    <Section
      title={plural(value.rows.length, "channel")}
      hint="All public channels, and the private ones that you are in."
      actions={
        <Button look="primary" icon={Plus} onClick={() => create(reload)}>
          Create channel
        </Button>
      }
    >
      <Table
        label="Channels"
        rows={value.rows.filter((row) => !state || row.archived === (state === "archived"))}
        filter={state}
        isCut={value.isCut}
        columns={COLUMNS}
        name={(row) => row.name}
        words={(row) => `${row.name} ${row.purpose}`}
        actions={(row) => actionsFor(row, reload)}
        tools={<SelectField label="Filter by status" isBare options={FILTERS} onPick={setState} />}
        empty="No channel matches this filter."
      />
    </Section>
  );
}
