// Keeps the rows of a selection in the document, because the browser selects and copies only what is there.

import type { RefObject } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";

const rowIndex = (list: Element, node: Node | null | undefined): number => {
  const row = (node instanceof Element ? node : node?.parentElement)?.closest<HTMLElement>(".row");
  return row && list.contains(row) ? Number(row.dataset.index) : -1;
};

/** Returns the indexes of the rows from the start of the selection to its end. */
export function useSelectedRows(scroller: RefObject<HTMLElement | null>, rows: { key: string }[]): number[] {
  // Keys stay valid when rows are added above.
  const [anchorKey, setAnchorKey] = useState<string>();
  const [focusKey, setFocusKey] = useState<string>();

  useEffect(() => {
    const follow = (): void => {
      const list = scroller.current;
      const { anchorNode, focusNode } = getSelection() ?? {};
      if (!list) return;

      const anchor = rows[rowIndex(list, anchorNode)]?.key;
      const focus = rows[rowIndex(list, focusNode)]?.key;
      setAnchorKey(anchor);
      // While the pointer is outside the rows, the selection keeps the row that it has reached.
      if (focus || !anchor) setFocusKey(focus);
    };
    document.addEventListener("selectionchange", follow);
    return () => document.removeEventListener("selectionchange", follow);
  }, [rows]);

  return useMemo(() => {
    const ends = [anchorKey, focusKey].flatMap((wanted) => (wanted ? rows.findIndex(({ key }) => key === wanted) : []));
    const found = ends.filter((index) => index >= 0);
    if (found.length === 0) return [];

    const first = Math.min(...found);
    return Array.from({ length: Math.max(...found) - first + 1 }, (_, offset) => first + offset);
  }, [rows, anchorKey, focusKey]);
}
