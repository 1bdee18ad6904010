// The files of all the user's conversations, or of one.

import { Files, MessageSquare } from "lucide";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { FileSummary } from "../messages/Files";
import { PageHeader } from "../screens/PageHeader";
import { conversation, conversations, label } from "../state/conversations";
import { api, myId } from "../state/http";
import { fromSlack, type SlackMessage, toUs } from "../state/message";
import { navigate, permalink, type Route } from "../state/router";
import { displayName } from "../state/users";
import { SearchField } from "../ui/controls";
import { shortTime } from "../ui/format";
import { Icon } from "../ui/Icon";
import { t } from "../ui/i18n";
import { Empty } from "../ui/states";
import { type Listing, Paged } from "./Paged";
import { SelectField } from "./SelectField";

const PAGE_FILES = 30;
const TYPES: [string, string][] = [
  ["all", t("All types")],
  ["images", t("Images")],
  ["pdfs", t("PDFs")],
  ["snippets", t("Snippets")],
  ["zips", t("ZIP archives")],
];

type ListedFile = NonNullable<SlackMessage["files"]>[number] & {
  user: string;
  created: number;
  /** By visibility and conversation. */
  shares?: Record<string, Record<string, { ts: string; thread_ts?: string }[]>>;
};

interface Filters {
  channel: string;
  user: string;
  types: string;
}

async function listFiles(filters: Filters, cursor: string): Promise<Listing<ListedFile>> {
  type Reply = { files: ListedFile[]; response_metadata?: { next_cursor?: string } };
  const reply = await api<Reply>("files.list", { ...filters, cursor, limit: PAGE_FILES });
  return { entries: reply.files, next: reply.response_metadata?.next_cursor };
}

async function searchFiles(words: string, { channel, user }: Filters, cursor: string): Promise<Listing<ListedFile>> {
  type Reply = { files: { matches: ListedFile[]; total: number } };
  const query = [channel && `in:<#${channel}>`, user && `from:<@${user}>`, words].join(" ").trim();
  const page = Number(cursor) || 1;
  const { files } = await api<Reply>("search.files", { query, page, count: PAGE_FILES, sort: "timestamp" });
  return { entries: files.matches, next: page * PAGE_FILES < files.total ? String(page + 1) : undefined };
}

function FileRow({ listed, within }: { listed: ListedFile; within: string }): JSX.Element | null {
  const file = fromSlack({ ts: "0", files: [listed] }).files?.[0];
  if (!file) return null;
  const shares = Object.values(listed.shares ?? {}).flatMap((byChannel) => Object.entries(byChannel));
  const [channel = "", [share] = []] = shares.find(([id]) => id === within) ?? shares[0] ?? [];
  const place = conversation(channel);
  const details = [displayName(listed.user), place?.info ? label(place) : "", shortTime(listed.created * 1e6)];
  return (
    <li>
      <FileSummary file={file} details={details} />
      {share && (
        <a
          class="icon-button"
          href={permalink(channel, toUs(share.ts), toUs(share.thread_ts ?? "0"))}
          title={t("Show in conversation")}
          aria-label={t("Show in conversation")}
        >
          <Icon of={MessageSquare} />
        </a>
      )}
    </li>
  );
}

const filesPath = (channel: string, query: string): string =>
  `/client/files${channel && `/${channel}`}${query && `?q=${encodeURIComponent(query)}`}`;

function ConversationFilter({ channel, query }: { channel: string; query: string }): JSX.Element {
  const options = conversations()
    .filter((one) => one.isMember || one.id === channel)
    .map((one): [string, string] => [one.id, label(one)])
    .sort((a, b) => a[1].localeCompare(b[1]));
  return (
    <SelectField
      label={t("Conversation")}
      options={[["", t("All")], ...options]}
      value={channel}
      onSelect={(id) => navigate(filesPath(id, query), true)}
    />
  );
}

export function FilesPage({ section: channel = "", query = "" }: Route): JSX.Element {
  const [types, setTypes] = useState("all");
  const [user, setUser] = useState("");
  const filters = { channel, user, types };
  const search = (words: string): void => navigate(filesPath(channel, words.trim()), true);
  const submit = (event: Event): void => {
    event.preventDefault();
    search(String(new FormData(event.currentTarget as HTMLFormElement).get("words")));
  };
  return (
    <div class="pane">
      <PageHeader>
        <h1>{t("Files")}</h1>
      </PageHeader>
      <div class="page">
        <form onSubmit={submit}>
          <SearchField
            label={t("Search names and contents")}
            name="words"
            defaultValue={query}
            enterkeyhint="search"
            onText={(text) => text || search("")}
          />
        </form>
        <div class="file-filters">
          <ConversationFilter channel={channel} query={query} />
          <SelectField
            label={t("Shared by")}
            options={[
              ["", t("Anyone")],
              [myId(), t("You")],
            ]}
            value={user}
            onSelect={setUser}
          />
          {!query && <SelectField label={t("Type")} options={TYPES} value={types} onSelect={setTypes} />}
        </div>
        <Paged
          key={[channel, user, types, query].join()}
          load={(cursor) => (query ? searchFiles(query, filters, cursor) : listFiles(filters, cursor))}
          row={(file) => <FileRow key={file.id} listed={file} within={channel} />}
          empty={
            <Empty icon={Files} title={t("No files found")}>
              <p>{t("Change the filters, or share a file in a conversation.")}</p>
            </Empty>
          }
        />
      </div>
    </div>
  );
}
