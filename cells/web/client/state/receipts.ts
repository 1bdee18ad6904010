// Read receipts: how far the other people have read a small conversation.
//
// A receipt's event does not name the reader. In a conversation of two, it needs no name and no further request.

import { signal } from "@preact/signals";
import { conversation } from "./conversations";
import { api } from "./http";
import { toUs } from "./message";
import { refresher } from "./refresher";
import { route } from "./router";

export interface Receipt {
  user: string;
  us: number;
}

/** Increases when the receipts must load again. */
export const receiptsVersion = signal(0);
export const refreshReceipts = refresher(async () => void receiptsVersion.value++);

/** The other person's mark in each conversation of two, and the `receiptsVersion` at which it was learned. */
const partnerMarks = signal(new Map<string, { us: number; version: number }>());

function partnerOf(channel: string): string | undefined {
  const info = conversation(channel)?.info;
  return info?.is_im ? info.user : undefined;
}

function setPartnerMark(channel: string, us: number, version: number): void {
  partnerMarks.value = new Map(partnerMarks.peek()).set(channel, { us, version });
}

/** Applies the event that another person's mark has moved to this time. */
export function applyReceipt(channel: string, us: number): void {
  if (partnerOf(channel)) setPartnerMark(channel, us, receiptsVersion.peek());
  else if (channel === route.peek().channel) refreshReceipts();
}

/** Returns the receipts of a conversation of two, or undefined for any other. */
export function partnerReceipts(channel: string): Receipt[] | undefined {
  const user = partnerOf(channel);
  return user ? [{ user, us: partnerMarks.value.get(channel)?.us ?? 0 }] : undefined;
}

/** Loads the receipts, unless the message with this time is known to be read. Its event may have been lost. */
export async function loadReceipts(channel: string, us: number): Promise<Receipt[]> {
  const version = receiptsVersion.peek();
  const known = partnerMarks.peek().get(channel);
  if (known?.version === version && known.us >= us) return [];

  const answer = await api<{ receipts?: { user: string; ts: string }[] }>("conversations.receipts", { channel });
  const receipts = (answer.receipts ?? []).map(({ user, ts }) => ({ user, us: toUs(ts) }));
  // An event that has arrived meanwhile may be newer than the response.
  const isOvertaken = partnerMarks.peek().get(channel) !== known;
  if (partnerOf(channel) && !isOvertaken) setPartnerMark(channel, receipts[0]?.us ?? 0, version);
  return receipts;
}
