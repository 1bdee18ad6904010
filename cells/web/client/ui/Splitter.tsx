// The edge at which the user resizes a pane. The width is a CSS variable of the page, and is kept for this browser.

import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { load, save } from "../state/storage";

const KEY_STEP_PX = 16;

interface Props {
  /** The pane's width is `--NAME-width`. */
  name: string;
  label: string;
  /** The side of the pane at which the edge is. */
  side: "left" | "right";
  minPx: number;
  maxPx: number;
}

/** It must be a child of its pane. A double click restores the default width. */
export function Splitter({ name, label, side, minPx, maxPx }: Props): JSX.Element {
  const edge = useRef<HTMLHRElement>(null);
  const [chosenPx, setChosenPx] = useState(() => load<number>(`width:${name}`));
  const [shownPx, setShownPx] = useState(minPx);
  const pane = (): DOMRect => edge.current?.parentElement?.getBoundingClientRect() ?? new DOMRect();
  useLayoutEffect(() => {
    document.documentElement.style.setProperty(`--${name}-width`, chosenPx ? `${chosenPx}px` : "");
  }, [chosenPx]);
  const resize = (px?: number): void => {
    const width = px === undefined ? px : Math.round(Math.max(minPx, Math.min(px, maxPx)));
    setChosenPx(width);
    save(`width:${name}`, width);
  };
  const onPointerMove = ({ pointerId, clientX }: PointerEvent): void => {
    if (!edge.current?.hasPointerCapture(pointerId)) return;
    resize(side === "right" ? clientX - pane().left : pane().right - clientX);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowLeft: -KEY_STEP_PX, ArrowRight: KEY_STEP_PX }[event.key];
    if (!step || event.altKey) return;
    event.preventDefault();
    resize(pane().width + (side === "right" ? step : -step));
  };
  return (
    <hr
      ref={edge}
      class={`splitter ${side}`}
      tabIndex={0}
      aria-label={label}
      aria-orientation="vertical"
      aria-valuemin={minPx}
      aria-valuemax={maxPx}
      aria-valuenow={chosenPx ?? shownPx}
      onFocus={() => setShownPx(Math.round(pane().width))}
      onMouseDown={(event) => event.preventDefault()}
      onPointerDown={({ pointerId }) => edge.current?.setPointerCapture(pointerId)}
      onPointerMove={onPointerMove}
      onDblClick={() => resize()}
      onKeyDown={onKeyDown}
    />
  );
}
