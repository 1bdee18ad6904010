// Sentences for the error codes that people can run into.

import { language, t } from "../ui/i18n";
import { RequestError } from "./http";

const CHECK_FIRST = t("If you were changing something, it may have taken effect. Check before you try again.");

const SENTENCES: Record<string, string> = {
  unreachable: `${t("The server did not respond.")} ${CHECK_FIRST}`,
  internal_error: `${t("The server could not confirm this.")} ${CHECK_FIRST}`,
  unexpected_reply: `${t("The server could not confirm this.")} ${CHECK_FIRST}`,
  closed: `${t("The connection has ended.")} ${CHECK_FIRST}`,
  idempotency_key_too_old: t(
    "It is too old to send again. Check the conversation, and write it anew if it is missing.",
  ),
  service_unavailable: t("The server is unavailable for the moment. Try again shortly."),
  ratelimited: t("That was too many requests. Wait a moment and try again."),
  channel_not_found: t("This conversation does not exist, or you do not have access to it."),
  not_in_channel: t("You are not a member of this conversation."),
  is_archived: t("This channel is archived."),
  message_not_found: t("That message no longer exists."),
  thread_not_found: t("That thread no longer exists."),
  msg_too_long: t("The message is too long. Shorten it, or send it as a file."),
  frame_too_large: t("The message is too long. Shorten it, or send it as a file."),
  time_in_past: t("Choose a time in the future."),
  time_too_far: t("Choose a time within the next 120 days."),
  restricted_too_many: t("Too many messages are scheduled. Choose another time, or cancel some."),
  invalid_scheduled_message_id: t("This message has already been sent or cancelled."),
  too_long: t("That is too long. Shorten it and try again."),
  name_taken: t("That name is already taken. Choose another."),
  invalid_name_specials: t("Use only lower-case letters, numbers, hyphens and underscores."),
  invalid_name_punctuation: t("The name needs at least one letter or number."),
  invalid_name_maxlength: t("The name can have at most 80 characters."),
  cant_leave_general: t("Everyone stays in this channel, so you cannot leave it."),
  command_not_found: t("No app has this command. To send it as a message, start with a space."),
  action_not_found: t("The app no longer offers this action."),
  bad_image: t("That file is not a PNG, JPEG or GIF picture."),
  invalid_file_type: t("The form does not accept this type of file."),
  too_many_files: t("There are too many files. Remove some."),
  calls_not_configured: t("Calls are not set up in this workspace. Ask an administrator."),
  inactive_call: t("This call has ended."),
  too_many_users: t("That is too many people for a group conversation. Create a private channel instead."),
  file_too_large: t("The file is larger than this server accepts."),
  too_many_reactions: t("This message cannot take more reactions."),
  query_too_long: t("The search is too long. Use fewer words."),
  queue_full: t("Too many changes are waiting for a connection. Try again once you are back online."),
  not_admin: t("Only an administrator can do this."),
  not_owner: t("Only an owner of the workspace can do this."),
  not_authorized: t("You are not allowed to do this."),
  last_owner: t("A workspace needs an owner. Make someone else an owner first."),
  user_is_bot: t("This is possible only for a person, not for a bot."),
  user_is_restricted: t("Guests cannot do this. Ask a member."),
  user_disabled: t("This person is deactivated. Reactivate them first."),
  user_erased: t("This person was erased, which cannot be undone."),
  user_not_found: t("This person is not in the workspace."),
  user_not_visible: t("Guests can write only to people with whom they share a conversation."),
  restricted_action: t("The workspace’s permissions do not allow this. Ask an administrator."),
  restricted_action_read_only_channel: t("Only certain people can post in this channel."),
  edit_window_closed: t("This message can no longer be edited."),
  cant_delete_message: t("Only its author or an administrator can delete this message."),
  cant_delete_file: t("Only its uploader or an administrator can delete this file."),
  file_not_found: t("That file no longer exists."),
  storage_limit_reached: t("The storage quota is used up. Delete some files, or ask an administrator."),
  already_reported: t("You have already reported this message."),
  too_many_reports: t("Too many reports are open. Tell an administrator directly."),
  report_not_found: t("This report is already closed."),
  command_taken: t("Another app already has one of these slash commands. Rename it in the manifest."),
  invalid_name: t("Use only lower-case letters, numbers, hyphens and underscores."),
  invalid_name_required: t("Enter a name."),
  reserved_name: t("That name is reserved. Choose another."),
  name_already_exists: t("Another group has that name. Choose another."),
  handle_already_exists: t("That handle is already taken. Choose another."),
  already_archived: t("This channel is already archived."),
  not_archived: t("This channel is not archived."),
  cant_archive_general: t("Everyone stays in this channel, so it cannot be archived."),
  cant_kick_from_general: t("Everyone stays in this channel, so nobody can be removed."),
  cant_kick_self: t("To leave a channel yourself, open it and select its name."),
};

export function explain(error: unknown): string {
  if (error instanceof RequestError && error.sentence) return error.sentence;
  const code = (error as { code?: unknown } | undefined)?.code;
  if (typeof code !== "string") return t("Something went wrong. Try again, or reload the page.");
  return SENTENCES[code] ?? t("The server refused this: {code}.", { code: code.replaceAll("_", " ") });
}

/**
 * Drops the server's sentence if this file has one for the code. Without a more exact one, the server explains a code
 * as it would for a sign-in, where `name_taken` is about a user name. It does name what was not found, but only in English.
 */
export function withOwnSentence(error: unknown): unknown {
  if (!(error instanceof RequestError)) return error;
  if (!error.code.endsWith("_not_found")) return error.code in SENTENCES ? new RequestError(error.code) : error;
  if (language === "en") return error;
  return new RequestError(error.code, SENTENCES[error.code] ?? t("That no longer exists. Reload the page."));
}

/** Explains why a post or an edit failed. The only permission that applies to its text is for mentions. */
export function explainPost(error: unknown): string {
  const isMention = (error as { code?: unknown } | undefined)?.code === "restricted_action";
  return isMention ? t("You may not use @channel, @here or @everyone in this workspace.") : explain(error);
}
