// Sends a file's content to the server.

import type { Signal } from "@preact/signals";
import { Backoff } from "@waggle/client";
import { client, onlineClient } from "./connection";
import { pathOf, RequestError } from "./http";
import { isPassing } from "./refresher";

/** A request is given up after this many failures while the socket works. A proxy may be ending it each time. */
const ONLINE_FAILURES_MAX = 4;

/** Sends a file's content to its upload URL. */
export async function send(url: string, file: Blob, progress: Signal<number>, abort: AbortSignal): Promise<void> {
  abort.throwIfAborted();
  // Unlike fetch, XMLHttpRequest reports the progress of an upload.
  const request = new XMLHttpRequest();
  request.upload.onprogress = ({ loaded, total }) => {
    progress.value = Math.min(0.99, loaded / total);
  };
  abort.addEventListener("abort", () => request.abort());
  request.open("POST", pathOf(url));
  request.setRequestHeader("content-type", "application/octet-stream");
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(file);
  });
  if (request.status !== 200) {
    const codes: Record<number, string> = { 0: "unreachable", 413: "file_too_large", 503: "service_unavailable" };
    throw new RequestError(codes[request.status] ?? "upload_failed");
  }
  progress.value = 1;
}

function untilOnline(): Promise<void> {
  if (onlineClient()) return Promise.resolve();
  return new Promise((resolve) => {
    const stop = client().on("state", (state) => {
      if (state !== "online") return;
      stop();
      resolve();
    });
  });
}

/** Runs a request that is safe to repeat. It waits through any time without a connection. */
export async function whenOnline<Result>(request: () => Promise<Result>, abort: AbortSignal): Promise<Result> {
  const backoff = new Backoff({ initialMs: 1000 });
  let failures = 0;
  for (;;) {
    await untilOnline();
    abort.throwIfAborted();
    try {
      return await request();
    } catch (error) {
      if (onlineClient()) failures++;
      if (!isPassing(error) || failures === ONLINE_FAILURES_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, backoff.next()));
    }
  }
}
