// The pinned messages of the conversations that have been opened.

import { signal } from "@preact/signals";
import { apiList } from "./http";
import { fromSlack, type Message, type SlackMessage } from "./message";

export const pins = signal<Record<string, Message[]>>({});
const latestRequest = new Map<string, object>();

export async function loadPins(channel: string): Promise<void> {
  const request = {};
  latestRequest.set(channel, request);
  const items = await apiList<{ message: SlackMessage }>("pins.list", "items", { channel });
  if (latestRequest.get(channel) !== request) return;
  pins.value = { ...pins.value, [channel]: items.map(({ message }) => fromSlack(message)) };
}

export const isPinned = (channel: string, us: number) => pins.value[channel]?.some((pin) => pin.us === us) ?? false;
