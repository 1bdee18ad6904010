// A table with search, pages and a menu for each row. Its rows may be sorted and selected.

import { ArrowDown, ArrowUp, ChevronLeft, ChevronRight, Ellipsis } from "lucide";
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ranked } from "../ui/choices";
import { IconButton, SearchField } from "../ui/controls";
import { Icon } from "../ui/Icon";
import { midSentence, t } from "../ui/i18n";
import { type MenuItem, moveFocus, showMenu } from "../ui/overlay";
import type { Listing } from "./commands";

const PAGE_ROWS = 50;
const ROW_STEPS = { ArrowDown: 1, ArrowUp: -1 };

export type Actions = (MenuItem | false | undefined)[];

export interface Order {
  /** The title of the column. */
  title: string;
  isDescending: boolean;
}

export interface Selection<Row> {
  isSelectable(row: Row): boolean;
  isSelected(row: Row): boolean;
  select(rows: Row[], isSelected: boolean): void;
}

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
  /** The order in which the caller has put the rows. A click on a column's title asks for another. */
  sorting?: { order: Order; onSort(order: Order): void };
  /** Stands in for the rows while their order is not known. */
  pending?: ComponentChildren;
  selection?: Selection<Row>;
  /** What follows the rows. Above them, its appearance would move them under the pointer. */
  children?: ComponentChildren;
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

function Title({ title, sorting }: { title: string } & Pick<TableProps<unknown>, "sorting">): JSX.Element {
  if (!sorting) return <>{title}</>;

  const { order, onSort } = sorting;
  const isCurrent = order.title === title;
  return (
    <button type="button" onClick={() => onSort({ title, isDescending: isCurrent && !order.isDescending })}>
      {title}
      {isCurrent && <Icon of={order.isDescending ? ArrowDown : ArrowUp} size={13} />}
    </button>
  );
}

/** Puts a checkbox for these rows before a cell's content. */
function Selector<Row>(props: { of: Row[]; label: string; selection?: Selection<Row>; children: ComponentChildren }) {
  const { selection, children } = props;
  if (!selection) return <>{children}</>;

  const rows = props.of.filter(selection.isSelectable);
  const count = rows.filter(selection.isSelected).length;
  const isAll = count > 0 && count === rows.length;
  return (
    <span class="selector">
      <input
        type="checkbox"
        aria-label={props.label}
        disabled={rows.length === 0}
        checked={isAll}
        indeterminate={count > 0 && !isAll}
        onChange={() => selection.select(rows, !isAll)}
      />
      {children}
    </span>
  );
}

function Rows<Row>({ label, rows, columns, name, actions, sorting, selection }: TableProps<Row>) {
  const direction = sorting?.order.isDescending ? "descending" : "ascending";
  return (
    <table aria-label={label} onKeyDown={(key) => isOnMenu(key) && moveFocus(key, ".row-menu button", ROW_STEPS)}>
      <thead>
        <tr>
          {Object.keys(columns).map((title, index) => (
            <th key={title} aria-sort={title === sorting?.order.title ? direction : undefined}>
              <Selector of={rows} label={t("Select all on this page")} selection={index ? undefined : selection}>
                <Title {...{ title, sorting }} />
              </Selector>
            </th>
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
            {Object.entries(columns).map(([title, cell], index) => (
              <td key={title}>
                <Selector
                  of={[row]}
                  label={t("Select {name}", { name: name(row) })}
                  selection={index ? undefined : selection}
                >
                  {cell(row)}
                </Selector>
              </td>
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
  const matches = words && query ? ranked(rows, query, words, rows.length) : rows;
  const matching = new Set(matches);
  // A chosen order wins over the quality of a match.
  const found = props.sorting ? rows.filter((row) => matching.has(row)) : matches;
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
        (props.pending ?? <Rows {...props} rows={shown} />)
      ) : (
        <p class="admin-empty" role="status">
          {rows.length > 0 ? t("Nothing matches your search.") : props.empty}
        </p>
      )}
      {props.children}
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
