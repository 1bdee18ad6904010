// Links into the browser's other workspaces. A link names a conversation, and no workspace.

import { conversation } from "./conversations";
import { retrying, type Session, web } from "./http";
import { route } from "./router";
import { tabWorkspace } from "./tab";

/** Returns the other workspace in which the user can see a conversation, unless this tab's has it. */
export async function workspaceWith(channel: string): Promise<Session["team"] | undefined> {
  type Answer = { workspaces: { team: Session["team"]; has_channel: boolean }[] };
  const { workspaces } = await retrying(() => web<Answer>("workspaces", { channel }));
  const teams = workspaces.filter((one) => one.has_channel).map((one) => one.team);
  return teams.some(({ id }) => id === tabWorkspace()) ? undefined : teams[0];
}

/** Loads the page again in another workspace, if the address belongs to one. Returns whether it does. */
export async function leavesForLink(): Promise<boolean> {
  const { channel } = route.peek();
  if (!channel || conversation(channel)?.info) return false;
  const team = await workspaceWith(channel).catch(() => undefined);
  if (!team || route.peek().channel !== channel) return false;
  const url = new URL(location.href);
  url.searchParams.set("team", team.id);
  location.replace(url);
  return true;
}
