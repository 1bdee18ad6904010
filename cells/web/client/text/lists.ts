// Nests list items. Both markup and `rich_text` give them as a flat sequence with indents.

import { type ComponentChild, h } from "preact";

const DEPTH_MAX = 8;

export interface ListItem {
  indent: number;
  /** Absent in a bulleted list. */
  number?: number;
  content: ComponentChild;
}

/** Splits a sequence into runs. An entry joins the current run if it `belongs` there. */
export function runs<T>(entries: T[], belongs: (previous: T, entry: T, first: T) => boolean): [T, ...T[]][] {
  const all: [T, ...T[]][] = [];
  for (const entry of entries) {
    const run = all.at(-1);
    if (run && belongs(run.at(-1) as T, entry, run[0])) run.push(entry);
    else all.push([entry]);
  }
  return all;
}

export function nestedLists(items: ListItem[], depth = 0): ComponentChild[] {
  const tag = (item: ListItem): string => (item.number === undefined ? "ul" : "ol");
  const trees = runs(items, (_, item, parent) => depth < DEPTH_MAX && item.indent > parent.indent);
  return runs(trees, ([last], [item]) => tag(last) === tag(item)).map((list) =>
    h(
      tag(list[0][0]),
      { dir: depth ? undefined : "auto" },
      list.map(([item, ...inner]) => h("li", { value: item.number }, item.content, nestedLists(inner, depth + 1))),
    ),
  );
}
