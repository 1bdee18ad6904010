// Runs administrative commands in the signed-in user's workspace.

import { useEffect } from "preact/hooks";
import { withOwnSentence } from "../state/errors";
import { retrying, web } from "../state/http";
import { useLoaded } from "../ui/states";

const LIST_ROWS_MAX = 20_000;
/** A listing that filters, such as that of public links, has many empty pages. */
const LIST_PAGES_MAX = 1000;
const POLL_MS = 1000;

/** Runs a command once. A change is not repeated, because it may have taken effect. */
export const admin = <Output = unknown>(verb: string, args: object = {}) =>
  web<Output>(`admin/${verb}`, args).catch((error: unknown) => Promise.reject(withOwnSentence(error)));

/** Runs a command that changes nothing, and repeats it during a failover. */
export const read = <Output>(verb: string, args: object = {}) => retrying(() => admin<Output>(verb, args));

/** Loads the output of a command that changes nothing. */
export const useAdmin = <Output>(verb: string, args: object = {}) =>
  useLoaded(() => read<Output>(verb, args), [verb, JSON.stringify(args)]);

export interface Listing<Row> {
  rows: Row[];
  /** Whether the server has more rows than a page loads. */
  isCut?: boolean;
}

/** Reads the rows in `field` from each page of a listing. */
export async function readList<Row>(verb: string, field: string, args: object = {}): Promise<Listing<Row>> {
  const rows: Row[] = [];
  let after: unknown;
  for (let page = 0; page < LIST_PAGES_MAX && rows.length < LIST_ROWS_MAX; page++) {
    const output = await read<Record<string, Row[]>>(verb, { ...args, after });
    rows.push(...(output[field] ?? []));
    after = output.next;
    if (!after) return { rows };
  }
  return { rows, isCut: true };
}

export const useList = <Row>(verb: string, field: string, args: object = {}) =>
  useLoaded(() => readList<Row>(verb, field, args), [verb, JSON.stringify(args)]);

/** Loads a value again, a second after each reply, while a job runs. */
export function usePolling({ value, reload }: { value: unknown; reload(): void }, isRunning: boolean): void {
  useEffect(() => {
    const timer = isRunning ? setTimeout(reload, POLL_MS) : undefined;
    return () => clearTimeout(timer);
  }, [value, isRunning]);
}
