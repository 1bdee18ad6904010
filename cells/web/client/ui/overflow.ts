// Helps with content that is wider than its place.

import type { RefObject } from "preact";
import { useEffect, useRef } from "preact/hooks";

/** The text under the pointer may be cut by one of this many elements around it. */
const ANCESTORS_MAX = 3;

/** Gives text that ends in an ellipsis a tooltip with all of it, until the signal aborts. */
export function titleCutText(signal: AbortSignal): void {
  const update = ({ target }: Event): void => {
    let element = target instanceof HTMLElement ? target : null;
    for (let depth = 0; element && depth < ANCESTORS_MAX; depth++, element = element.parentElement) {
      if (element.title && !element.dataset.cut) return;
      const isCut = element.scrollWidth > element.clientWidth && getComputedStyle(element).textOverflow === "ellipsis";
      if (isCut) {
        element.title = [...element.childNodes]
          .map(({ textContent }) => textContent)
          .join(" ")
          .replace(/\s+/g, " ")
          .trim();
        element.dataset.cut = "true";
        return;
      }
      element.removeAttribute("title");
    }
  };
  addEventListener("pointerover", update, { signal, passive: true });
}

/** Returns the reference for an element that scrolls sideways. It is a tab stop only while there is more to see. */
export function useSideways<Scroller extends HTMLElement>(content: unknown): RefObject<Scroller | null> {
  const scroller = useRef<Scroller>(null);
  useEffect(() => {
    const element = scroller.current;
    if (!element) return;
    const observer = new ResizeObserver(() => {
      if (element.scrollWidth > element.clientWidth) element.tabIndex = 0;
      else element.removeAttribute("tabindex");
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, [content]);
  return scroller;
}
