// Connects the virtualiser to Preact.

import {
  defaultRangeExtractor,
  elementScroll,
  observeElementOffset,
  observeElementRect,
  type Range,
  Virtualizer,
} from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useCallback, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";

const ESTIMATED_ROW_PX = 56;
const OVERSCAN_ROWS = 4;
const PADDING_PX = 24;
/** What stays visible above a row that the list scrolls to. */
const CONTEXT_PX = 48;

/** Returns a virtualiser that keeps the visible rows in place when rows are added or removed at either end. */
export function useVirtualList(
  scroller: RefObject<HTMLElement>,
  rows: { key: string }[],
  startIndex: number,
  keptIndex: number,
) {
  const [, render] = useReducer<number, void>((count) => count + 1, 0);
  const [windowHeight] = useState(() => innerHeight);
  const options = {
    count: rows.length,
    getItemKey: useCallback((index: number) => rows[index]?.key ?? String(index), [rows]),
    getScrollElement: () => scroller.current,
    estimateSize: () => ESTIMATED_ROW_PX,
    initialRect: { width: 0, height: windowHeight },
    initialOffset: () =>
      Math.max(0, Math.min(startIndex * ESTIMATED_ROW_PX, rows.length * ESTIMATED_ROW_PX - windowHeight)),
    // The row with the focus stays in the document, however far the list scrolls.
    rangeExtractor: useCallback(
      (range: Range) =>
        [...new Set([...defaultRangeExtractor(range), keptIndex])].filter((index) => index >= 0).sort((a, b) => a - b),
      [keptIndex],
    ),
    overscan: OVERSCAN_ROWS,
    paddingStart: PADDING_PX,
    paddingEnd: PADDING_PX / 3,
    scrollPaddingStart: CONTEXT_PX,
    anchorTo: "end" as const,
    scrollToFn: elementScroll,
    observeElementRect,
    observeElementOffset,
    onChange: () => render(),
  };
  const [virtualizer] = useState(() => new Virtualizer<HTMLElement, HTMLElement, string>(options));
  // Scroll events come once a frame. If rows are added above before that, the list would return to its older offset.
  const firstKey = useRef(rows[0]?.key);
  if (firstKey.current !== rows[0]?.key) scroller.current?.dispatchEvent(new Event("scroll"));
  firstKey.current = rows[0]?.key;
  virtualizer.setOptions(options);
  useLayoutEffect(() => virtualizer._didMount(), [virtualizer]);
  useLayoutEffect(() => virtualizer._willUpdate());
  // The virtualiser would keep the height of every row that it has ever shown.
  useLayoutEffect(() => {
    if (virtualizer.itemSizeCache.size <= 2 * rows.length) return;
    const keys = new Set(rows.map(({ key }) => key));
    for (const key of virtualizer.itemSizeCache.keys()) if (!keys.has(key)) virtualizer.itemSizeCache.delete(key);
  }, [rows]);
  return virtualizer;
}
