// Tells the message list that a message box is changing.
//
// WebKit lays the page out in the middle of such a change: when the editor replaces the plain box, or when the last
// character is deleted. The box is lower for that moment, so the list above it grows and is scrolled back. By the time
// of the scroll event all sizes are as before, and the event looks like the reader leaving the end.

import type { RefObject } from "preact";
import { useLayoutEffect } from "preact/hooks";

let changing: HTMLElement | undefined;
let frameRequest = 0;

/** Returns how far a change of a message box may just have scrolled a list. */
export const boxShiftMaxPx = (): number => changing?.offsetHeight ?? 0;

export function useChangeReports(box: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    const end = (): void => {
      changing = undefined;
    };
    const observer = new MutationObserver(() => {
      changing = box.current ?? undefined;
      cancelAnimationFrame(frameRequest);
      // The next frame has the layout, and the one after it the scroll event.
      frameRequest = requestAnimationFrame(() => {
        frameRequest = requestAnimationFrame(end);
      });
    });
    const changes = { subtree: true, childList: true, characterData: true, attributeFilter: ["style"] };
    if (box.current?.closest(".composer")) observer.observe(box.current, changes);
    return () => observer.disconnect();
  }, []);
}
