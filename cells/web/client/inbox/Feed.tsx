// A listing that shows one page at a time, and keeps that page current.

import { type ComponentChildren, Fragment, type JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Listing } from "../navigation/Paged";
import { explain } from "../state/errors";
import { gapCount } from "../state/inbox";
import { eventCount } from "../state/timeline";
import { Button } from "../ui/controls";
import { t } from "../ui/i18n";
import { Failure, Skeleton } from "../ui/states";

export interface Continued {
  response_metadata?: { next_cursor?: string };
}

interface Props<Entry> {
  /** The first page has no cursor. */
  load(cursor?: string): Promise<Listing<Entry>>;
  /** The page loads again when this changes. */
  version: unknown;
  keyOf(entry: Entry): string;
  /** `since` is the `eventCount` at the request. */
  card(entry: Entry, since: number): ComponentChildren;
  empty: ComponentChildren;
}

/** Moving a card would take the focus from it, so the order is kept then. A card in which the user writes stays. */
function arranged<Entry>(before: Entry[], after: Entry[], keyOf: (entry: Entry) => string): Entry[] {
  if (!document.activeElement?.closest(".inbox-card")) return after;
  const [known, current] = [new Set(before.map(keyOf)), new Map(after.map((entry) => [keyOf(entry), entry]))];
  const written = [...document.querySelectorAll(".inbox-card")].findIndex((card) =>
    card.querySelector(".editor:focus-within"),
  );
  return [
    ...after.filter((entry) => !known.has(keyOf(entry))),
    ...before.flatMap((entry, index) => current.get(keyOf(entry)) ?? (index === written ? entry : [])),
  ];
}

function Page<Entry>({
  load,
  version,
  keyOf,
  card,
  empty,
  cursors,
  turn,
}: Props<Entry> & { cursors: string[]; turn(cursors: string[]): void }): JSX.Element {
  const [listing, setListing] = useState<Listing<Entry> & { since: number }>();
  const [error, setError] = useState<unknown>();
  const tickets = useRef({ asked: 0, shown: 0 }).current;
  const reload = async (): Promise<void> => {
    const [ticket, since] = [++tickets.asked, eventCount()];
    try {
      const { entries, next } = await load(cursors.at(-1));
      if (ticket < tickets.shown) return;
      tickets.shown = ticket;
      setListing((before) => ({ entries: arranged(before?.entries ?? [], entries, keyOf), next, since }));
      setError(undefined);
    } catch (failure) {
      if (ticket === tickets.asked) setError(failure);
    }
  };
  useEffect(() => void reload(), [version]);
  if (!listing) return error ? <Failure error={error} retry={reload} /> : <Skeleton />;
  const { entries, next, since } = listing;
  return (
    <>
      {Boolean(error) && (
        <p class="note" role="alert">
          {t("This list may be out of date.")} {explain(error)}{" "}
          <button type="button" class="text-button" onClick={reload}>
            {t("Try again")}
          </button>
        </p>
      )}
      {entries.length === 0 &&
        (next || cursors.length > 0 ? <p class="note">{t("There is nothing on this page.")}</p> : empty)}
      {entries.map((entry) => (
        <Fragment key={keyOf(entry)}>{card(entry, since)}</Fragment>
      ))}
      <div class="dialog-actions">
        {cursors.length > 0 && <Button onClick={() => turn(cursors.slice(0, -1))}>{t("Previous")}</Button>}
        {next && <Button onClick={() => turn([...cursors, next])}>{t("Next")}</Button>}
      </div>
    </>
  );
}

/** Give it a new `key` to start again with another filter. */
export function Feed<Entry>(props: Props<Entry>): JSX.Element {
  const [cursors, setCursors] = useState<string[]>([]);
  return <Page key={`${cursors.length}/${gapCount.value}`} {...props} cursors={cursors} turn={setCursors} />;
}

/** Returns a page of a list that is in memory. */
export function pageOf<Entry>(all: Entry[], size: number, cursor = "0"): Listing<Entry> {
  const end = Number(cursor) + size;
  return { entries: all.slice(end - size, end), next: end < all.length ? String(end) : undefined };
}
