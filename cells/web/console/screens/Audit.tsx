// The audit log, newest entry first.

import { useState } from "preact/hooks";
import { SearchField } from "../../client/ui/controls";
import { run } from "../state/api";
import { utc } from "../state/format";
import { usePages } from "./paging";
import { Pill, Table, type Tone } from "./parts";

const TONES: Record<string, Tone> = { done: "good", refused: "critical" };

interface Entry {
  at_us: number;
  who: string;
  via: string;
  from: string;
  node: string;
  verb: string;
  args: Record<string, unknown>;
  outcome: string;
  id?: string;
  error?: string;
}

function details({ args, id, error }: Entry): string {
  const given = Object.entries(args).filter(([, value]) => value !== false);
  const results = [id, error].filter(Boolean).map((result) => `→ ${result}`);
  return [...given.map(([name, value]) => `${name}=${value}`), ...results].join(" ");
}

export function Audit() {
  const [filter, setFilter] = useState("");
  const load = (before?: string) => run<{ entries: Entry[]; next?: string }>("audit.list", { before });
  const { pages, more, placeholder } = usePages(load, "Older entries");
  const matches = (entry: Entry) =>
    [entry.who, entry.via, entry.node, entry.verb, entry.outcome, details(entry)]
      .join(" ")
      .toLowerCase()
      .includes(filter);
  const row = (entry: Entry) => [
    utc(entry.at_us),
    <strong key="who">{entry.who}</strong>,
    <span key="via" title={entry.from}>
      {entry.via}
    </span>,
    entry.node,
    <code key="verb">{entry.verb}</code>,
    <Pill key="outcome" tone={TONES[entry.outcome] ?? "warning"}>
      {entry.outcome}
    </Pill>,
    <span key="details" class="details">
      {details(entry)}
    </span>,
  ];
  return (
    <>
      <SearchField label="Filter the loaded entries" onText={(text) => setFilter(text.trim().toLowerCase())} />
      {placeholder || (
        <div class="panel">
          <Table
            head={["Time (UTC)", "Who", "Via", "Node", "Action", "Outcome", "Details"]}
            rows={pages
              .flatMap((page) => page.entries)
              .filter(matches)
              .map(row)}
            empty="No entry matches."
          />
          {more}
        </div>
      )}
    </>
  );
}
