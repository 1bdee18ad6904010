// Translates the lines about joins, changes and reminders. The Web API has them only as English sentences.

import type { Message } from "../state/message";
import { language, t } from "../ui/i18n";

type Parts = { name: string; value: string };

const LINE = /^(<@\w+(?:\|[^>]*)?>|An administrator) (.*)$/s;
const SENTENCES: [RegExp, (parts: Parts) => string][] = [
  [/^has joined the channel$/, (parts) => t("{name} has joined the channel", parts)],
  [/^has left the channel$/, (parts) => t("{name} has left the channel", parts)],
  [/^has renamed the channel to "(.*)"$/s, (parts) => t("{name} has renamed the channel to “{value}”", parts)],
  [/^set the channel topic: (.*)$/s, (parts) => t("{name} set the channel topic: {value}", parts)],
  [/^set the channel purpose: (.*)$/s, (parts) => t("{name} set the channel purpose: {value}", parts)],
  [/^pinned a message to this channel\.$/, (parts) => t("{name} pinned a message to this channel.", parts)],
  [/^archived the channel$/, (parts) => t("{name} archived the channel", parts)],
  [/^un-archived the channel$/, (parts) => t("{name} un-archived the channel", parts)],
];

/** Returns a system message's text in the user's language. An unknown sentence stays as it is. */
export function systemText(text: string): string {
  if (language === "en") return text;
  const [, actor = "", rest = ""] = LINE.exec(text) ?? [];
  const name = actor.startsWith("<") ? actor : t("An administrator");
  for (const [pattern, sentence] of SENTENCES) {
    const found = pattern.exec(rest);
    if (found) return sentence({ name, value: found[1] ?? "" });
  }
  return text;
}

/** The server posts its notices without a sender, which the Web API gives as this user. */
const SYSTEM_USERS = ["", "USLACKBOT"];
const ANNOUNCEMENT = /^set up a reminder to “(.*)” in this channel\.$/s;
const NOT_POSTED = /^Your message for (<#\w+>) was not posted \((\w+)\): (.*)$/s;
const IN_DOUBT = /^It is not known whether your message for (<#\w+>) was posted: (.*)$/s;

/** Returns a message's text. A notice that the server has written about a reminder is in the user's language. */
export function noticeText({ text, user, isReminder }: Message): string {
  if (language === "en") return text;
  if (isReminder)
    return text.replace(ANNOUNCEMENT, (_, value) => t("set up a reminder to “{value}” in this channel.", { value }));
  if (!SYSTEM_USERS.includes(user)) return text;

  const refused = text.match(NOT_POSTED);
  if (refused) {
    const [, channel, code, value] = refused;
    return t("Your message for {channel} was not posted ({code}): {value}", { channel, code, value });
  }
  return text.replace(IN_DOUBT, (_, channel, value) =>
    t("It is not known whether your message for {channel} was posted: {value}", { channel, value }),
  );
}
