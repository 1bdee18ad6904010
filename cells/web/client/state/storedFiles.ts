// The content of files that have not been sent yet, in IndexedDB. The browser may refuse to keep them.

import { storagePrefix } from "./storage";

const DATABASE = "waggle-files";
const STORE = "files";

let opening: Promise<IDBDatabase> | undefined;

function open(): Promise<IDBDatabase> {
  opening ??= new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
  return opening;
}

/** Resolves once the transaction is committed, or to undefined if it fails. */
async function run<Result>(
  mode: IDBTransactionMode,
  access: (store: IDBObjectStore) => IDBRequest<Result>,
): Promise<Result | undefined> {
  try {
    const transaction = (await open()).transaction(STORE, mode);
    const request = access(transaction.objectStore(STORE));
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = reject;
    });
    return request.result;
  } catch {
    return undefined;
  }
}

/** Resolves to whether the file is stored. */
export const storeFile = async (id: string, content: Blob): Promise<boolean> =>
  Boolean(await run("readwrite", (store) => store.put(content, storagePrefix() + id)));

export const readFile = (id: string): Promise<Blob | undefined> =>
  run("readonly", (store) => store.get(storagePrefix() + id));

export const removeFile = (id: string): Promise<unknown> =>
  run("readwrite", (store) => store.delete(storagePrefix() + id));

/** Removes the signed-in user's files, except for those that are needed. */
export async function removeFiles(isNeeded: (id: string) => boolean = () => false): Promise<void> {
  const prefix = storagePrefix();
  const keys = (await run("readonly", (store) => store.getAllKeys())) ?? [];
  const ids = keys.map(String).flatMap((key) => (key.startsWith(prefix) ? key.slice(prefix.length) : []));
  await Promise.all(ids.filter((id) => !isNeeded(id)).map(removeFile));
}
