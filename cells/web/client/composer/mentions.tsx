// Shows whom a message will mention before it is sent, and asks before it notifies a whole conversation.

import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import {
  type Conversation,
  conversation,
  ensureConversation,
  isDirect,
  label,
  refreshConversation,
} from "../state/conversations";
import { may } from "../state/rights";
import { nameQueries, plainText, toMarkup } from "../text/markup";
import { lookUp } from "../text/names";
import { t, tn } from "../ui/i18n";
import { ask } from "../ui/overlay";
import { linesMarkup, unresolvedText, type Written, withReferences } from "./lines";

/** A broadcast to more people than this needs a confirmation. */
const UNCONFIRMED_PEOPLE_MAX = 5;
const LOOK_UP_DELAY_MS = 300;
const MENTION = /<(?:[@#]|!subteam\^|!(?:here|channel|everyone)\b)[^<>]*>/g;
const BROADCAST = /<!(here|channel|everyone)\b/g;

/** Where a text will appear. A broadcast notifies only in a post, and not in a reply that stays in its thread. */
export interface Audience {
  channel: string;
  kind: "post" | "reply" | "edit";
}

const broadcastsIn = (markup: string): string[] => [...markup.matchAll(BROADCAST)].map(([, word]) => `@${word}`);

/** Returns the broadcast that reaches the most people. */
function widestBroadcast(markup: string): string | undefined {
  const words = broadcastsIn(markup);
  return words.find((word) => word !== "@here") ?? words[0];
}

/** Returns the number of members besides the user, if it is known. */
function othersIn(of: Conversation): number | undefined {
  if (isDirect(of)) return of.others.length;
  return of.info?.num_members && !of.isOutdated ? of.info.num_members - 1 : undefined;
}

const mayBroadcast = (of: Conversation): boolean => isDirect(of) || may("mention_everyone");

function reach(word: string, of: Conversation): string {
  const [count, values] = [othersIn(of), { word, name: label(of) }];
  if (count === undefined) return t("{word} notifies the members of {name}.", values);
  return tn(
    "{word} notifies up to {count} person in {name}.",
    "{word} notifies up to {count} people in {name}.",
    count,
    values,
  );
}

/** Returns the markup of each mention that sending would produce. Unknown names are looked up after a pause. */
export function useMentions(written: Written): string[] {
  const markup = typeof written === "string" ? toMarkup(written) : linesMarkup(written.map(withReferences));
  const queries = nameQueries(unresolvedText(written));
  useEffect(() => {
    const timer = queries.length > 0 ? setTimeout(() => lookUp(queries), LOOK_UP_DELAY_MS) : undefined;
    return () => clearTimeout(timer);
  }, [JSON.stringify(queries)]);
  return [...new Set(markup.match(MENTION))];
}

function broadcastEffect(word: string, { channel, kind }: Audience): string {
  const of = conversation(channel);
  if (kind === "edit") return t("{word} notifies nobody in an edit.", { word });
  if (!of) return "";
  if (!mayBroadcast(of)) return t("You may not use @channel, @here or @everyone in this workspace.");
  return kind === "post" ? reach(word, of) : t("{word} notifies nobody in a reply that stays in its thread.", { word });
}

interface NoteProps {
  mentions: string[];
  audience: Audience;
  /** Whether to name all mentions, because the box cannot highlight them. */
  isPlain: boolean;
}

export function MentionNote({ mentions, audience, isPlain }: NoteProps): JSX.Element | null {
  const word = widestBroadcast(mentions.join());
  const named = isPlain ? mentions.filter((one) => !one.startsWith("<#")) : [];
  if (!word && named.length === 0) return null;
  return (
    <p class="mention-note" role="status">
      {named.length > 0 && t("Mentions")}
      {named.map((one) => (
        <bdi key={one} class="mention">
          {plainText(one)}
        </bdi>
      ))}
      {word && <span>{broadcastEffect(word, audience)}</span>}
    </p>
  );
}

async function confirmed(word: string, of: Conversation): Promise<boolean> {
  // If this fails, the user is asked without a number.
  if (othersIn(of) === undefined) await refreshConversation(of.id).catch(() => {});
  if ((othersIn(of) ?? Infinity) <= UNCONFIRMED_PEOPLE_MAX) return true;
  const body = (
    <>
      <p>{reach(word, of)}</p>
      <p class="muted">{t("To write the word without notifying anyone, format it as code.")}</p>
    </>
  );
  return ask({ title: t("Notify everyone?"), body, yes: t("Notify them"), no: t("Keep editing"), look: "primary" });
}

/**
 * Asks before markup notifies many people. `agreed` is markup that the user has
 * confirmed before. Returns nothing if there is no need to ask, so that the caller can go on at once.
 */
export function confirmBroadcast(
  { channel, kind }: Audience,
  markup: string,
  agreed = "",
): Promise<boolean> | undefined {
  const [word, of] = [widestBroadcast(markup), ensureConversation(channel)];
  const isNew = word && kind === "post" && !broadcastsIn(agreed).includes(word);
  return isNew && mayBroadcast(of) ? confirmed(word, of) : undefined;
}
