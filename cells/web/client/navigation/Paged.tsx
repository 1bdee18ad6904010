// A listing that shows one page at a time, so that its size on screen is bounded.

import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { useLoaded } from "../ui/states";

export interface Listing<Entry> {
  entries: Entry[];
  /** The cursor of the next page, if there is one. */
  next?: string;
}

interface Props<Entry> {
  /** The first page's cursor is empty. */
  load(cursor: string): Promise<Listing<Entry>>;
  row(entry: Entry): ComponentChildren;
  empty: ComponentChildren;
}

function Page<Entry>({
  load,
  row,
  empty,
  cursors,
  turn,
}: Props<Entry> & { cursors: string[]; turn(cursors: string[]): void }): JSX.Element {
  const { value, placeholder } = useLoaded(() => load(cursors.at(-1) ?? ""), []);
  if (!value) return placeholder;
  const { entries, next } = value;
  return (
    <>
      {entries.length === 0 && !next && empty}
      <ul class="list">{entries.map(row)}</ul>
      <div class="dialog-actions">
        {cursors.length > 0 && <Button onClick={() => turn(cursors.slice(0, -1))}>{t("Previous")}</Button>}
        {next && <Button onClick={() => turn([...cursors, next])}>{t("Next")}</Button>}
      </div>
    </>
  );
}

/** Give it a new `key` to start again with other filters. */
export function Paged<Entry>(props: Props<Entry>): JSX.Element {
  const [cursors, setCursors] = useState<string[]>();
  const root = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => cursors && root.current?.focus(), [cursors]);
  return (
    <div ref={root} class="paged" tabIndex={-1}>
      <Page key={cursors?.length} {...props} cursors={cursors ?? []} turn={setCursors} />
    </div>
  );
}
