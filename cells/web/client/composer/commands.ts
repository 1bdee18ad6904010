// The built-in slash commands. A command that fails returns its text.

import { leaveChannel } from "../screens/channels";
import { directChannel, requireConnection } from "../screens/people";
import { offers } from "../state/apps";
import { type Conversation, ensureConversation, isDirect, label } from "../state/conversations";
import { allEmoji } from "../state/emoji";
import { api, myId, RequestError } from "../state/http";
import type { laterNavigation } from "../state/intent";
import { sendMessage } from "../state/pending";
import { channelPrefs, loadPrefs, prefs, saveChannel, snoozedUntilMs } from "../state/prefs";
import { isAway, setAway } from "../state/presence";
import { conversationPath } from "../state/router";
import { usergroup } from "../state/usergroups";
import { displayName } from "../state/users";
import { escaped, lookUpNames, NAME_STOP, toMarkup, toTyped } from "../text/markup";
import { shortTime } from "../ui/format";
import { t } from "../ui/i18n";
import { confirmThen, reporting, toast } from "../ui/overlay";
import { invite } from "./AbsentHint";
import { toContent } from "./content";
import { asLines, asTyped, parseSpans, type Span, textSpans, type Written } from "./lines";
import { type Audience, confirmBroadcast } from "./mentions";
import { pauseMinutes } from "./phrases";
import { confirmation, type Reminder } from "./reminder";

const SHRUG = "¯\\_(ツ)_/¯";

/** Where a message goes. */
export interface Destination {
  channel: string;
  threadUs: number;
  replyBroadcast: boolean;
}

/** Shows an address, unless the user has turned to something else while the command ran. */
type Open = ReturnType<typeof laterNavigation>;

interface Command {
  name: string;
  usage?: string;
  desc?: string;
  /** Absent for an app's command. Resolves to false if the user has cancelled it. */
  run?(typed: string, to: Destination, open: Open): Promise<unknown>;
}

export const audienceOf = ({ channel, threadUs, replyBroadcast }: Destination): Audience => ({
  channel,
  kind: threadUs && !replyBroadcast ? "reply" : "post",
});

function refuse(sentence: string): never {
  throw new RequestError("usage", sentence);
}

function channelOf(id: string): Conversation {
  const found = ensureConversation(id);
  return isDirect(found) ? refuse(t("This command works only in a channel.")) : found;
}

async function remind(typed: string, _: Destination, open: Open): Promise<unknown> {
  if (typed === "list") return open("/client/later");
  const [, who = "", rest = ""] = toMarkup(typed).match(/^(?:(me|<[@#!][^>]+>|[@#]\S+)\s+)?(.*)$/is) ?? [];
  const channel = who.match(/^<#(\w+)/)?.[1];
  if (!channel && !/^(me)?$/i.test(who) && who !== `<@${myId()}>`)
    refuse(t("You can remind yourself (“me”) or a channel that you are in."));
  const usage = t("Say what and a time in the future, as in “/remind me to call Ada tomorrow at 9am”.");
  const args = { text: rest || refuse(usage), time: "in_text", channel };
  if (channel && (await confirmBroadcast({ channel, kind: "post" }, rest)) === false) return false;
  const { reminder } = await api<{ reminder: Reminder }>("reminders.add", args).catch((error) =>
    error.code === "cannot_parse"
      ? refuse(`${usage} ${t("Put quotes around a text that mentions a time.")}`)
      : Promise.reject(error),
  );
  toast(confirmation(reminder));
}

async function status(typed: string): Promise<void> {
  if (!typed) refuse(t("Add a status, as in “/status :pizza: At lunch”, or use “/status clear”."));
  const [first = ""] = typed.split(/\s/);
  const name = first.match(/^:(\S+):$/)?.[1] ?? allEmoji().find(({ char }) => char === first)?.name;
  const isCleared = typed.toLowerCase() === "clear";
  const [status_emoji, status_text] = isCleared
    ? ["", ""]
    : [`:${name ?? "speech_balloon"}:`, name ? typed.slice(first.length).trim() : typed];
  await api("users.profile.set", { profile: { status_emoji, status_text, status_expiration: 0 } });
  toast(isCleared ? t("Your status is cleared.") : t("Your status is set."));
}

async function dnd(typed: string): Promise<void> {
  if (typed.toLowerCase() === "off" || (!typed && snoozedUntilMs.peek() > Date.now())) {
    await api("dnd.endDnd");
    return toast(t("Notifications are on again."));
  }
  const num_minutes =
    pauseMinutes(typed) || refuse(t("Say how long, as in “/dnd 30 minutes” or “/dnd until 5pm”, or use “/dnd off”."));
  const { snooze_endtime } = await api<{ snooze_endtime: number }>("dnd.setSnooze", { num_minutes });
  toast(t("Notifications are paused until {time}.", { time: shortTime(snooze_endtime * 1e6) }));
}

async function inviteNamed(typed: string, { channel }: Destination): Promise<void> {
  const spans = parseSpans(toMarkup(typed));
  const name = spans.flatMap(({ text = "" }) => text.split(/[\s,]+/)).find((word) => !/^(and|to|)$/.test(word));
  if (name) refuse(t("“{name}” is not a known @person or #channel. Nobody was added.", { name }));
  const users = spans.flatMap(({ user_id, usergroup_id }) =>
    user_id ? String(user_id) : (usergroup(String(usergroup_id))?.users ?? []),
  );
  const channels = spans.flatMap(({ channel_id }) => (channel_id ? String(channel_id) : []));
  if (users.length === 0 || channels.length > 1)
    refuse(t("Name people and at most one channel, as in “/invite @ada #design”."));
  await invite(channelOf(channels[0] ?? channel), users);
}

async function topic(typed: string, { channel }: Destination): Promise<void> {
  await api("conversations.setTopic", {
    channel,
    topic: escaped(typed) || refuse(t("Add the topic, as in “/topic Launch on Friday”.")),
  });
}

async function me(typed: string, to: Destination): Promise<unknown> {
  const content = toContent(typed || refuse(t("Add what you are doing, as in “/me waves”.")));
  if ((await confirmBroadcast(audienceOf(to), content.text)) === false) return false;
  sendMessage({ ...to, content: { ...content, me: true } });
}

async function shrug(typed: string, to: Destination): Promise<unknown> {
  // As markup, the arms would make the face italic.
  const lines = asLines(typed);
  const last = lines.at(-1);
  if (last && last.language === undefined) last.spans.push(...textSpans(` ${SHRUG}`));
  else lines.push({ spans: textSpans(SHRUG) });
  const content = toContent(lines);
  if ((await confirmBroadcast(audienceOf(to), content.text)) === false) return false;
  sendMessage({ ...to, content });
}

async function away(): Promise<void> {
  await setAway(!isAway.peek());
  toast(isAway.peek() ? t("You now appear as away.") : t("You now appear as active."));
}

async function mute(_: string, { channel }: Destination): Promise<void> {
  if (!prefs.peek()) await loadPrefs();
  const [muted, name] = [!channelPrefs(channel).muted, label(ensureConversation(channel))];
  await saveChannel(channel, { muted });
  toast(muted ? t("{name} is muted.", { name }) : t("{name} is no longer muted.", { name }));
}

async function leave(_: string, { channel }: Destination, open: Open): Promise<void> {
  const of = channelOf(channel);
  if (!of.info?.is_private) return leaveChannel(channel, open);
  const title = t("Leave {name}?", { name: label(of) });
  confirmThen({ title, body: t("You will need an invitation to come back."), yes: t("Leave") }, () =>
    reporting(leaveChannel(channel)),
  );
}

/** Only the first name is the recipient, because the message may begin with another one. */
async function dm(typed: string, _: Destination, open: Open): Promise<void> {
  const [, user, rest = ""] = toMarkup(typed).match(/^<@(\w+)>[,:]?(?:\s+(.*))?$/s) ?? [];
  // Offline, a name that the page has not seen yet cannot be looked up.
  if (!user && /^[@＠]\S/.test(typed)) requireConnection();
  if (!user) refuse(t("Start with a person of this workspace, as in “/dm @ada Hello”. Nothing was sent."));
  const content = rest ? toContent(toTyped(rest)) : undefined;
  const to = { channel: await directChannel([user]), threadUs: 0, replyBroadcast: false };
  if (content) sendMessage({ ...to, content });
  const isOpened = open(conversationPath(to.channel));
  if (content && !isOpened) toast(t("Your message is on its way to {name}.", { name: displayName(user) }));
}

async function join(typed: string, _: Destination, open: Open): Promise<void> {
  if (!typed) refuse(t("Name a channel, as in “/join #design”."));
  const name = `#${typed.replace(/^#/, "").replace(/\s+/g, "-")}`;
  await lookUpNames(name);
  const channel = toMarkup(name).match(/^<#(\w+)[^>]*>$/)?.[1] ?? refuse(t("No channel {name} was found.", { name }));
  if (!ensureConversation(channel).isMember) await api("conversations.join", { channel });
  open(conversationPath(channel));
}

const BUILT_IN: Command[] = [
  { name: "/remind", usage: t("[me or #channel] [what] [when]"), desc: t("Set a reminder"), run: remind },
  { name: "/status", usage: t("[:emoji:] [text]"), desc: t("Set or clear your status"), run: status },
  { name: "/dnd", usage: t("[how long]"), desc: t("Pause or resume notifications"), run: dnd },
  { name: "/invite", usage: t("@person [#channel]"), desc: t("Add people to a channel"), run: inviteNamed },
  { name: "/topic", usage: t("[text]"), desc: t("Set the topic"), run: topic },
  { name: "/me", usage: t("[text]"), desc: t("Describe what you are doing"), run: me },
  { name: "/shrug", usage: t("[text]"), desc: t("Add a shrug to your message"), run: shrug },
  { name: "/away", desc: t("Appear as away, or as active again"), run: away },
  { name: "/mute", desc: t("Mute or unmute this conversation"), run: mute },
  { name: "/dm", usage: t("@person [text]"), desc: t("Send a direct message"), run: dm },
  { name: "/msg", usage: t("@person [text]"), desc: t("Send a direct message"), run: dm },
  { name: "/join", usage: t("#channel"), desc: t("Join and open a channel"), run: join },
  { name: "/leave", desc: t("Leave this channel"), run: leave },
];

/** An installed app keeps a command that has the name of a built-in one. */
export function allCommands(): Command[] {
  const ofApps = offers.value.commands;
  return [...ofApps, ...BUILT_IN.filter(({ name }) => !ofApps.some((other) => other.name === name))];
}

export const COMMAND = /^(\/[^\s/]+)(?:\s+([\s\S]*))?$/;

/** Returns the text of a known command, even if it is bold, italic or struck through from its start. */
export function commandIn(written: Written): string | undefined {
  const unstyled = (span: Span): Span => ({ ...span, style: span.style?.code ? span.style : undefined });
  const plain =
    typeof written === "string" ? written : written.map((line) => ({ ...line, spans: line.spans.map(unstyled) }));
  return [asTyped(written), asTyped(plain)].find((typed) => {
    const name = typed.match(COMMAND)?.[1]?.toLowerCase();
    return name && allCommands().some((one) => one.name === name);
  });
}

/** Resolves to false if the user has cancelled the command. */
export async function runCommand(typed: string, to: Destination, open: Open): Promise<boolean> {
  const [, command = "", text = ""] = typed.trim().match(COMMAND) ?? [];
  const { run, usage } = allCommands().find(({ name }) => name === command.toLowerCase()) ?? {};
  if (run && !usage && text)
    refuse(t("{command} applies to this conversation. Remove the text after it.", { command }));
  return (
    (await (run
      ? run(text, to, open)
      : api("chat.command", { channel: to.channel, command, text: text.replaceAll(NAME_STOP, "") }))) !== false
  );
}
