// The workspace's audit log.

import { Info } from "lucide";
import { useState } from "preact/hooks";
import { Button, SearchField } from "../ui/controls";
import { dateAndTime } from "../ui/format";
import { t, tn, tx } from "../ui/i18n";
import { Dialog, reporting, show } from "../ui/overlay";
import { useLoaded } from "../ui/states";
import { readChannels } from "./Channels";
import { read, readList } from "./commands";
import { Badge, Facts, Section } from "./parts";
import { actionOf, actorOf, type Entry, type Names } from "./sentences";
import { Table } from "./Table";

const PAGE_ENTRIES = 100;

interface Page {
  entries: Entry[];
  next?: string;
}

const readPage = (before?: string) => read<Page>("workspace.audit", { limit: PAGE_ENTRIES, before });

async function readNames(): Promise<Names> {
  const lists = await Promise.all([
    readChannels(),
    readList<{ id: string; name: string }>("usergroup.list", "usergroups"),
  ]);
  return new Map(lists.flatMap(({ rows }) => rows.map(({ id, name }) => [id, name] as const)));
}

function showDetails({ at_us, who, via, verb, args, id, outcome, error }: Entry): void {
  const facts = {
    [t("Time")]: new Date(at_us / 1000).toISOString(),
    [t("By")]: `${who} (${via})`,
    [t("Command")]: verb,
    [t("Arguments")]: JSON.stringify(args),
    ...(id && { [t("Object")]: id }),
    [t("Outcome")]: error ?? outcome,
  };
  show(
    <Dialog label={t("Audit entry")}>
      <Facts of={facts} />
    </Dialog>,
  );
}

interface Row {
  id: string;
  entry: Entry;
  actor: string;
  action: string;
}

const sentence = ({ actor, action }: Row) => `${actor} ${action}`;
const COLUMNS = {
  [t("Event")]: ({ entry: { outcome }, actor, action }: Row) => (
    <>
      <strong>
        <bdi>{actor}</bdi>
      </strong>{" "}
      {action} {outcome === "refused" && <Badge look="bad">{t("Refused")}</Badge>}
      {outcome === "unknown" && <Badge look="warn">{t("Outcome unknown")}</Badge>}
    </>
  ),
  [t("Time")]: ({ entry }: Row) => dateAndTime(entry.at_us),
};

function Entries({ first, names }: { first: Page; names: Names }) {
  const [{ entries, next }, setLoaded] = useState(first);
  const [query, setQuery] = useState("");
  const loadOlder = async () => {
    const older = await readPage(next);
    setLoaded({ entries: [...entries, ...older.entries], next: older.next });
  };
  // The table's own search would order the entries by relevance.
  const rows = entries
    .map((entry, index) => ({ id: String(index), entry, actor: actorOf(entry), action: actionOf(entry, names) }))
    .filter((row) => `${sentence(row)} ${row.entry.verb}`.toLowerCase().includes(query.trim().toLowerCase()));
  const tools = (
    <>
      <SearchField
        label={
          next
            ? tn("Search the latest {count} entry", "Search the latest {count} entries", entries.length)
            : t("Search the log")
        }
        onText={setQuery}
      />
      {next && <Button onClick={() => reporting(loadOlder())}>{t("Load older entries")}</Button>}
    </>
  );
  return (
    <div class="admin-audit">
      <Table
        label={t("Audit log")}
        rows={rows}
        filter={query}
        columns={COLUMNS}
        name={sentence}
        tools={tools}
        actions={({ entry }) => [{ label: t("Details"), icon: Info, act: () => showDetails(entry) }]}
        empty={query ? t("Nothing matches your search.") : t("The log is empty.")}
      />
    </div>
  );
}

export function Audit() {
  const { value, placeholder } = useLoaded(() => Promise.all([readPage(), readNames()]), []);
  const hint = (
    <>
      {tx("People and channels appear under their current names. {link} says how long entries are kept.", {
        link: <a href="/client/admin/retention">{t("Retention")}</a>,
      })}
    </>
  );
  return (
    <Section title={t("Sign-ins and administrative actions")} hint={hint}>
      {value ? <Entries first={value[0]} names={value[1]} /> : placeholder}
    </Section>
  );
}
