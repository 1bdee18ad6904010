// Loads the workspace, and routes each event to the state that it changes.

import type { Client, LogEvent } from "@waggle/client";
import { object } from "../blocks/json";
import { agentOf } from "./agents";
import { dropModal, ensureOffers, keepModal, outdateOffers, refreshOffers } from "./apps";
import { adoptBoot, type Boot } from "./boot";
import { startCalls } from "./calls";
import { localZone } from "./clock";
import { client, connect } from "./connection";
import {
  addConversation,
  applyToConversation,
  conversation,
  conversationChanges,
  ensureConversation,
  forgetConversation,
  refreshConversation,
  undescribedConversations,
} from "./conversations";
import { forgetCopy } from "./copies";
import { applyToDrafts, startDrafts } from "./drafts";
import { refreshCustomEmoji } from "./emoji";
import { bootWith, hasBooted, isSigningOut, myId, RequestError, retrying, session, token, webSession } from "./http";
import { applyToBadges, startInbox } from "./inbox";
import { followLanguage, reportLanguage } from "./language";
import { startLater } from "./later";
import { marked } from "./marks";
import { outdateMembers } from "./members";
import { fromEvent } from "./message";
import { startNavigation } from "./navigation";
import { notify } from "./notifications";
import { keepCopy, restoreCopy } from "./offline";
import { settlePending, startPending } from "./pending";
import { isPinned, loadPins, pins } from "./pins";
import { applyToPrefs, applyToZone, loadPrefs } from "./prefs";
import { presenceChanged, reportActivity, reportShown, startedTyping, stoppedTyping } from "./presence";
import { applyToPreviews, linkedMessages } from "./previews";
import { renewPush } from "./push";
import { isPassing } from "./refresher";
import { checkRegion, reloadThrough } from "./regions";
import { ensureSettings, isGuest, refreshSettings } from "./rights";
import { applyToScheduled, ensureScheduled } from "./scheduled";
import { applyToThreads } from "./threads";
import { applyToTimelines, forgetTimelines, timelines, timelinesOf } from "./timeline";
import { reportZone } from "./timeZone";
import { closeNotificationsWhenRead } from "./tray";
import { startUploads } from "./uploads";
import { applyToUsergroups, ensureUsergroups } from "./usergroups";
import { addPushedUsers, addUsers, isUserInUse, refreshUser, renewUsers } from "./users";

/** Runs a refresh that nobody waits for. If it fails, the screen keeps what it has. */
const inBackground = (refresh: Promise<unknown>) => void refresh.catch(() => {});

function reloadTimelines(channel: string): void {
  for (const one of timelinesOf(channel)) if (one.isLoaded) void one.open();
}

function forgetIfGone(channel: string): void {
  refreshConversation(channel).catch((error) => {
    if (error.code === "channel_not_found" && !conversation(channel)?.isMember) forgetConversation(channel);
  });
}

function applyToWorkspaceSettings({ itemKept, userChanged }: LogEvent): void {
  // An item that clients may not see, such as a credential, comes without its id.
  const isMyRole = userChanged?.role && userChanged.user === myId();
  if (isMyRole || itemKept?.id?.startsWith("settings:")) inBackground(refreshSettings());
  // A new token comes with the setting, whose value only administrators need.
  if (itemKept?.id === "settings:call_url") inBackground(token(true));
  if (itemKept?.id === "workspace_name" && session.value) {
    const { name, domain } = JSON.parse(String(object(itemKept.item?.preference).value));
    session.value = { ...session.value, team: { ...session.value.team, name, domain } };
  }
}

function conversationEvent(channel: string, event: LogEvent): void {
  applyToConversation(channel, event);
  applyToTimelines(channel, event);
  settlePending(channel, event);
  if (event.joined || event.left) outdateMembers(channel);
  // A guest is offered only the agents with which they share a conversation.
  if ((event.joined || event.left) && !event.past && isGuest.peek()) inBackground(refreshOffers());
  if (event.posted) {
    stoppedTyping(channel, event.sender ?? "");
    const message = fromEvent(event);
    if (message && !event.past && !event.posted.content?.redacted) notify(ensureConversation(channel), message);
  }
  const target = Number((event.edited ?? event.deleted)?.targetUs);
  const changesPins = event.itemKept?.item?.pin || event.itemDropped?.kind === "ITEM_KIND_PIN";
  if (pins.value[channel] && (changesPins || isPinned(channel, target))) inBackground(loadPins(channel));
}

function userEvent(event: LogEvent): void {
  const { conversationJoined: joined, conversationLeft: left, whispered, itemKept, itemDropped } = event;
  applyToBadges(event);
  applyToDrafts(event);
  applyToScheduled(event);
  applyToPrefs(event);
  applyToThreads(event);
  if ((joined || left) && isGuest.peek()) inBackground(refreshOffers());
  if (joined) {
    ensureConversation(joined.channel).isMember = true;
    inBackground(refreshConversation(joined.channel));
    reloadTimelines(joined.channel);
  } else if (left) {
    Object.assign(ensureConversation(left.channel), { isMember: false, head: undefined, mentions: [] });
    conversationChanges.soon();
    forgetIfGone(left.channel);
  } else if (event.marked) marked(event);
  else if (whispered) for (const one of timelinesOf(whispered.channel)) one.apply(event);
  else if (itemKept?.item?.view) keepModal(itemKept.id, itemKept.item.view);
  else if (itemDropped?.kind === "ITEM_KIND_VIEW") dropModal(itemDropped.id);
}

function workspaceEvent(event: LogEvent): void {
  const { userAdded, userChanged, conversationRenamed: renamed, itemKept, itemDropped } = event;
  applyToWorkspaceSettings(event);
  applyToUsergroups(event);
  applyToZone(event);
  if (userAdded) {
    const { user: id, name, realName, bot, admin } = userAdded;
    addUsers([{ id, name, real_name: realName, is_bot: bot, is_admin: admin }]);
  } else if (userChanged) {
    // The user may be an app's bot.
    outdateOffers();
    if (agentOf(userChanged.user)) inBackground(refreshOffers());
    if (isUserInUse(userChanged.user)) inBackground(refreshUser(userChanged.user));
  } else if (event.erased?.channel) {
    forgetConversation(event.erased.channel);
  } else if (itemKept?.id?.startsWith("private:")) {
    const channel = itemKept.id.slice("private:".length);
    if (conversation(channel)?.isMember) return;
    forgetConversation(channel);
    forgetTimelines(channel);
    linkedMessages.outdate(`${channel}/`, true);
  } else if (renamed) {
    const known = conversation(renamed.channel);
    if (known?.info && !known.isMember) addConversation({ ...known.info, name: renamed.name });
  } else if (itemKept?.item?.emoji || itemDropped?.kind === "ITEM_KIND_EMOJI") inBackground(refreshCustomEmoji());
  else if (itemKept?.item?.command || itemDropped?.kind === "ITEM_KIND_COMMAND") inBackground(refreshOffers());
  else if ((itemKept ?? itemDropped)?.id?.startsWith("agent:")) inBackground(refreshOffers());
}

function reset(channel: string): void {
  // The user's and the workspace's log are the source of everything else. Drafts and pending messages are stored.
  if (channel.includes(":")) reloadThrough(client().regionUrl);
  else reloadTimelines(channel);
  settlePending(channel);
}

/** Continues from the server's first load. `copied` is what the page has shown until now. */
function resume(client: Client, boot: Boot, copied?: Boot): void {
  const positions = [...boot.cursors, ...boot.conversations.map(({ id, seq = 0 }) => ({ channel: id, seq }))];
  client.startAt(Object.fromEntries(positions.map(({ channel, seq }) => [channel, seq])), boot.generation ?? 0);
  hasBooted.value = true;
  keepCopy(client, boot);
  const current = new Set([boot.user, ...boot.users].map(({ id }) => id));
  inBackground(renewUsers(copied?.users.map(({ id }) => id).filter((id) => !current.has(id)) ?? []));
  followLanguage(Boolean(copied));
  const loading = loadPrefs();
  inBackground(loading.then(reportZone));
  inBackground(loading.then(reportLanguage));
  inBackground(renewPush());
}

/** If the copy's session has ended or is now another user's, the page starts again without the copy. */
async function replaceCopy(copied: Boot): Promise<void> {
  const boot = await webSession<Boot>("boot").catch((error) => {
    if (isPassing(error)) throw error;
  });
  if (!boot || boot.team.id !== copied.team.id || boot.user.id !== copied.user.id) {
    forgetCopy(copied.team.id);
    client().close();
    if (!isSigningOut.peek()) location.reload();
    throw new RequestError("not_signed_in");
  }
  adoptBoot(boot);
  resume(client(), boot, copied);
}

/** Loads the signed-in user's workspace and connects. Rejects with `not_signed_in` if there is no session or copy. */
export async function start(): Promise<void> {
  checkRegion();
  const copied = restoreCopy();
  if (copied) {
    bootWith(() => replaceCopy(copied));
    listen(connect());
    return;
  }
  const boot = await retrying(() => webSession<Boot>("boot"));
  adoptBoot(boot);
  resume(connect(), boot);
  listen(client());
}

function listen(client: Client): void {
  client.on("event", (channel, event) => {
    if (channel.startsWith("user:")) userEvent(event);
    else if (channel.startsWith("ws:")) workspaceEvent(event);
    else conversationEvent(channel, event);
  });
  client.on("event", applyToPreviews);
  startCalls(client);
  client.on("reset", reset);
  // Lost messages may also be in threads, pins, previews, the inbox and the unread counts.
  client.on("rewound", () => reloadThrough(client.regionUrl));
  client.on("profiles", addPushedUsers);
  client.on("typing", (channel, user, threadUs) => user === myId() || startedTyping(channel, user, threadUs));
  client.on("presence", presenceChanged);
  reportActivity(client);
  reportShown(client);
  startNavigation(client);
  startInbox(client);
  startLater(client);
  closeNotificationsWhenRead(client);
  client.on("state", (state) => {
    if (state !== "online") return;
    inBackground(ensureOffers());
    inBackground(ensureScheduled());
    inBackground(ensureSettings());
    inBackground(reportZone());
    inBackground(ensureUsergroups());
    for (const id of undescribedConversations()) inBackground(refreshConversation(id));
    for (const one of timelines()) if (one.error) void one.open();
  });
  localZone.subscribe(() => client.state === "online" && inBackground(reportZone()));
  startDrafts();
  // Waiting messages need their files.
  startUploads();
  startPending();
}
