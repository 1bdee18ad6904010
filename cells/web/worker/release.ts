// The cached files of the client. A release is installed completely or not at all. No user's data is cached here.

/** The build supplies the release's name, and the integrity hash of each file by its path. */
declare const RELEASE: { name: string; files: Record<string, string>; catalogues: Record<string, string> };

const PREFIX = "release-";
const CACHE = PREFIX + RELEASE.name;
const PAGE = /^\/($|(client|archives)(\/|$))/;
const HASHED_SCRIPT = /^\/\w+-[A-Z\d]{8}\.js$/;

/** Fails if a node of another version answers, as during a rolling upgrade. The page tries again when it reconnects. */
export async function installRelease(): Promise<void> {
  // The page has no hash, because proxies may add to it.
  const files = Object.entries({ ...RELEASE.files, "/": "" });
  const requests = files.map(
    ([path, integrity]) => new Request(path, { integrity, cache: "no-cache", redirect: "error" }),
  );
  await (await caches.open(CACHE)).addAll(requests);
}

/** Keeps the previous release, whose pages may still be open. */
export async function removeOldReleases(): Promise<void> {
  const others = (await caches.keys()).filter((name) => name.startsWith(PREFIX) && name !== CACHE);
  await Promise.all(others.slice(0, -1).map((name) => caches.delete(name)));
}

/** Returns the path under which the answer to a request may be cached. */
export function cachedPath(path: string): string | undefined {
  if (PAGE.test(path)) return "/";
  return path in RELEASE.files || path in RELEASE.catalogues || HASHED_SCRIPT.test(path) ? path : undefined;
}

/** Caches this release's catalogue. Another release's is better than none, because a text's key is its English form. */
async function loadCatalogue(path: string, request: Request): Promise<Response> {
  try {
    const response = await fetch(path, { integrity: RELEASE.catalogues[path], cache: "no-cache" });
    await (await caches.open(CACHE)).put(path, response.clone());
    return response;
  } catch {
    return (await caches.match(path, { ignoreVary: true }).catch(() => undefined)) ?? fetch(request);
  }
}

export async function serve(path: string, request: Request): Promise<Response> {
  const cacheName = HASHED_SCRIPT.test(path) ? undefined : CACHE;
  const cached = await caches.match(path, { cacheName, ignoreVary: true }).catch(() => undefined);
  return cached ?? (path in RELEASE.catalogues ? loadCatalogue(path, request) : fetch(request));
}
