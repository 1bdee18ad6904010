// A table with search, pages and a menu for each row.

import { ChevronLeft, ChevronRight, Ellipsis } from "lucide";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ranked } from "../ui/choices";
import { IconButton, SearchField } from "../ui/controls";
import { midSentence, t } from "../ui/i18n";
import { type MenuItem, moveFocus, showMenu } from "../ui/overlay";
import type { Listing } from "./commands";

const PAGE_ROWS = 50;
const ROW_STEPS = { ArrowDown: 1, ArrowUp: -1 };

export type Actions = (MenuItem | false | undefined)[];

interface TableProps<Row> extends Listing<Row> {
  /** What the rows are, such as "People". */
  label: string;
  /** The cells by column title. On a phone, the later ones move below the first. */
  columns: Record<string, (row: Row) => ComponentChildren>;
  /** Names a row in its menu's label. It is also the row's key, unless the row has an `id`. */
  name(row: Row): string;
  /** The text in which the search field looks. Without it, there is no search field. */
  words?(row: Row): string;
  actions?(row: Row): Actions;
  /** Filters and buttons beside the search field. */
  tools?: ComponentChildren;
  /** Identifies the filters that the caller has applied to the rows. */
  filter?: string;
  /** The sentence for a table without rows. */
  empty: string;
}

const collator = new Intl.Collator(undefined, { numeric: true });

export const sortedBy = <Row,>(rows: Row[], name: (row: Row) => string) =>
  [...rows].sort((a, b) => collator.compare(name(a), name(b)));

function RowMenu({ name, actions }: { name: string; actions: Actions }) {
  const label = t("Actions for {name}", { name });
  const open = (event: Event) => showMenu(event, label, actions);
  return (
    <td class="row-menu">
      {actions.some(Boolean) && <IconButton icon={Ellipsis} label={label} aria-haspopup="menu" onClick={open} />}
    </td>
  );
}

function Rows<Row>({ label, rows, columns, name, actions }: TableProps<Row>) {
  return (
    <table aria-label={label} onKeyDown={(key) => isOnMenu(key) && moveFocus(key, ".row-menu button", ROW_STEPS)}>
      <thead>
        <tr>
          {Object.keys(columns).map((title) => (
            <th key={title}>{title}</th>
          ))}
          {actions && (
            <th>
              <span class="visually-hidden">{t("Actions")}</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={(row as { id?: string }).id ?? name(row)}>
            {Object.entries(columns).map(([title, cell]) => (
              <td key={title}>{cell(row)}</td>
            ))}
            {actions && <RowMenu name={name(row)} actions={actions(row)} />}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

const isOnMenu = (event: Event) => (event.target as Element).closest(".row-menu");

export function Table<Row>(props: TableProps<Row>) {
  const { label, rows, words, tools } = props;
  const top = useRef<HTMLDivElement>(null);
  const [{ query, page }, setView] = useState({ query: "", page: 0 });
  const found = words && query ? ranked(rows, query, words, rows.length) : rows;
  // A changed filter starts again at the first page.
  useLayoutEffect(() => setView((view) => ({ ...view, page: 0 })), [props.filter]);
  const last = Math.max(0, Math.ceil(found.length / PAGE_ROWS) - 1);
  const current = Math.min(page, last);
  const first = current * PAGE_ROWS;
  const shown = found.slice(first, first + PAGE_ROWS);
  const turn = (step: number) => {
    setView({ query, page: current + step });
    top.current?.scrollIntoView();
  };
  const [from, to, count] = [first + 1, first + shown.length, found.length].map((number) => number.toLocaleString());
  return (
    <div class="admin-table" ref={top}>
      {(tools || (words && rows.length > 0)) && (
        <div class="toolbar">
          {words && (
            <SearchField
              label={t("Search {label}", { label: midSentence(label) })}
              value={query}
              onText={(text) => setView({ query: text, page: 0 })}
            />
          )}
          {tools}
        </div>
      )}
      {props.isCut && (
        <p class="callout">{t("This list is too long to load whole. The command line lists the rest.")}</p>
      )}
      {shown.length > 0 ? (
        <Rows {...props} rows={shown} />
      ) : (
        <p class="admin-empty" role="status">
          {rows.length > 0 ? t("Nothing matches your search.") : props.empty}
        </p>
      )}
      {last > 0 && (
        <div class="admin-pager">
          <span role="status">{t("{from}–{to} of {count}", { from, to, count })}</span>
          <IconButton icon={ChevronLeft} label={t("Previous page")} disabled={current === 0} onClick={() => turn(-1)} />
          <IconButton icon={ChevronRight} label={t("Next page")} disabled={current === last} onClick={() => turn(1)} />
        </div>
      )}
    </div>
  );
}
