// Sends a draft: as a message, a file share or a command, now or later.

import { draftKey } from "../state/drafts";
import { mayBeEmoji } from "../state/emoji";
import { api, myId, RequestError } from "../state/http";
import { laterNavigation } from "../state/intent";
import { toTs } from "../state/message";
import { pendingIn, sendChange, sendMessage, withChanges } from "../state/pending";
import { timeline } from "../state/timeline";
import { failedUpload, uploadsOf } from "../state/uploads";
import { lookUpNames } from "../text/markup";
import { dateAndTime } from "../ui/format";
import { t } from "../ui/i18n";
import { toast } from "../ui/overlay";
import { checkMentions } from "./AbsentHint";
import { audienceOf, COMMAND, commandIn, type Destination, runCommand } from "./commands";
import { resolveContent, toContent } from "./content";
import { asTyped, unresolvedText, type Written } from "./lines";
import { confirmBroadcast } from "./mentions";
import { submit, type Wait } from "./submitted";

const REACTION = /^\+:([^\s:]+(?:::skin-tone-[2-6])?):$/;

function reactToLast({ channel, threadUs }: Destination, name: string): void {
  const list = timeline(channel, threadUs);
  if (pendingIn(list).length > 0)
    throw new RequestError("usage", t("Your last message has not been sent, so you cannot change it yet."));
  const last =
    !list.hasNewer &&
    list.messages.findLast((one) => one.kind === "plain" && withChanges(channel, one).awaits !== "delete");
  if (!last) throw new RequestError("usage", t("There is no latest message on screen to react to."));
  if (withChanges(channel, last).reactions?.some((one) => one.name === name && one.users.includes(myId()))) return;
  void sendChange({ kind: "react", channel, targetUs: last.us, name });
}

/** A message moves to the outbox with its files at once, unless a name must be looked up. */
async function send(to: Destination, hasFiles: boolean, written: Written, wait: Wait): Promise<boolean> {
  const { channel, threadUs } = to;
  const key = draftKey(channel, threadUs);
  const typed = commandIn(written) ?? asTyped(written);
  // Posted as a message, “/dm @ada …” would show a private text to the whole conversation.
  if (hasFiles && commandIn(written))
    throw new RequestError("usage", t("A command cannot have files. Nothing was sent."));
  const open = laterNavigation();
  const lookUp = lookUpNames(unresolvedText(written));
  if (lookUp) await wait(lookUp);
  const reaction = !hasFiles && typed.trim().match(REACTION)?.[1];
  if (reaction && mayBeEmoji(reaction)) reactToLast(to, reaction);
  else if (COMMAND.test(typed) && !hasFiles) {
    if (!(await wait(runCommand(typed, to, open)))) return false;
  } else {
    const content = toContent(written);
    const answer = confirmBroadcast(audienceOf(to), content.text);
    if (answer && !(await answer)) return false;
    if (hasFiles && uploadsOf(key).some(({ failure }) => failure.peek())) throw failedUpload();
    // The user may have removed the last file in the meantime.
    if (!content.text && !(hasFiles && uploadsOf(key).length > 0)) return false;
    // A file that was attached in the meantime is for the next message.
    sendMessage({ ...to, content }, hasFiles ? key : undefined);
    checkMentions(key, channel, content.text);
  }
  return true;
}

async function schedule(to: Destination, seconds: number, written: Written, wait: Wait): Promise<boolean> {
  const { channel, threadUs, replyBroadcast } = to;
  const key = draftKey(channel, threadUs);
  if (COMMAND.test(commandIn(written) ?? asTyped(written)) || uploadsOf(key).length > 0) {
    throw new RequestError("usage", t("Commands and files cannot be scheduled. Your draft is unchanged."));
  }
  const thread = threadUs ? { thread_ts: toTs(threadUs), reply_broadcast: replyBroadcast } : {};
  const content = await wait(resolveContent(written));
  if ((await confirmBroadcast(audienceOf(to), content.text)) === false) return false;
  await api("chat.scheduleMessage", { channel, post_at: seconds, ...thread, ...content });
  toast(t("The message will be sent {time}.", { time: dateAndTime(seconds * 1e6) }));
  return true;
}

/** Resolves to false if the user has cancelled it. */
export function sendDraft(to: Destination): Promise<boolean> {
  const key = draftKey(to.channel, to.threadUs);
  const hasFiles = uploadsOf(key).length > 0;
  return submit(key, (written, wait) => send(to, hasFiles, written, wait));
}

/** Resolves to false if the user has cancelled it. */
export const scheduleDraft = (to: Destination, seconds: number): Promise<boolean> =>
  submit(draftKey(to.channel, to.threadUs), (written, wait) => schedule(to, seconds, written, wait));
