// Starts a search within one conversation.

import { type Conversation, isDirect, title } from "../state/conversations";
import { user } from "../state/users";
import { searchPath } from "./query";

export function searchPathIn(of: Conversation): string {
  const handle = of.info?.is_im && user(of.others[0] ?? "")?.name;
  // A group conversation has no name.
  const place = handle ? `@${handle}` : isDirect(of) ? of.id : title(of);
  return searchPath(`in:${place} `);
}
