// Files that are attached to a draft or to a waiting message. Each starts uploading at once.
//
// Local storage lists them and IndexedDB has their content, so they outlast a reload, and any tab can send them.

import { type Signal, signal } from "@preact/signals";
import { newKey } from "@waggle/client";
import { t } from "../ui/i18n";
import { client } from "./connection";
import { explain } from "./errors";
import { api, RequestError } from "./http";
import { load, namesStartingWith, save } from "./storage";
import { readFile, removeFile, removeFiles, storeFile } from "./storedFiles";
import { send, whenOnline } from "./transfer";

export const FILES_MAX = 20;
/** The browser keeps no copy of a larger file. */
const STORED_BYTES_MAX = 200_000_000;
const PREFIX = "upload:";
/** The start of the `draft` of an app's file input. Its form does not outlast the page, so its files are not stored. */
export const INPUT_DRAFT = "input:";

interface StoredUpload {
  /** The key of the draft, input or waiting message that has the file. */
  draft: string;
  name: string;
  size: number;
  addedMs: number;
  /** Present once the server has the content. */
  fileId?: string;
}

export interface Upload extends StoredUpload {
  id: string;
  /** The content, in the tab that has attached the file. */
  file?: Promise<Blob>;
  /** Whether IndexedDB has the content. */
  isStored?: boolean;
  /** From 0 to 1. */
  progress: Signal<number>;
  failure: Signal<string>;
  /** This tab's transfer. It resolves to the file's id. */
  transfer?: Promise<string>;
  abort: AbortController;
}

/** Oldest first. */
export const uploads = signal<Upload[]>([]);
export const uploadsOf = (draft: string): Upload[] => uploads.value.filter((upload) => upload.draft === draft);
export const contentOf = async ({ id, file }: Upload): Promise<Blob | undefined> => file ?? readFile(id);

export const failedUpload = (): RequestError =>
  new RequestError("upload_failed", t("A file did not upload. Remove it or attach it again."));
export const missingFile = (): RequestError =>
  new RequestError("upload_failed", t("This browser no longer has the file. Attach it again."));

const unreadableFile = (): RequestError =>
  new RequestError("upload_failed", t("The file cannot be read. It is a folder, or it has been changed or moved."));

/** Browsers read a file only while it is unchanged on the disk. */
const isReadable = (content: Blob): Promise<boolean> =>
  content
    .slice(0, 1)
    .arrayBuffer()
    .then(
      () => true,
      () => false,
    );

/** Returns a copy that outlasts a change of the original. A file that is too large or unreadable stays as it is. */
async function copyOf(file: File): Promise<Blob> {
  const bytes = file.size <= STORED_BYTES_MAX && (await file.arrayBuffer().catch(() => undefined));
  return bytes ? new Blob([bytes], { type: file.type }) : file;
}

function store({ id, draft, name, size, addedMs, fileId }: Upload): void {
  const stored: StoredUpload = { draft, name, size, addedMs, fileId };
  if (!draft.startsWith(INPUT_DRAFT)) save(PREFIX + id, stored);
}

function show(id: string, stored: StoredUpload): Upload {
  const known = uploads.peek().find((other) => other.id === id);
  const upload = known ?? { ...stored, id, progress: signal(0), failure: signal(""), abort: new AbortController() };
  upload.draft = stored.draft;
  upload.fileId = stored.fileId;
  if (upload.fileId) upload.progress.value = 1;
  uploads.value = [...uploads.peek().filter((other) => other !== known), upload].sort((a, b) => a.addedMs - b.addedMs);
  return upload;
}

async function transfer(upload: Upload): Promise<string> {
  // Another tab may have uploaded the file while this one waited for the lock.
  const known = load<StoredUpload>(PREFIX + upload.id)?.fileId;
  if (known) return known;
  const content = await contentOf(upload);
  if (!content) throw missingFile();
  if (!(await isReadable(content))) throw unreadableFile();
  const args = { filename: upload.name, length: upload.size };
  const target = await api<{ upload_url: string; file_id: string }>("files.getUploadURLExternal", args);
  await send(target.upload_url, content, upload.progress, upload.abort.signal).catch(async (error) => {
    throw (await isReadable(content)) ? error : unreadableFile();
  });
  upload.abort.signal.throwIfAborted();
  upload.fileId = target.file_id;
  store(upload);
  return target.file_id;
}

/** Resolves to the file's id, and uploads the file first if necessary. After a failure, the next call starts again. */
export function uploaded(upload: Upload): Promise<string> {
  if (upload.fileId) return Promise.resolve(upload.fileId);
  // Pages on plain HTTP have no locks. Two tabs may then both upload the file, but only one can post it.
  const exclusively = async (): Promise<string> =>
    navigator.locks ? navigator.locks.request(PREFIX + upload.id, () => transfer(upload)) : transfer(upload);
  upload.failure.value = "";
  // The server would refuse an empty file, but only once there is a connection.
  upload.transfer ??= (upload.size === 0 ? Promise.reject() : whenOnline(exclusively, upload.abort.signal))
    .catch((error) => {
      upload.failure.value = upload.size === 0 ? t("The file is empty.") : explain(error);
      throw failedUpload();
    })
    .finally(() => {
      upload.transfer = undefined;
    });
  return upload.transfer;
}

/** The list of files shows a failure. */
const startUpload = (upload: Upload): void => void uploaded(upload).catch(() => {});

export function attach(draft: string, file: File): void {
  const addedMs = Math.max(Date.now(), (uploads.peek().at(-1)?.addedMs ?? 0) + 1);
  const upload = show(newKey(), { draft, name: file.name, size: file.size, addedMs });
  upload.file = copyOf(file);
  // The record comes first, because a starting tab removes content that has none.
  store(upload);
  if (load(PREFIX + upload.id) && file.size <= STORED_BYTES_MAX) {
    void upload.file.then(async (content) => {
      if (!upload.abort.signal.aborted) upload.isStored = await storeFile(upload.id, content);
    });
  }
  startUpload(upload);
}

export function detach(upload: Upload): void {
  upload.abort.abort();
  uploads.value = uploads.peek().filter((other) => other !== upload);
  save(PREFIX + upload.id, undefined);
  void removeFile(upload.id);
}

/** Gives files to another draft or waiting message. Their transfers go on. */
export function moveUploads(from: string, to: string): void {
  for (const upload of uploadsOf(from)) store(show(upload.id, { ...upload, draft: to }));
}

/** Makes the next `uploaded` send the content again. */
export function expire(upload: Upload): void {
  upload.fileId = undefined;
  upload.progress.value = 0;
  store(upload);
}

/** Waits for a draft's uploads, and returns the file ids of those that were not cancelled. */
export async function finishUploads(draft: string): Promise<string[]> {
  await Promise.allSettled(uploadsOf(draft).map(uploaded));
  const ids = uploadsOf(draft).map(({ fileId = "" }) => fileId);
  if (ids.includes("")) throw failedUpload();
  return ids;
}

function followOtherTab({ key }: StorageEvent): void {
  const id = key?.match(`:${PREFIX}(.+)$`)?.[1];
  if (!id) return;
  const stored = load<StoredUpload>(PREFIX + id);
  if (stored) show(id, stored);
  else for (const upload of uploads.peek()) if (upload.id === id) detach(upload);
}

/** Continues the uploads that an earlier page has left, and follows the other tabs. */
export function startUploads(): void {
  for (const name of namesStartingWith(PREFIX)) {
    const stored = load<StoredUpload>(name);
    if (stored) startUpload(show(name.slice(PREFIX.length), stored));
  }
  void removeFiles((id) => Boolean(load(PREFIX + id)));
  addEventListener("storage", followOtherTab);
  addEventListener("beforeunload", (event) => {
    const isOnlyHere = ({ id, file, isStored, fileId, failure }: Upload): boolean =>
      Boolean(file) && !failure.peek() && !((isStored || fileId) && load(PREFIX + id));
    if (client().state !== "closed" && uploads.peek().some(isOnlyHere)) event.preventDefault();
  });
}
