// How far the user had scrolled in the lists that they have left. A reload keeps that.

import { entryId } from "../ui/back";
import { attempt } from "./copies";
import { hasReturned, isReloaded } from "./router";

const POSITIONS_MAX = 500;

class Positions<Position> {
  /** Least recently saved first. */
  private readonly saved: Map<string, Position>;

  constructor(storageKey: string) {
    const stored = isReloaded ? attempt(() => JSON.parse(sessionStorage.getItem(storageKey) ?? "[]")) : undefined;
    this.saved = new Map(stored);

    const store = (): void => attempt(() => sessionStorage.setItem(storageKey, JSON.stringify([...this.saved])));
    // A phone may discard a hidden page without a further event.
    globalThis.document?.addEventListener("visibilitychange", store);
    globalThis.addEventListener?.("pagehide", store);
  }

  save(name: string, position: Position): void {
    for (const key of [name, `${name} ${entryId()}`]) {
      this.saved.delete(key);
      this.saved.set(key, position);
    }
    for (const oldest of this.saved.keys()) {
      if (this.saved.size <= POSITIONS_MAX) break;
      this.saved.delete(oldest);
    }
  }

  latest(name: string): Position | undefined {
    return this.saved.get(name);
  }

  /** After Back, Forward or a reload, returns the position that the list had in this entry of the history. */
  onReturn(name: string): Position | undefined {
    return hasReturned() ? this.saved.get(`${name} ${entryId()}`) : undefined;
  }
}

export interface ReadingPosition {
  /** The message at the top of the list, or 0 if the reader was at the end. */
  us: number;
  /** How much of that message was above the list's edge. */
  offsetPx: number;
}

export const listName = ({ channel, threadUs }: { channel: string; threadUs: number }): string =>
  `${channel}/${threadUs}`;

/** By `listName`. */
export const readingPositions = new Positions<ReadingPosition>("waggle:reading-positions");
/** In pixels, by the page's name. */
export const pagePositions = new Positions<number>("waggle:page-positions");
