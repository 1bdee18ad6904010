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
import { useCallback, useEffect, useLayoutEffect, useReducer, useRef, useState } from "preact/hooks";

const ESTIMATED_ROW_PX = 56;
const OVERSCAN_ROWS = 4;
const OVERSCAN_DELAY_MS = 150;
const PADDING_PX = 24;
const END_PADDING_PX = 8;
/** What stays visible above a row that the list scrolls to. */
const CONTEXT_PX = 48;

/** The sizes of each timeline's list when it was last shown. With those estimates, one layout is enough. */
const lastSizes = new WeakMap<object, { height?: number; rows: Map<string, number> }>();

/**
 * Makes a row that changes its height above what the user reads grow upward. By default the virtualiser does that only
 * above the viewport, but a fast scroll brings rows into the viewport before they are measured.
 */
function keepReadingPosition(virtualizer: Virtualizer<HTMLElement, HTMLElement, string>): void {
  const items = virtualizer.getVirtualItems();
  const { itemSizeCache: sizes, range } = virtualizer;
  const visible = items.filter(({ index }) => range && index >= range.startIndex && index <= range.endIndex);
  const anchor = visible.find(({ key }) => sizes.has(key));
  virtualizer.shouldAdjustScrollPositionOnItemSizeChange = anchor && (({ index }) => index < anchor.index);
}

/** Returns a virtualiser that keeps the visible rows in place when rows are added or removed at either end. */
export function useVirtualList(
  timeline: object,
  scroller: RefObject<HTMLElement | null>,
  rows: { key: string }[],
  startIndex: number,
  keptIndexes: number[],
  contextPx = CONTEXT_PX,
) {
  const [, render] = useReducer<number, void>((count) => count + 1, 0);
  const [last] = useState(() => lastSizes.get(timeline));
  const [height] = useState(() => last?.height || innerHeight);
  const estimateSize = (index: number): number => last?.rows.get(rows[index]?.key ?? "") ?? ESTIMATED_ROW_PX;
  const offsetOf = (end: number): number => rows.slice(0, end).reduce((sum, _, index) => sum + estimateSize(index), 0);
  // The first frame has only the visible rows.
  const [overscan, setOverscan] = useState(0);
  useEffect(() => {
    const timer = setTimeout(() => setOverscan(OVERSCAN_ROWS), OVERSCAN_DELAY_MS);
    return () => clearTimeout(timer);
  }, []);
  const options = {
    count: rows.length,
    getItemKey: useCallback((index: number) => rows[index]?.key ?? String(index), [rows]),
    getScrollElement: () => scroller.current,
    estimateSize,
    initialRect: { width: 0, height },
    initialOffset: () =>
      Math.max(0, Math.min(offsetOf(startIndex), offsetOf(rows.length) + PADDING_PX + END_PADDING_PX - height)),
    // The focused and the selected rows stay in the document, however far the list scrolls.
    rangeExtractor: useCallback(
      (range: Range) => {
        const indexes = new Set([...defaultRangeExtractor(range), ...keptIndexes]);
        return [...indexes].filter((index) => index >= 0).sort((a, b) => a - b);
      },
      [keptIndexes.join()],
    ),
    overscan,
    paddingStart: PADDING_PX,
    paddingEnd: END_PADDING_PX,
    scrollPaddingStart: contextPx,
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
  lastSizes.set(timeline, { height: virtualizer.scrollRect?.height, rows: virtualizer.itemSizeCache });
  virtualizer.setOptions(options);
  keepReadingPosition(virtualizer);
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
