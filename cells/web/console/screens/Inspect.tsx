// One workspace, channel or user: what is stored about it, and where it runs. Messages' contents are never shown.

import { Button, SearchField } from "../../client/ui/controls";
import { useLoaded } from "../../client/ui/states";
import { run, workspaces } from "../state/api";
import { utc } from "../state/format";
import { go, link, path } from "../state/router";
import { Lookup } from "./Lookup";
import { usePages } from "./paging";
import { Facts, NodeName, Panel, Pill, Table } from "./parts";

interface Named {
  id: string;
  name: string;
}

interface Scope {
  workspace: string;
}

interface Placement {
  slot: number;
  block: number;
  owner: string | null;
  epoch: number;
  cell: string | null;
  why: string[];
  moves: { at_us: number; from: string; to: string; because: string }[];
}

type WorkspaceFacts = Named & { domain: string; created_us: number; retention: string; write_behind: boolean };
type UserRow = Named & { role: string; deactivated: boolean };
type ChannelRow = Named & { private: boolean; archived: boolean; members: number };

interface ChannelFacts extends Named {
  kind: string;
  archived: boolean;
  created_us: number;
  events: number;
  last_us: number;
  member_count: number;
  members: Named[];
  more_members: boolean;
  messages: { ts: string; seq: number; user: string }[];
}

interface UserFacts extends UserRow {
  real_name: string;
  email: string;
  events: number;
  last_us: number;
  conversations: (Named & { kind: string })[];
  more_conversations: boolean;
}

const anchor = (workspace: string, kind: "channel" | "user", { id, name }: Named) => (
  <a href={link("inspect", workspace, kind, id)}>{name || id}</a>
);

function Workspaces() {
  const { pages, more } = usePages(workspaces, "More workspaces");
  const row = ({ id, name }: Named) => [
    <a key={id} href={link("inspect", id)}>
      {name}
    </a>,
    <code key="id">{id}</code>,
  ];
  return pages.length ? (
    <Panel title="Workspaces">
      <Table head={["Name", "Id"]} rows={pages.flatMap((page) => page.workspaces).map(row)} />
      {more}
    </Panel>
  ) : null;
}

function Workspace({ workspace }: Scope) {
  const { value, placeholder } = useLoaded(() => run<WorkspaceFacts>("workspace.show", { workspace }), []);
  const page =
    <Page,>(verb: string) =>
    (after?: string) =>
      run<Page & { next?: string }>(verb, { workspace, after });
  const channels = usePages(page<{ channels: ChannelRow[] }>("channel.list"), "More channels");
  const users = usePages(page<{ users: UserRow[] }>("user.list"), "More users");
  if (!value) return placeholder;
  return (
    <>
      <Panel title={value.name} aside="Workspace">
        <Facts
          of={{
            Id: <code>{value.id}</code>,
            Domain: value.domain,
            "Created (UTC)": utc(value.created_us),
            Retention: value.retention,
            "Write-behind": value.write_behind ? "on" : "off",
          }}
        />
      </Panel>
      <div class="columns">
        <Panel title="Channels">
          {channels.placeholder || (
            <Table
              head={["Name", "Kind", "Members"]}
              rows={channels.pages
                .flatMap((page) => page.channels)
                .map((row) => [
                  anchor(workspace, "channel", row),
                  `${row.private ? "private" : "public"}${row.archived ? ", archived" : ""}`,
                  row.members,
                ])}
            />
          )}
          {channels.more}
        </Panel>
        <Panel title="Users">
          {users.placeholder || (
            <Table
              head={["Name", "Role"]}
              rows={users.pages
                .flatMap((page) => page.users)
                .map((row) => [anchor(workspace, "user", row), `${row.role}${row.deactivated ? ", deactivated" : ""}`])}
            />
          )}
          {users.more}
        </Panel>
      </div>
    </>
  );
}

/** Shows where a log's actor runs, and why. */
function Owner({ workspace, log }: Scope & { log: string }) {
  const load = () => run<{ placement: Placement }>("cluster.placement", { workspace, channel: log });
  const { value, placeholder } = useLoaded(load, []);
  if (!value) return placeholder;
  const { owner, cell, slot, block, epoch, why, moves } = value.placement;
  const past = moves.map(({ at_us, from, to, because }) => `${utc(at_us)} UTC: from ${from} to ${to}: ${because}`);
  return (
    <Panel title="Placement">
      <Facts
        of={{ Owner: owner ? <NodeName node={owner} /> : "none", Cell: cell, Slot: slot, Block: block, Epoch: epoch }}
      />
      <ul class="reasons">
        {[...why, ...past].map((reason) => (
          <li key={reason}>{reason}</li>
        ))}
      </ul>
    </Panel>
  );
}

function Channel({ workspace, name }: Scope & { name: string }) {
  const load = () => run<ChannelFacts>("channel.show", { workspace, channel: name });
  const { value, placeholder } = useLoaded(load, []);
  if (!value) return placeholder;
  const sender = (id: string) => value.members.find((member) => member.id === id) ?? { id, name: "" };
  return (
    <>
      <Panel title={value.name ? `#${value.name}` : value.id} aside="Channel">
        <Facts
          of={{
            Id: <code>{value.id}</code>,
            Kind: `${value.kind}${value.archived ? ", archived" : ""}`,
            Members: value.member_count,
            Events: value.events,
            "Last event (UTC)": utc(value.last_us),
            "Created (UTC)": utc(value.created_us),
          }}
        />
      </Panel>
      <Owner workspace={workspace} log={value.id} />
      <div class="columns wide-first">
        <Panel title="Newest messages">
          <Table
            head={["Time (UTC)", "Seq", "Sender", "Trace"]}
            rows={value.messages.map(({ ts, seq, user }) => [
              utc(Number(ts) * 1e6),
              seq,
              user && anchor(workspace, "user", sender(user)),
              <a key="trace" href={link("trace", workspace, `${value.id}/${ts}`)}>
                {ts}
              </a>,
            ])}
          />
        </Panel>
        <Panel title="Members" aside={value.more_members && `The first ${value.members.length}`}>
          <Table head={["Name"]} rows={value.members.map((member) => [anchor(workspace, "user", member)])} />
        </Panel>
      </div>
    </>
  );
}

function User({ workspace, name }: Scope & { name: string }) {
  const { value, placeholder } = useLoaded(() => run<UserFacts>("user.show", { workspace, user: name }), []);
  if (!value) return placeholder;
  return (
    <>
      <Panel title={`@${value.name}`} aside="User">
        <Facts
          of={{
            Id: <code>{value.id}</code>,
            Name: value.real_name || "–",
            Email: value.email || "–",
            Role: value.role,
            State: value.deactivated ? <Pill tone="warning">deactivated</Pill> : <Pill tone="good">enabled</Pill>,
            "Last event (UTC)": utc(value.last_us),
          }}
        />
      </Panel>
      <Owner workspace={workspace} log={`user:${value.id}`} />
      <Panel title="Conversations" aside={value.more_conversations && `The first ${value.conversations.length}`}>
        <Table
          head={["Name", "Kind"]}
          rows={value.conversations.map((row) => [anchor(workspace, "channel", row), row.kind])}
        />
      </Panel>
    </>
  );
}

/** Opens what the text names: a user by `@name` or id, a channel otherwise, or the workspace if it is empty. */
function open(workspace: string, text: string): void {
  const kind = /^(@|[UW][A-Z0-9]+$)/.test(text) ? "user" : "channel";
  go("inspect", workspace, ...(text ? [kind, text.replace(/^[@#]/, "")] : []));
}

export function Inspect() {
  const [, workspace, kind, name] = path.value;
  const Details = kind === "user" ? User : Channel;
  const key = path.value.join("/");
  return (
    <>
      <Lookup workspace={workspace} onSubmit={(field) => open(field("workspace"), field("name"))}>
        <SearchField key={key} name="name" label="#channel, @user or id; empty for the workspace" />
        <Button type="submit" look="primary">
          Inspect
        </Button>
      </Lookup>
      {!workspace && <Workspaces />}
      {workspace && !name && <Workspace key={key} workspace={workspace} />}
      {workspace && name && <Details key={key} workspace={workspace} name={name} />}
    </>
  );
}
