// Rewrites the lists and tables of pasted documents into what the editor's schema can hold.
//
// Word for the desktop has no list elements: an item is a paragraph with its level in the style `mso-list`, and its
// bullet or number as text. Word for the web gives each item a list of its own, and the level in `data-aria-level`.

import { type Cell, gridText } from "../../text/grid";

const LEVEL = /mso-list:\s*l\d+\s+level(\d)/i;
const NUMBERED = /^\(?(\d[\d.]*\)?|[a-z]{1,6}[.)])$/i;

interface Item {
  level: number;
  /** Absent for a bullet. */
  number?: number;
  content: HTMLElement;
  /** The element that stands among the document's paragraphs. */
  block: Element;
}

/** Reads an item, and removes its bullet or number from its text. */
function takeItem(content: HTMLElement): Item | [] {
  const list = content.matches("li") && content.closest<HTMLOListElement>("ol, ul");
  if (list) {
    const number = list.matches("ol") ? list.start + [...list.children].indexOf(content) : undefined;
    return {
      level: Number(content.dataset.ariaLevel),
      number,
      content,
      block: list.closest(".ListContainerWrapper") ?? list,
    };
  }
  const level = Number(content.dataset.style?.match(LEVEL)?.[1]);
  if (!level) return [];
  const marker = content.querySelector('[data-style*="mso-list"][data-style*="ignore" i]');
  const label = marker?.textContent.trim() ?? "";
  marker?.remove();
  const number = NUMBERED.test(label) ? Number(label.match(/(\d+)\D*$/)?.[1] ?? 1) : undefined;
  return { level, number, content, block: content };
}

function nestLists(page: Document): void {
  const found = page.querySelectorAll<HTMLElement>(
    'p[data-style*="mso-list"], .ListContainerWrapper li[data-aria-level]',
  );
  const items = [...found].flatMap(takeItem);
  let open: { level: number; list: Element }[] = [];
  for (const [index, { level, number, content, block }] of items.entries()) {
    const tag = number === undefined ? "ul" : "ol";
    const previous = items[index - 1]?.block;
    if (previous !== block && previous !== block.previousElementSibling) open = [];
    open = open.filter((one) => one.level < level || (one.level === level && one.list.matches(tag)));
    if (open.at(-1)?.level !== level) {
      const list = page.createElement(tag);
      if (number) list.setAttribute("start", String(number));
      const parent = open.at(-1)?.list.lastElementChild;
      if (parent) parent.append(list);
      else block.before(list);
      open.push({ level, list });
    }
    open
      .at(-1)
      ?.list.appendChild(page.createElement("li"))
      .append(...content.childNodes);
  }
  for (const { block } of items) block.remove();
}

function cellOf(cell: HTMLTableCellElement): Cell {
  for (const line of cell.querySelectorAll("p, br, li, div")) line.after(" ");
  for (const link of cell.querySelectorAll<HTMLAnchorElement>('a[href^="http"]')) {
    if (!link.textContent.includes(link.host)) link.after(` (${link.href})`);
  }
  return { text: cell.textContent.replace(/\s+/g, " ").trim(), colSpan: cell.colSpan, rowSpan: cell.rowSpan };
}

/** Rich text has no tables, so a table becomes a code block. One that only lays out a page stays text. */
function alignTables(page: Document): void {
  // Sites that show source code have a table too, but its column of line numbers is empty.
  const filledColumns = (table: HTMLTableElement): Set<number> => {
    const cells = [...table.rows].flatMap((row) => [...row.cells]);
    return new Set(cells.filter(({ textContent }) => textContent.trim()).map(({ cellIndex }) => cellIndex));
  };
  const hasData = (table: HTMLTableElement): boolean =>
    !table.matches("[role=presentation], :has(table, pre)") && filledColumns(table).size > 1;
  for (const table of [...page.querySelectorAll("table")].filter(hasData)) {
    const textContent = gridText([...table.rows].map(({ cells }) => [...cells].map(cellOf)));
    table.replaceWith(Object.assign(page.createElement("pre"), { textContent }));
  }
}

/** Expects `style` attributes as `data-style`. */
export function withStructure(html: string): string {
  if (!/mso-list|data-aria-level|<table/i.test(html)) return html;
  const page = new DOMParser().parseFromString(html, "text/html");
  alignTables(page);
  nestLists(page);
  return page.body.innerHTML;
}
