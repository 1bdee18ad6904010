// The drafts of replies for which "Also send to channel" is ticked. Like the drafts, they outlast a reload.

import { signal } from "@preact/signals";
import { load, save } from "../state/storage";

const NAME = "broadcasts";
const REMEMBERED_MAX = 50;

const changed = signal<string[] | undefined>(undefined);
const ticked = (): string[] => changed.value ?? load<string[]>(NAME) ?? [];

export const isBroadcast = (draft: string): boolean => ticked().includes(draft);

export function setBroadcast(draft: string, isTicked: boolean): void {
  if (isTicked === isBroadcast(draft)) return;

  const others = ticked().filter((other) => other !== draft);
  changed.value = isTicked ? [...others, draft].slice(-REMEMBERED_MAX) : others;
  save(NAME, changed.value);
}
