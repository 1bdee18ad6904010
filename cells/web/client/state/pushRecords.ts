// The workspaces that have push turned on in this browser. The service worker cannot read local storage.

const CACHE = "push";
const PREFIX = "/push/";

export async function recordPush(team: string, isOn: boolean): Promise<void> {
  if (!isOn && !(await caches.has(CACHE))) return;
  const cache = await caches.open(CACHE);
  await (isOn ? cache.put(PREFIX + team, new Response()) : cache.delete(PREFIX + team));
}

export async function teamsWithPush(): Promise<string[]> {
  const records = await (await caches.open(CACHE)).keys();
  return records.map(({ url }) => new URL(url).pathname.slice(PREFIX.length));
}
