// Translates the lines about joins and a channel's changes. The Web API has them only as English sentences.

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
