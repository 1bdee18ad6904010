// Decides whether a response may still move the screen or the focus.

import { address, navigate } from "./router";

/** Keys that are typed ahead within this time are meant for the screen that the user has asked for. */
const TYPE_AHEAD_MS = 500;

let actionCount = 0;

/** Counts the user's keys and presses, until the signal aborts. */
export function watchActions(signal: AbortSignal): void {
  const count = (event: Event): void => {
    if (!(event as KeyboardEvent).repeat) actionCount++;
  };
  for (const type of ["keydown", "pointerdown", "beforeinput"])
    addEventListener(type, count, { signal, capture: true });
}

/** Call it when the user asks for something. The result tells whether they are still waiting for it. */
export function watchIntent(): () => boolean {
  const countBefore = actionCount;
  const addressBefore = address.peek();
  const focusBefore = document.activeElement;
  const startMs = Date.now();
  return () => {
    const isTypingAhead = document.activeElement === focusBefore && Date.now() - startMs < TYPE_AHEAD_MS;
    return address.peek() === addressBefore && (actionCount === countBefore || isTypingAhead);
  };
}

/** Returns a `navigate` that does nothing once the user has turned to something else, and tells which it was. */
export function laterNavigation(): (path: string) => boolean {
  const isWanted = watchIntent();
  return (path) => {
    if (!isWanted()) return false;
    navigate(path);
    return true;
  };
}
