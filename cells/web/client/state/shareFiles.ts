// Posts a waiting message that has files. It needs the Web API, so it does not pass through the socket's queue.

import type { Commands } from "@waggle/client";
import { api, RequestError } from "./http";
import { toTs } from "./message";
import { whenOnline } from "./transfer";
import { expire, missingFile, uploaded, uploadsOf } from "./uploads";

interface Share {
  /** The idempotency key. It is also the `draft` of the message's uploads. */
  key: string;
  post: Commands["post"];
  fileCount: number;
}

/** The last unfinished message of each conversation and thread. */
const queues = new Map<string, Promise<unknown>>();

const hasCode = (error: unknown, code: string): boolean => error instanceof RequestError && error.code === code;

const untilAborted = (abort: AbortSignal): Promise<never> =>
  new Promise((_, reject) => abort.addEventListener("abort", () => reject(abort.reason)));

async function complete({ key, post, fileCount }: Share, abort: AbortSignal): Promise<void> {
  abort.throwIfAborted();
  if (uploadsOf(key).length !== fileCount) throw missingFile();
  // The uploads of a message that is taken back go on, but must not hold up the next message.
  const ids = await Promise.race([Promise.all(uploadsOf(key).map(uploaded)), untilAborted(abort)]);
  const args = {
    channel_id: post.channel,
    thread_ts: post.threadUs ? toTs(post.threadUs) : undefined,
    reply_broadcast: post.replyBroadcast || undefined,
    initial_comment: post.content.text,
    blocks: post.content.blocks,
    files: ids.map((id) => ({ id })),
    client_msg_id: key,
  };
  await whenOnline(() => api("files.completeUploadExternal", args, abort), abort).catch((error) => {
    // An earlier attempt has posted the message, with other uploads of the same files.
    if (!hasCode(error, "idempotency_key_reused")) throw error;
  });
}

async function completeOrRenew(share: Share, abort: AbortSignal): Promise<void> {
  try {
    await complete(share, abort);
  } catch (error) {
    // The server keeps an upload only for a limited time.
    if (!hasCode(error, "file_not_found")) throw error;
    uploadsOf(share.key).forEach(expire);
    await complete(share, abort);
  }
}

/** Resolves once the message is posted. Messages with files keep their order within a conversation or thread. */
export async function shareFiles(share: Share, abort: AbortSignal): Promise<void> {
  const place = `${share.post.channel}/${share.post.threadUs ?? 0}`;
  const sharing = Promise.allSettled([queues.get(place)]).then(() => completeOrRenew(share, abort));
  queues.set(place, sharing);
  try {
    await sharing;
  } finally {
    if (queues.get(place) === sharing) queues.delete(place);
  }
}
