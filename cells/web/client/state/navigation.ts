// Connects the state of the sidebar and the headers to the first screen and the events.

import type { Client } from "@waggle/client";
import { applyToBookmarks, reloadBookmarks } from "./bookmarks";
import { applyToDnd } from "./dnd";
import { prefs } from "./prefs";
import { applyToSidebar, starred } from "./sidebar";

export function startNavigation(client: Client, boot: { starred?: string[]; prefs?: Record<string, unknown> }): void {
  starred.value = new Set(boot.starred);
  prefs.value ??= boot.prefs;
  client.on("reset", reloadBookmarks);
  client.on("event", (log, event) => {
    applyToSidebar(log, event);
    applyToBookmarks(log, event);
    applyToDnd(log, event);
  });
}
