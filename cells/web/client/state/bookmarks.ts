// The bookmarks of the conversations that have been opened.

import { signal } from "@preact/signals";
import type { LogEvent } from "@waggle/client";
import { apiList } from "./http";

export interface Bookmark {
  id: string;
  title: string;
  link: string;
  emoji?: string;
}

export const bookmarks = signal<Record<string, Bookmark[]>>({});
const latestRequest = new Map<string, object>();

/** Returns whether a conversation's bookmarks are loaded or on their way. */
export const followsBookmarks = (channel: string): boolean => latestRequest.has(channel);

/** After a failure, the next visit to the conversation tries again. */
export async function loadBookmarks(channel: string): Promise<void> {
  const request = {};
  latestRequest.set(channel, request);
  const list = await apiList<Bookmark>("bookmarks.list", "bookmarks", { channel_id: channel }).catch(() => undefined);
  if (latestRequest.get(channel) !== request) return;
  if (list) bookmarks.value = { ...bookmarks.peek(), [channel]: list };
  else latestRequest.delete(channel);
}

export function reloadBookmarks(channel: string): void {
  if (followsBookmarks(channel)) void loadBookmarks(channel);
}

export function applyToBookmarks(log: string, { itemKept, itemDropped, conversationJoined }: LogEvent): void {
  if (itemKept?.item?.bookmark || itemDropped?.kind === "ITEM_KIND_BOOKMARK") reloadBookmarks(log);
  else if (conversationJoined) reloadBookmarks(conversationJoined.channel);
}
