// The drafts of replies for which "Also send to channel" is ticked.

import { signal } from "@preact/signals";

const ticked = signal<string[]>([]);

export const isBroadcast = (draft: string): boolean => ticked.value.includes(draft);

export function setBroadcast(draft: string, isTicked: boolean): void {
  const others = ticked.peek().filter((other) => other !== draft);
  ticked.value = isTicked ? [...others, draft] : others;
}
