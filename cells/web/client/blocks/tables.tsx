// Block Kit's tables and charts.

import { type ComponentChild, h, type JSX } from "preact";
import { useState } from "preact/hooks";
import { WideTable } from "../text/WideTable";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { BlockElement } from "./Element";
import { array, type Json, object, objects, string, words } from "./json";
import { RichText } from "./RichText";

/** Slack's default for `page_size`. */
const PAGE_ROWS = 5;
const SERIES_MAX = 12;

function Grid({
  caption,
  head,
  children,
}: {
  caption: unknown;
  head?: ComponentChild[];
  children: ComponentChild[];
}): JSX.Element {
  return (
    <div class="prose block-table">
      <WideTable>
        {caption ? <caption>{words(caption)}</caption> : null}
        {head && (
          <thead>
            <tr>{head.map((cell) => h("th", null, cell))}</tr>
          </thead>
        )}
        <tbody>{children}</tbody>
      </WideTable>
    </div>
  );
}

/** A `data_table` has a header row and pages, and a `table` has neither. */
export function Table({ block }: { block: Json }): JSX.Element {
  const [wanted, setStart] = useState(0);
  const content = (of: Json): ComponentChild => {
    if (of.type === "action_cell") return <BlockElement element={object(of.element)} block={block} />;
    return of.type === "rich_text" ? <RichText block={of} /> : words(of) || string(of.value);
  };
  const columns = objects(block.column_settings);
  const cell = (of: Json, at: number): ComponentChild => <td data-align={string(columns[at]?.align)}>{content(of)}</td>;
  const rows = array(block.rows).map(objects);
  const head = block.type === "data_table" ? rows.shift() : undefined;
  const size = head ? Math.max(1, Number(block.page_size) || PAGE_ROWS) : rows.length;
  const start = wanted < rows.length ? wanted : 0;
  return (
    <>
      <Grid caption={block.caption} head={head?.map(content)}>
        {rows.slice(start, start + size).map((row) => h("tr", null, row.map(cell)))}
      </Grid>
      {rows.length > size && (
        <div class="block-actions">
          {start > 0 && (
            <Button look="small" onClick={() => setStart(Math.max(0, start - size))}>
              {t("Previous")}
            </Button>
          )}
          {start + size < rows.length && (
            <Button look="small" onClick={() => setStart(start + size)}>
              {t("Next")}
            </Button>
          )}
        </div>
      )}
    </>
  );
}

/** Every kind of chart is a table of its values with bars, which screen readers can read too. */
export function Chart({ block }: { block: Json }): JSX.Element {
  const chart = object(block.chart);
  const series = chart.segments ? [object({ data: chart.segments })] : objects(chart.series).slice(0, SERIES_MAX);
  const columns = series.map(
    ({ data }) => new Map(objects(data).map(({ label, value }) => [words(label), Number(value)])),
  );
  const labels = array([...new Set(columns.flatMap((column) => [...column.keys()]))]).map(string);
  const largest = Math.max(...columns.flatMap((column) => [...column.values()].map(Math.abs)));
  const bar = (value?: number): ComponentChild => (
    <td class="bar" style={{ "--share": `${(100 * Math.abs(value ?? 0)) / largest}%` }}>
      {value?.toLocaleString()}
    </td>
  );
  const head = [object(chart.axis_config).x_label, ...series.map(({ name }) => name)].map(words);
  return (
    <Grid caption={block.title} head={chart.segments ? undefined : head}>
      {labels.map((label) => (
        <tr key={label}>
          <th scope="row">{label}</th>
          {columns.map((column) => bar(column.get(label)))}
        </tr>
      ))}
    </Grid>
  );
}
