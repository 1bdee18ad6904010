//! The table of Web API methods: the scopes, arguments, rate tier and handler of each.
//!
//! Scopes are alternatives: one is enough. Methods on conversations also check the scope for the kind of conversation.

mod admin;
pub mod ignored;

use actors_api::args::{self, Arguments, Entry};
use actors_api::assistant::session;
use actors_api::chat::{scheduled, stream};
use actors_api::method::Method;
use actors_api::method::MethodHandler::{Known, Open};
use actors_api::{ApiResult, Call};
use actors_api::{
    account, apps, assistant, bookmarks, calls, changes, chat, conversations, dnd, emoji, files, history,
    membership, photo, pins, prefs, presence, profile, reactions, reminders, rtm_start, search, stars,
    threads, usergroups, users,
};
use actors_api::{inbox, read_state};
use actors_apps::{
    agent, attachment_actions, block_actions, home, interaction, options, shortcut, token_exchange,
    uninstall, view,
};
use actors_context::Context;
use actors_context::rate_limits::Tier::{self, Special, T1, T2, T3, T4};
use actors_model::idempotency::Args;
use admin::{channels, checked, commands, lists, people};
use futures::future::BoxFuture;

const READ: &[&str] = &["channels:read", "groups:read", "im:read", "mpim:read"];
const HISTORY: &[&str] = &["channels:history", "groups:history", "im:history", "mpim:history"];
const MANAGE: &[&str] = &["channels:manage", "channels:write", "groups:write"];
const INVITE: &[&str] =
    &["channels:manage", "channels:write", "channels:write.invites", "groups:write", "groups:write.invites"];
const TOPIC: &[&str] = &[
    "channels:manage",
    "channels:write",
    "channels:write.topic",
    "groups:write",
    "groups:write.topic",
    "im:write",
    "im:write.topic",
    "mpim:write",
    "mpim:write.topic",
];
const WRITE: &[&str] = &["channels:manage", "channels:write", "groups:write", "im:write", "mpim:write"];
const OPEN: &[&str] = &["im:write", "mpim:write", "channels:manage", "channels:write", "groups:write"];
const CHAT: &[&str] = &["chat:write"];
const FILES_WRITE: &[&str] = &["files:write"];
const USERGROUPS_WRITE: &[&str] = &["usergroups:write"];
const PROFILE: &[&str] = &["users.profile:read", "users:read"];
const JOIN: &[&str] = &["channels:join", "channels:write"];
const ASSISTANT: &[&str] = &["assistant:write", "chat:write"];
const CALLS_READ: &[&str] = &["calls:read", "chat:write"];
const CALLS_WRITE: &[&str] = &["calls:write", "chat:write"];

type Row = (Method, &'static [Entry]);
type ScopeNames = &'static [&'static str];
type Handler = for<'a> fn(&'a Call) -> BoxFuture<'a, ApiResult>;
type OpenHandler = for<'a> fn(&'a Context, &'a Args) -> BoxFuture<'a, ApiResult>;

/// Describes a method that needs a user or bot token. `A` is the struct that its handler parses.
const fn method<A: Arguments>(name: &'static str, tier: Tier, scopes: ScopeNames, run: Handler) -> Row {
    (Method { name, tier, scopes, required: A::REQUIRED, apps: false, run: Known(run) }, A::DECLARED)
}

/// Describes a method that also accepts app-level tokens.
const fn for_apps<A: Arguments>(name: &'static str, tier: Tier, scopes: ScopeNames, run: Handler) -> Row {
    (Method { name, tier, scopes, required: A::REQUIRED, apps: true, run: Known(run) }, A::DECLARED)
}

/// Describes a method that needs no token.
const fn open<A: Arguments>(name: &'static str, run: OpenHandler) -> Row {
    (Method { name, tier: T4, scopes: &[], required: A::REQUIRED, apps: true, run: Open(run) }, A::DECLARED)
}

/// All methods, sorted by name.
pub static METHODS: &[Method] = &{
    let mut methods = [TABLE[0].0; TABLE.len()];
    let mut at = 0;
    while at < TABLE.len() {
        methods[at] = TABLE[at].0;
        at += 1;
    }
    methods
};

/// All methods with their arguments, sorted by name. If this were a `const`, each crate that uses it would compile all
/// handlers again.
#[rustfmt::skip]
pub static TABLE: &[(Method, &[Entry])] = &[
    method::<inbox::Items>("activity.list", T4, HISTORY, |call| Box::pin(inbox::activity(call))),
    method::<inbox::Mark>("activity.mark", T4, HISTORY, |call| Box::pin(inbox::mark_activity(call))),
    method::<admin::Page>("admin.apps.approved.list", T2, &["admin.apps:read"],
        |call| checked(call, lists::apps(call))),
    method::<admin::App>("admin.apps.uninstall", T2, &["admin.apps:write"],
        |call| checked(call, commands::uninstall(call))),
    method::<admin::Channel>("admin.conversations.archive", T2, &["admin.conversations:write"],
        |call| checked(call, commands::on_channel(call, "channel.archive"))),
    method::<admin::Channel>("admin.conversations.convertToPrivate", T2, &["admin.conversations:write"],
        |call| checked(call, commands::on_channel(call, "channel.make_private"))),
    method::<channels::Create>("admin.conversations.create", T2, &["admin.conversations:write"],
        |call| checked(call, channels::create(call))),
    method::<admin::Channel>("admin.conversations.delete", T2, &["admin.conversations:write"],
        |call| checked(call, channels::delete(call))),
    method::<admin::Channel>("admin.conversations.getConversationPrefs", T2, &["admin.conversations:read"],
        |call| checked(call, channels::get_prefs(call))),
    method::<channels::Invite>("admin.conversations.invite", T2, &["admin.conversations:write"],
        |call| checked(call, channels::invite(call))),
    method::<admin::Rename>("admin.conversations.rename", T2, &["admin.conversations:write"],
        |call| checked(call, commands::rename_channel(call))),
    method::<channels::Search>("admin.conversations.search", T2, &["admin.conversations:read"],
        |call| checked(call, channels::search(call))),
    method::<channels::Prefs>("admin.conversations.setConversationPrefs", T2, &["admin.conversations:write"],
        |call| checked(call, channels::set_prefs(call))),
    method::<admin::Channel>("admin.conversations.unarchive", T2, &["admin.conversations:write"],
        |call| checked(call, commands::on_channel(call, "channel.unarchive"))),
    method::<admin::Emoji>("admin.emoji.add", T2, &["admin.teams:write"],
        |call| checked(call, commands::add_emoji(call))),
    method::<admin::Alias>("admin.emoji.addAlias", T2, &["admin.teams:write"],
        |call| checked(call, commands::add_alias(call))),
    method::<admin::Page>("admin.emoji.list", T2, &["admin.teams:read"], |call| checked(call, lists::emoji(call))),
    method::<admin::Name>("admin.emoji.remove", T2, &["admin.teams:write"],
        |call| checked(call, commands::on_name(call, "emoji.remove"))),
    method::<admin::NewName>("admin.emoji.rename", T2, &["admin.teams:write"],
        |call| checked(call, commands::rename_emoji(call))),
    method::<admin::Page>("admin.teams.admins.list", T2, &["admin.teams:read"],
        |call| checked(call, people::admins(call))),
    method::<args::Nothing>("admin.teams.list", T2, &["admin.teams:read"], |call| checked(call, lists::teams(call))),
    method::<admin::Page>("admin.teams.owners.list", T2, &["admin.teams:read"],
        |call| checked(call, people::owners(call))),
    method::<args::Nothing>("admin.teams.settings.info", T2, &["admin.teams:read"],
        |call| checked(call, lists::team(call))),
    method::<admin::Name>("admin.teams.settings.setName", T2, &["admin.teams:write"],
        |call| checked(call, commands::on_name(call, "workspace.rename"))),
    method::<admin::GroupChannels>("admin.usergroups.addChannels", T2, &["admin.usergroups:write"],
        |call| checked(call, commands::on_group(call, "usergroup.add"))),
    method::<admin::Group>("admin.usergroups.listChannels", T2, &["admin.usergroups:read"],
        |call| checked(call, lists::group_channels(call))),
    method::<admin::GroupChannels>("admin.usergroups.removeChannels", T2, &["admin.usergroups:write"],
        |call| checked(call, commands::on_group(call, "usergroup.remove"))),
    method::<people::Assign>("admin.users.assign", T2, &["admin.users:write"],
        |call| checked(call, people::assign(call))),
    method::<people::Invite>("admin.users.invite", T2, &["admin.users:write"],
        |call| checked(call, people::invite(call))),
    method::<people::List>("admin.users.list", T2, &["admin.users:read"], |call| checked(call, people::list(call))),
    method::<admin::User>("admin.users.remove", T2, &["admin.users:write"],
        |call| checked(call, commands::deactivate(call))),
    method::<people::Session>("admin.users.session.invalidate", T2, &["admin.users:write"],
        |call| checked(call, people::end_session(call))),
    method::<people::Sessions>("admin.users.session.list", T2, &["admin.users:read"],
        |call| checked(call, people::sessions(call))),
    method::<people::Reset>("admin.users.session.reset", T2, &["admin.users:write"],
        |call| checked(call, people::reset(call))),
    method::<people::ResetBulk>("admin.users.session.resetBulk", T2, &["admin.users:write"],
        |call| checked(call, people::reset_bulk(call))),
    method::<admin::User>("admin.users.setAdmin", T2, &["admin.users:write"],
        |call| checked(call, commands::set_role(call, "admin"))),
    method::<admin::User>("admin.users.setOwner", T2, &["admin.users:write"],
        |call| checked(call, commands::set_role(call, "owner"))),
    method::<admin::User>("admin.users.setRegular", T2, &["admin.users:write"],
        |call| checked(call, commands::set_role(call, "member"))),
    method::<session::Rename>("agents.sessions.rename", T3, CHAT, |call| Box::pin(session::rename(call))),
    method::<session::SetStatus>("agents.sessions.setStatus", Special, CHAT,
        |call| Box::pin(session::set_status(call))),
    open::<actors_api::ApiTest>("api.test", |_, args| Box::pin(async { actors_api::api_test(args) })),
    method::<shortcut::Run>("apps.actions.v2.execute", T4, CHAT, |call| Box::pin(shortcut::run(call))),
    for_apps::<args::Nothing>("apps.connections.open", T1, &["connections:write"],
        |call| Box::pin(apps::connections_open(call))),
    method::<home::Open>("apps.home.dispatchOpenEvent", T4, CHAT, |call| Box::pin(home::open(call))),
    method::<uninstall::Client>("apps.uninstall", T1, &[], |call| Box::pin(uninstall::uninstall(call))),
    method::<assistant::Status>("assistant.threads.setStatus", Special, ASSISTANT,
        |call| Box::pin(assistant::set_status(call))),
    method::<assistant::Prompts>("assistant.threads.setSuggestedPrompts", T3, ASSISTANT,
        |call| Box::pin(assistant::set_suggested_prompts(call))),
    method::<assistant::Title>("assistant.threads.setTitle", T3, ASSISTANT,
        |call| Box::pin(assistant::set_title(call))),
    for_apps::<account::Revoke>("auth.revoke", T3, &[], |call| Box::pin(account::auth_revoke(call))),
    for_apps::<account::Teams>("auth.teams.list", T2, &[], |call| Box::pin(account::auth_teams_list(call))),
    for_apps::<args::Nothing>("auth.test", Special, &[], |call| Box::pin(account::auth_test(call))),
    method::<block_actions::Actions>("blocks.actions", T4, CHAT, |call| Box::pin(block_actions::actions(call))),
    method::<options::Suggest>("blocks.suggestions", T4, CHAT, |call| Box::pin(options::suggest(call))),
    method::<bookmarks::Add>("bookmarks.add", T2, &["bookmarks:write"], |call| Box::pin(bookmarks::add(call))),
    method::<bookmarks::Edit>("bookmarks.edit", T2, &["bookmarks:write"], |call| Box::pin(bookmarks::edit(call))),
    method::<bookmarks::List>("bookmarks.list", T3, &["bookmarks:read"], |call| Box::pin(bookmarks::list(call))),
    method::<bookmarks::Target>("bookmarks.remove", T2, &["bookmarks:write"], |call| Box::pin(bookmarks::remove(call))),
    method::<users::Bot>("bots.info", T3, &["users:read"], |call| Box::pin(users::bots_info(call))),
    method::<calls::Add>("calls.add", T2, CALLS_WRITE, |call| Box::pin(calls::add(call))),
    method::<calls::End>("calls.end", T2, CALLS_WRITE, |call| Box::pin(calls::end(call))),
    method::<calls::Id>("calls.info", T2, CALLS_READ, |call| Box::pin(calls::info(call))),
    method::<calls::People>("calls.participants.add", T2, CALLS_WRITE, |call| Box::pin(calls::add_participants(call))),
    method::<calls::People>("calls.participants.remove", T2, CALLS_WRITE,
        |call| Box::pin(calls::remove_participants(call))),
    method::<args::Channel>("calls.start", T2, CHAT, |call| Box::pin(calls::start(call))),
    method::<calls::Update>("calls.update", T2, CALLS_WRITE, |call| Box::pin(calls::update(call))),
    method::<stream::Append>("chat.appendStream", T4, CHAT, |call| Box::pin(stream::append(call))),
    method::<attachment_actions::Act>("chat.attachmentAction", T4, CHAT,
        |call| Box::pin(attachment_actions::act(call))),
    method::<attachment_actions::Act>("chat.attachmentSuggestion", T4, CHAT,
        |call| Box::pin(attachment_actions::suggest(call))),
    method::<interaction::Slash>("chat.command", T4, CHAT, |call| Box::pin(interaction::command(call))),
    method::<args::Message>("chat.delete", T3, CHAT, |call| Box::pin(chat::delete(call))),
    method::<scheduled::Delete>("chat.deleteScheduledMessage", T3, CHAT, |call| Box::pin(scheduled::delete(call))),
    method::<chat::Permalink>("chat.getPermalink", Special, &[], |call| Box::pin(chat::get_permalink(call))),
    method::<chat::Me>("chat.meMessage", T3, CHAT, |call| Box::pin(chat::me_message(call))),
    method::<chat::Ephemeral>("chat.postEphemeral", T4, CHAT, |call| Box::pin(chat::post_ephemeral(call))),
    method::<chat::Post>("chat.postMessage", Special, CHAT, |call| Box::pin(chat::post_message(call))),
    method::<scheduled::Schedule>("chat.scheduleMessage", T3, CHAT, |call| Box::pin(scheduled::schedule(call))),
    method::<scheduled::List>("chat.scheduledMessages.list", T3, CHAT, |call| Box::pin(scheduled::list(call))),
    method::<stream::Start>("chat.startStream", T2, CHAT, |call| Box::pin(stream::start(call))),
    method::<stream::Stop>("chat.stopStream", T2, CHAT, |call| Box::pin(stream::stop(call))),
    method::<chat::unfurl::Unfurl>("chat.unfurl", T3, &["links:write"], |call| Box::pin(chat::unfurl(call))),
    method::<chat::Update>("chat.update", T3, CHAT, |call| Box::pin(chat::update(call))),
    method::<agent::ChangeContext>("client.agentContext", T4, CHAT, |call| Box::pin(agent::change_context(call))),
    method::<assistant::Place>("client.agentStop", T3, CHAT, |call| Box::pin(session::stop(call))),
    method::<assistant::Threads>("client.agentThreads", T4, HISTORY, |call| Box::pin(assistant::threads(call))),
    method::<args::Nothing>("client.appCommands", T3, &[], |call| Box::pin(shortcut::list(call))),
    method::<args::Channel>("conversations.archive", T2, MANAGE, |call| Box::pin(changes::archive(call))),
    method::<args::Channel>("conversations.close", T2, OPEN, |call| Box::pin(membership::close(call))),
    method::<read_state::Counts>("conversations.counts", T4, READ, |call| Box::pin(read_state::counts(call))),
    method::<membership::Create>("conversations.create", T2, MANAGE, |call| Box::pin(membership::create(call))),
    method::<history::History>("conversations.history", T3, HISTORY, |call| Box::pin(history::history(call))),
    method::<conversations::Info>("conversations.info", T3, READ, |call| Box::pin(conversations::info(call))),
    method::<membership::Invite>("conversations.invite", T3, INVITE, |call| Box::pin(membership::invite(call))),
    method::<args::Channel>("conversations.join", T3, JOIN, |call| Box::pin(membership::join(call))),
    method::<changes::Kick>("conversations.kick", T3, MANAGE, |call| Box::pin(changes::kick(call))),
    method::<args::Channel>("conversations.leave", T3, WRITE, |call| Box::pin(membership::leave(call))),
    method::<conversations::List>("conversations.list", T2, READ, |call| Box::pin(conversations::list(call))),
    method::<membership::Mark>("conversations.mark", T3, WRITE, |call| Box::pin(membership::mark(call))),
    method::<read_state::MarkAll>("conversations.markAll", T2, WRITE, |call| Box::pin(read_state::mark_all(call))),
    method::<read_state::MarkUnread>("conversations.markUnread", T4, WRITE,
        |call| Box::pin(read_state::mark_unread(call))),
    method::<conversations::Members>("conversations.members", T4, READ, |call| Box::pin(conversations::members(call))),
    method::<membership::Open>("conversations.open", T3, OPEN, |call| Box::pin(membership::open(call))),
    method::<args::Channel>("conversations.receipts", T4, HISTORY, |call| Box::pin(read_state::receipts(call))),
    method::<changes::Rename>("conversations.rename", T2, MANAGE, |call| Box::pin(changes::rename(call))),
    method::<history::Replies>("conversations.replies", T3, HISTORY, |call| Box::pin(history::replies(call))),
    method::<changes::Purpose>("conversations.setPurpose", T2, TOPIC, |call| Box::pin(changes::set_purpose(call))),
    method::<changes::Topic>("conversations.setTopic", T2, TOPIC, |call| Box::pin(changes::set_topic(call))),
    method::<args::Channel>("conversations.unarchive", T2, MANAGE, |call| Box::pin(changes::unarchive(call))),
    method::<args::Nothing>("dnd.endDnd", T2, &["dnd:write"], |call| Box::pin(dnd::end_dnd(call))),
    method::<args::Nothing>("dnd.endSnooze", T2, &["dnd:write"], |call| Box::pin(dnd::end_snooze(call))),
    method::<args::User>("dnd.info", T3, &["dnd:read"], |call| Box::pin(dnd::info(call))),
    method::<dnd::SetSnooze>("dnd.setSnooze", T2, &["dnd:write"], |call| Box::pin(dnd::set_snooze(call))),
    method::<dnd::TeamInfo>("dnd.teamInfo", T2, &["dnd:read"], |call| Box::pin(dnd::team_info(call))),
    method::<args::Nothing>("emoji.list", T2, &["emoji:read"], |call| Box::pin(emoji::list(call))),
    method::<files::Complete>("files.completeUploadExternal", T4, FILES_WRITE,
        |call| Box::pin(files::complete_upload_external(call))),
    method::<files::Id>("files.delete", T3, FILES_WRITE, |call| Box::pin(files::delete(call))),
    method::<files::Reserve>("files.getUploadURLExternal", T4, FILES_WRITE,
        |call| Box::pin(files::get_upload_url_external(call))),
    method::<files::Id>("files.info", T4, &["files:read"], |call| Box::pin(files::info(call))),
    method::<files::List>("files.list", T3, &["files:read"], |call| Box::pin(files::list(call))),
    method::<files::Id>("files.revokePublicURL", T3, FILES_WRITE, |call| Box::pin(files::revoke_public_url(call))),
    method::<files::Id>("files.sharedPublicURL", T3, FILES_WRITE, |call| Box::pin(files::shared_public_url(call))),
    method::<files::Upload>("files.upload", T2, FILES_WRITE, |call| Box::pin(files::upload(call))),
    method::<membership::OpenIm>("im.open", T3, &["im:write"], |call| Box::pin(membership::open_im(call))),
    method::<inbox::Counts>("inbox.counts", T4, HISTORY, |call| Box::pin(inbox::counts(call))),
    open::<token_exchange::Access>("oauth.v2.access",
        |context, args| Box::pin(token_exchange::v2_access(context, args))),
    method::<pins::Add>("pins.add", T2, &["pins:write"], |call| Box::pin(pins::add(call))),
    method::<pins::List>("pins.list", T2, &["pins:read"], |call| Box::pin(pins::list(call))),
    method::<pins::Remove>("pins.remove", T2, &["pins:write"], |call| Box::pin(pins::remove(call))),
    method::<reactions::Change>("reactions.add", T3, &["reactions:write"], |call| Box::pin(reactions::add(call))),
    method::<reactions::Get>("reactions.get", T3, &["reactions:read"], |call| Box::pin(reactions::get(call))),
    method::<reactions::List>("reactions.list", T2, &["reactions:read"], |call| Box::pin(reactions::list(call))),
    method::<reactions::Change>("reactions.remove", T2, &["reactions:write"], |call| Box::pin(reactions::remove(call))),
    method::<reminders::Add>("reminders.add", T2, &["reminders:write"], |call| Box::pin(reminders::add(call))),
    method::<reminders::Id>("reminders.complete", T2, &["reminders:write"], |call| Box::pin(reminders::complete(call))),
    method::<reminders::Id>("reminders.delete", T2, &["reminders:write"], |call| Box::pin(reminders::delete(call))),
    method::<reminders::Id>("reminders.info", T2, &["reminders:read"], |call| Box::pin(reminders::info(call))),
    method::<args::Cursor>("reminders.list", T2, &["reminders:read"], |call| Box::pin(reminders::list(call))),
    method::<account::Connect>("rtm.connect", T1, &["rtm:stream"], |call| Box::pin(account::rtm_connect(call))),
    method::<rtm_start::Start>("rtm.start", T1, &["rtm:stream"], |call| Box::pin(rtm_start::start(call))),
    method::<search::Messages>("search.all", T2, &["search:read"], |call| Box::pin(search::all(call))),
    method::<search::Find>("search.files", T2, &["search:read"], |call| Box::pin(search::files(call))),
    method::<search::Messages>("search.messages", T2, &["search:read"], |call| Box::pin(search::messages(call))),
    method::<stars::Add>("stars.add", T2, &["stars:write"], |call| Box::pin(stars::add(call))),
    method::<stars::List>("stars.list", T3, &["stars:read"], |call| Box::pin(stars::list(call))),
    method::<args::Item>("stars.remove", T2, &["stars:write"], |call| Box::pin(stars::remove(call))),
    method::<threads::Follow>("subscriptions.thread.add", T3, HISTORY, |call| Box::pin(threads::add(call))),
    method::<inbox::Threads>("subscriptions.thread.list", T4, HISTORY, |call| Box::pin(inbox::threads(call))),
    method::<threads::Mark>("subscriptions.thread.mark", T3, HISTORY, |call| Box::pin(threads::mark(call))),
    method::<inbox::UpTo>("subscriptions.thread.markAll", T2, HISTORY, |call| Box::pin(inbox::mark_threads(call))),
    method::<threads::Follow>("subscriptions.thread.remove", T3, HISTORY, |call| Box::pin(threads::remove(call))),
    method::<account::TeamInfo>("team.info", T3, &["team:read"], |call| Box::pin(account::team_info(call))),
    method::<args::Nothing>("team.profile.get", T3, PROFILE, |call| Box::pin(account::team_profile_get(call))),
    method::<usergroups::Create>("usergroups.create", T2, USERGROUPS_WRITE, |call| Box::pin(usergroups::create(call))),
    method::<usergroups::Switch>("usergroups.disable", T2, USERGROUPS_WRITE,
        |call| Box::pin(usergroups::disable(call))),
    method::<usergroups::Switch>("usergroups.enable", T2, USERGROUPS_WRITE, |call| Box::pin(usergroups::enable(call))),
    method::<usergroups::List>("usergroups.list", T2, &["usergroups:read"], |call| Box::pin(usergroups::list(call))),
    method::<usergroups::Update>("usergroups.update", T2, USERGROUPS_WRITE, |call| Box::pin(usergroups::update(call))),
    method::<usergroups::Users>("usergroups.users.list", T2, &["usergroups:read"],
        |call| Box::pin(usergroups::users_list(call))),
    method::<usergroups::SetUsers>("usergroups.users.update", T2, USERGROUPS_WRITE,
        |call| Box::pin(usergroups::users_update(call))),
    method::<conversations::OfUser>("users.conversations", T2, READ, |call| Box::pin(conversations::of_user(call))),
    method::<args::Nothing>("users.deletePhoto", T2, &["users.profile:write"], |call| Box::pin(photo::delete(call))),
    method::<args::User>("users.getPresence", T3, &["users:read"], |call| Box::pin(presence::get(call))),
    method::<args::Nothing>("users.identity", T3, &["identity.basic", "users:read"],
        |call| Box::pin(users::identity(call))),
    method::<users::Info>("users.info", T4, &["users:read"], |call| Box::pin(users::info(call))),
    method::<users::List>("users.list", T2, &["users:read"], |call| Box::pin(users::list(call))),
    method::<users::Email>("users.lookupByEmail", T3, &["users:read.email"],
        |call| Box::pin(users::lookup_by_email(call))),
    method::<args::Nothing>("users.prefs.get", T3, PROFILE, |call| Box::pin(prefs::get(call))),
    method::<prefs::Set>("users.prefs.set", T3, &["users.profile:write"], |call| Box::pin(prefs::set(call))),
    method::<args::User>("users.profile.get", T4, PROFILE, |call| Box::pin(users::profile_get(call))),
    method::<profile::Set>("users.profile.set", T3, &["users.profile:write"], |call| Box::pin(profile::set(call))),
    method::<args::Nothing>("users.setActive", T2, &["users:write"], |call| Box::pin(users::set_active(call))),
    method::<photo::Set>("users.setPhoto", T2, &["users.profile:write"], |call| Box::pin(photo::set(call))),
    method::<presence::Set>("users.setPresence", T2, &["users:write"], |call| Box::pin(presence::set(call))),
    method::<view::Id>("views.close", T4, CHAT, |call| Box::pin(view::close(call))),
    method::<view::Open>("views.open", T4, &[], |call| Box::pin(view::open(call))),
    method::<view::Publish>("views.publish", T4, &[], |call| Box::pin(view::publish(call))),
    method::<view::Open>("views.push", T4, &[], |call| Box::pin(view::push(call))),
    method::<view::Submit>("views.submit", T4, CHAT, |call| Box::pin(view::submit(call))),
    method::<view::Update>("views.update", T4, &[], |call| Box::pin(view::update(call))),
];

/// Returns the method with this name.
pub fn find(name: &str) -> Option<&'static Method> {
    METHODS.binary_search_by(|method| method.name.cmp(name)).ok().map(|at| &METHODS[at])
}

#[cfg(test)]
mod tests {
    use super::{METHODS, find};
    use actors_model::scopes::Scopes;
    use proto::v1::TokenKind;

    #[test]
    fn every_method_is_found_by_its_name() {
        for method in METHODS {
            assert_eq!(find(method.name).map(|found| found.name), Some(method.name), "the table is sorted");
        }
        assert!(find("admin.users.setExpiration").is_none());
        assert!(find("").is_none());
    }

    #[test]
    fn default_scopes_allow_every_method_but_those_of_administrators() {
        for method in METHODS {
            // Only app-level tokens have this scope, and it is their only one.
            let kinds = match method.scopes {
                ["connections:write"] => &[TokenKind::App][..],
                _ => &[TokenKind::Bot, TokenKind::User],
            };
            for kind in kinds {
                let defaults = Scopes::default_for(*kind);
                let is_allowed =
                    method.scopes.is_empty() || method.scopes.iter().any(|scope| defaults.has(scope));
                assert_eq!(
                    is_allowed,
                    !method.name.starts_with("admin."),
                    "{kind:?} tokens and {}",
                    method.name
                );
            }
        }
    }
}
