// Text that has left the message box while its sending waits, so that the box can take the next keys.
//
// After a failure it returns to an empty box. It never joins newer text, because Enter would then post a command.

import { signal } from "@preact/signals";
import { newKey } from "@waggle/client";
import { clearDraft, loadDraft, saveDraft } from "../state/drafts";
import { explain } from "../state/errors";
import { load, namesStartingWith, save } from "../state/storage";
import { t } from "../ui/i18n";
import { isBlank, type Written } from "./lines";

const PREFIX = "returned:";

interface Submitted {
  id: string;
  draft: string;
  written: Written;
}

export interface Returned extends Submitted {
  reason: string;
}

/** Awaits something, and empties the box first. */
export type Wait = <Result>(promise: Promise<Result>) => Promise<Result>;

/** The texts that have left their box, and are neither sent nor back. */
export const waiting = signal<Submitted[]>([]);
const returned = signal<Returned[] | undefined>(undefined);
/** The last unfinished sending of each draft. */
const queues = new Map<string, Promise<unknown>>();

const stored = (): Returned[] => namesStartingWith(PREFIX).flatMap((name) => load<Returned>(name) ?? []);

/** Returns the texts that were not sent, and whose box had newer text. */
export const returnedTo = (draft: string): Returned[] =>
  (returned.value ?? stored()).filter((one) => one.draft === draft);

export function dismiss({ id }: Submitted): void {
  save(PREFIX + id, undefined);
  returned.value = (returned.peek() ?? stored()).filter((one) => one.id !== id);
}

/** Returns whether the text is back in its box. */
function giveBack(text: Submitted, reason: string): boolean {
  if (isBlank(loadDraft(text.draft))) {
    saveDraft(text.draft, text.written);
    return true;
  }

  const entry: Returned = { ...text, reason };
  returned.value = [...(returned.peek() ?? stored()), entry];
  save(PREFIX + text.id, entry);
  return false;
}

/** Puts a text into its box. Newer text takes its place in the list. */
export function edit(text: Returned): void {
  giveBack({ id: newKey(), draft: text.draft, written: loadDraft(text.draft) }, t("Not sent."));
  saveDraft(text.draft, text.written);
  dismiss(text);
}

/** A page that closes leaves its waiting texts to the next one. */
function storeWaiting(): void {
  for (const text of waiting.peek()) save(PREFIX + text.id, { ...text, reason: t("This may have been sent.") });
}

async function run(text: Submitted, send: (written: Written, wait: Wait) => Promise<boolean>): Promise<boolean> {
  const hasLeft = (): boolean => waiting.peek().includes(text);
  const wait: Wait = (promise) => {
    if (hasLeft()) return promise;
    waiting.value = [...waiting.peek(), text];
    addEventListener("pagehide", storeWaiting);
    clearDraft(text.draft, text.written);
    return promise;
  };

  try {
    const earlier = queues.get(text.draft);
    if (earlier) await wait(Promise.allSettled([earlier]));

    const isSent = await send(text.written, wait);
    if (isSent && !hasLeft()) clearDraft(text.draft, text.written);
    if (!isSent && hasLeft() && !isBlank(text.written)) giveBack(text, t("Not sent."));
    return isSent;
  } catch (error) {
    // The caller explains the failure of a text that is in the box.
    if (!hasLeft() || giveBack(text, explain(error))) throw error;
    return false;
  } finally {
    waiting.value = waiting.peek().filter((other) => other !== text);
  }
}

/** Sends a draft after the earlier ones of its box. `send` resolves to false if the user has cancelled it. */
export function submit(draft: string, send: (written: Written, wait: Wait) => Promise<boolean>): Promise<boolean> {
  const sending = run({ id: newKey(), draft, written: loadDraft(draft) }, send).finally(() => {
    if (queues.get(draft) === sending) queues.delete(draft);
  });
  queues.set(draft, sending);
  return sending;
}
