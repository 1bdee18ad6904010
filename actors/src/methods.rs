//! The table of Web API methods: the scopes, arguments, rate tier and handler of each.
//!
//! Scopes are alternatives: one is enough. Methods on conversations also check the scope for the kind of conversation.

mod admin;

use actors_api::args::{self, Entry, RequiredNames};
use actors_api::assistant::session;
use actors_api::chat::{scheduled, stream};
use actors_api::method::Method;
use actors_api::method::MethodHandler::{Known, Open};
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
use actors_context::rate_limits::Tier;
use admin::{channels, lists, people};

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

/// Returns the required arguments of an argument struct.
macro_rules! required {
    ($args:ty) => {
        const { &RequiredNames::of(<$args>::ENTRIES) }.as_slice()
    };
}
/// Builds a row of [`TABLE`].
macro_rules! row {
    ($name:expr, $tier:ident, $scopes:expr, $args:ty, $apps:expr, $run:expr) => {{
        let (tier, required) = (Tier::$tier, required!($args));
        (Method { name: $name, tier, scopes: $scopes, required, apps: $apps, run: $run }, <$args>::ENTRIES)
    }};
}
/// Describes a method that needs a user or bot token.
macro_rules! method {
    ($name:expr, $tier:ident, $scopes:expr, $args:ty, $run:path) => {
        row!($name, $tier, $scopes, $args, false, Known(|call| Box::pin($run(call))))
    };
}
/// Describes a method that also accepts app-level tokens.
macro_rules! for_apps {
    ($name:expr, $tier:ident, $scopes:expr, $args:ty, $run:path) => {
        row!($name, $tier, $scopes, $args, true, Known(|call| Box::pin($run(call))))
    };
}
/// Describes a method that needs no token.
macro_rules! open {
    ($name:expr, $args:ty, $run:expr) => {
        row!($name, T4, &[], $args, true, Open($run))
    };
}
/// Describes an `admin.*` method by its name and scope, both without that prefix. It either passes its required
/// arguments and some fixed ones to a command, or has a handler that runs commands.
macro_rules! admin {
    ($name:literal, $scope:literal, $args:ty, $verb:literal $(, $fixed:ident = $value:literal)*) => {
        admin!($name, $scope, $args, |call| {
            admin::forward(call, $verb, required!($args), &[$((stringify!($fixed), $value)),*])
        })
    };
    ($name:literal, $scope:literal, $args:ty, $run:expr) => {{
        let run = Known(|call| Box::pin(admin::checked(call, $run)));
        row!(concat!("admin.", $name), T2, &[concat!("admin.", $scope)], $args, false, run)
    }};
}

/// All methods, sorted by name.
pub static METHODS: &[Method] = &{
    let (mut methods, mut at) = ([TABLE[0].0; TABLE.len()], 0);
    while at < TABLE.len() {
        (methods[at], at) = (TABLE[at].0, at + 1);
    }
    methods
};

/// All methods with their arguments, sorted by name. If this were a `const`, each crate that uses it would compile all
/// handlers again.
pub static TABLE: &[(Method, &[Entry])] = &[
    method!("activity.list", T4, HISTORY, inbox::Items, inbox::activity),
    method!("activity.mark", T4, HISTORY, inbox::Mark, inbox::mark_activity),
    admin!("apps.approved.list", "apps:read", admin::Page, lists::apps),
    admin!("apps.uninstall", "apps:write", admin::App, "app.remove"),
    admin!("conversations.archive", "conversations:write", admin::Channel, "channel.archive"),
    admin!("conversations.convertToPrivate", "conversations:write", admin::Channel, "channel.make_private"),
    admin!("conversations.create", "conversations:write", channels::Create, channels::create),
    admin!("conversations.delete", "conversations:write", admin::Channel, channels::delete),
    admin!("conversations.getConversationPrefs", "conversations:read", admin::Channel, channels::get_prefs),
    admin!("conversations.invite", "conversations:write", channels::Invite, channels::invite),
    admin!("conversations.rename", "conversations:write", admin::Rename, "channel.rename"),
    admin!("conversations.search", "conversations:read", channels::Search, channels::search),
    admin!("conversations.setConversationPrefs", "conversations:write", channels::Prefs, channels::set_prefs),
    admin!("conversations.unarchive", "conversations:write", admin::Channel, "channel.unarchive"),
    admin!("emoji.add", "teams:write", admin::Emoji, "emoji.add"),
    admin!("emoji.addAlias", "teams:write", admin::Alias, "emoji.add"),
    admin!("emoji.list", "teams:read", admin::Page, lists::emoji),
    admin!("emoji.remove", "teams:write", admin::Name, "emoji.remove"),
    admin!("emoji.rename", "teams:write", admin::NewName, "emoji.rename"),
    admin!("teams.admins.list", "teams:read", admin::Page, people::admins),
    admin!("teams.list", "teams:read", args::Nothing, lists::teams),
    admin!("teams.owners.list", "teams:read", admin::Page, people::owners),
    admin!("teams.settings.info", "teams:read", args::Nothing, lists::team),
    admin!("teams.settings.setName", "teams:write", admin::Name, "workspace.rename"),
    admin!("usergroups.addChannels", "usergroups:write", admin::GroupChannels, "usergroup.add"),
    admin!("usergroups.listChannels", "usergroups:read", admin::Group, lists::group_channels),
    admin!("usergroups.removeChannels", "usergroups:write", admin::GroupChannels, "usergroup.remove"),
    admin!("users.assign", "users:write", people::Assign, people::assign),
    admin!("users.invite", "users:write", people::Invite, people::invite),
    admin!("users.list", "users:read", people::List, people::list),
    admin!("users.remove", "users:write", admin::User, "user.deactivate"),
    admin!("users.session.invalidate", "users:write", people::Session, people::end_session),
    admin!("users.session.list", "users:read", people::Sessions, people::sessions),
    admin!("users.session.reset", "users:write", people::Reset, people::reset),
    admin!("users.session.resetBulk", "users:write", people::ResetBulk, people::reset_bulk),
    admin!("users.setAdmin", "users:write", admin::User, "user.role", role = "admin"),
    admin!("users.setOwner", "users:write", admin::User, "user.role", role = "owner"),
    admin!("users.setRegular", "users:write", admin::User, "user.role", role = "member"),
    method!("agents.sessions.rename", T3, CHAT, session::Rename, session::rename),
    method!("agents.sessions.setStatus", Special, CHAT, session::SetStatus, session::set_status),
    open!("api.test", actors_api::ApiTest, |_, args| Box::pin(async { actors_api::api_test(args) })),
    method!("apps.actions.v2.execute", T4, CHAT, shortcut::Run, shortcut::run),
    for_apps!("apps.connections.open", T1, &["connections:write"], args::Nothing, apps::connections_open),
    method!("apps.home.dispatchOpenEvent", T4, CHAT, home::Open, home::open),
    method!("apps.uninstall", T1, &[], uninstall::Client, uninstall::uninstall),
    method!("assistant.threads.setStatus", Special, ASSISTANT, assistant::Status, assistant::set_status),
    method!(
        "assistant.threads.setSuggestedPrompts",
        T3,
        ASSISTANT,
        assistant::Prompts,
        assistant::set_suggested_prompts
    ),
    method!("assistant.threads.setTitle", T3, ASSISTANT, assistant::Title, assistant::set_title),
    for_apps!("auth.revoke", T3, &[], account::Revoke, account::auth_revoke),
    for_apps!("auth.teams.list", T2, &[], args::Nothing, account::auth_teams_list),
    for_apps!("auth.test", Special, &[], args::Nothing, account::auth_test),
    method!("blocks.actions", T4, CHAT, block_actions::Actions, block_actions::actions),
    method!("blocks.suggestions", T4, CHAT, options::Suggest, options::suggest),
    method!("bookmarks.add", T2, &["bookmarks:write"], bookmarks::Add, bookmarks::add),
    method!("bookmarks.edit", T2, &["bookmarks:write"], bookmarks::Edit, bookmarks::edit),
    method!("bookmarks.list", T3, &["bookmarks:read"], bookmarks::List, bookmarks::list),
    method!("bookmarks.remove", T2, &["bookmarks:write"], bookmarks::Target, bookmarks::remove),
    method!("bots.info", T3, &["users:read"], users::Bot, users::bots_info),
    method!("calls.add", T2, CALLS_WRITE, calls::Add, calls::add),
    method!("calls.end", T2, CALLS_WRITE, calls::End, calls::end),
    method!("calls.info", T2, CALLS_READ, calls::Id, calls::info),
    method!("calls.participants.add", T2, CALLS_WRITE, calls::People, calls::add_participants),
    method!("calls.participants.remove", T2, CALLS_WRITE, calls::People, calls::remove_participants),
    method!("calls.start", T2, CHAT, args::Channel, calls::start),
    method!("calls.update", T2, CALLS_WRITE, calls::Update, calls::update),
    method!("chat.appendStream", T4, CHAT, stream::Append, stream::append),
    method!("chat.attachmentAction", T4, CHAT, attachment_actions::Act, attachment_actions::act),
    method!("chat.attachmentSuggestion", T4, CHAT, attachment_actions::Act, attachment_actions::suggest),
    method!("chat.command", T4, CHAT, interaction::Slash, interaction::command),
    method!("chat.delete", T3, CHAT, chat::Delete, chat::delete),
    method!("chat.deleteScheduledMessage", T3, CHAT, scheduled::Delete, scheduled::delete),
    method!("chat.getPermalink", Special, &[], chat::Permalink, chat::get_permalink),
    method!("chat.meMessage", T3, CHAT, chat::Me, chat::me_message),
    method!("chat.postEphemeral", T4, CHAT, chat::Ephemeral, chat::post_ephemeral),
    method!("chat.postMessage", Special, CHAT, chat::Post, chat::post_message),
    method!("chat.scheduleMessage", T3, CHAT, scheduled::Schedule, scheduled::schedule),
    method!("chat.scheduledMessages.list", T3, CHAT, scheduled::List, scheduled::list),
    method!("chat.startStream", T2, CHAT, stream::Start, stream::start),
    method!("chat.stopStream", T2, CHAT, stream::Stop, stream::stop),
    method!("chat.unfurl", T3, &["links:write"], chat::unfurl::Unfurl, chat::unfurl),
    method!("chat.update", T3, CHAT, chat::Update, chat::update),
    method!("client.agentContext", T4, CHAT, agent::ChangeContext, agent::change_context),
    method!("client.agentStop", T3, CHAT, assistant::Place, session::stop),
    method!("client.agentThreads", T4, HISTORY, assistant::Threads, assistant::threads),
    method!("client.appCommands", T3, &[], args::Nothing, shortcut::list),
    method!("conversations.archive", T2, MANAGE, args::Channel, changes::archive),
    method!("conversations.close", T2, OPEN, args::Channel, membership::close),
    method!("conversations.counts", T4, READ, read_state::Counts, read_state::counts),
    method!("conversations.create", T2, MANAGE, membership::Create, membership::create),
    method!("conversations.history", T3, HISTORY, history::History, history::history),
    method!("conversations.info", T3, READ, conversations::Info, conversations::info),
    method!("conversations.invite", T3, INVITE, membership::Invite, membership::invite),
    method!("conversations.join", T3, JOIN, args::Channel, membership::join),
    method!("conversations.kick", T3, MANAGE, changes::Kick, changes::kick),
    method!("conversations.leave", T3, WRITE, args::Channel, membership::leave),
    method!("conversations.list", T2, READ, conversations::List, conversations::list),
    method!("conversations.mark", T3, WRITE, membership::Mark, membership::mark),
    method!("conversations.markAll", T2, WRITE, read_state::MarkAll, read_state::mark_all),
    method!("conversations.markUnread", T4, WRITE, read_state::MarkUnread, read_state::mark_unread),
    method!("conversations.members", T4, READ, conversations::Members, conversations::members),
    method!("conversations.open", T3, OPEN, membership::Open, membership::open),
    method!("conversations.receipts", T4, HISTORY, args::Channel, read_state::receipts),
    method!("conversations.rename", T2, MANAGE, changes::Rename, changes::rename),
    method!("conversations.replies", T3, HISTORY, history::Replies, history::replies),
    method!("conversations.setPurpose", T2, TOPIC, changes::Purpose, changes::set_purpose),
    method!("conversations.setTopic", T2, TOPIC, changes::Topic, changes::set_topic),
    method!("conversations.unarchive", T2, MANAGE, args::Channel, changes::unarchive),
    method!("dnd.endDnd", T2, &["dnd:write"], args::Nothing, dnd::end_dnd),
    method!("dnd.endSnooze", T2, &["dnd:write"], args::Nothing, dnd::end_snooze),
    method!("dnd.info", T3, &["dnd:read"], args::User, dnd::info),
    method!("dnd.setSnooze", T2, &["dnd:write"], dnd::SetSnooze, dnd::set_snooze),
    method!("dnd.teamInfo", T2, &["dnd:read"], dnd::TeamInfo, dnd::team_info),
    method!("emoji.list", T2, &["emoji:read"], args::Nothing, emoji::list),
    method!(
        "files.completeUploadExternal",
        T4,
        FILES_WRITE,
        files::Complete,
        files::complete_upload_external
    ),
    method!("files.delete", T3, FILES_WRITE, files::Id, files::delete),
    method!("files.getUploadURLExternal", T4, FILES_WRITE, files::Reserve, files::get_upload_url_external),
    method!("files.info", T4, &["files:read"], files::Info, files::info),
    method!("files.list", T3, &["files:read"], files::List, files::list),
    method!("files.revokePublicURL", T3, FILES_WRITE, files::Id, files::revoke_public_url),
    method!("files.sharedPublicURL", T3, FILES_WRITE, files::Id, files::shared_public_url),
    method!("files.upload", T2, FILES_WRITE, files::Upload, files::upload),
    method!("im.open", T3, &["im:write"], membership::OpenIm, membership::open_im),
    method!("inbox.counts", T4, HISTORY, inbox::Counts, inbox::counts),
    open!("oauth.v2.access", token_exchange::Access, |context, args| {
        Box::pin(token_exchange::v2_access(context, args))
    }),
    method!("pins.add", T2, &["pins:write"], pins::Add, pins::add),
    method!("pins.list", T2, &["pins:read"], pins::List, pins::list),
    method!("pins.remove", T2, &["pins:write"], pins::Remove, pins::remove),
    method!("reactions.add", T3, &["reactions:write"], reactions::Change, reactions::add),
    method!("reactions.get", T3, &["reactions:read"], reactions::Get, reactions::get),
    method!("reactions.list", T2, &["reactions:read"], reactions::List, reactions::list),
    method!("reactions.remove", T2, &["reactions:write"], reactions::Change, reactions::remove),
    method!("reminders.add", T2, &["reminders:write"], reminders::Add, reminders::add),
    method!("reminders.complete", T2, &["reminders:write"], reminders::Id, reminders::complete),
    method!("reminders.delete", T2, &["reminders:write"], reminders::Id, reminders::delete),
    method!("reminders.info", T2, &["reminders:read"], reminders::Id, reminders::info),
    method!("reminders.list", T2, &["reminders:read"], args::Cursor, reminders::list),
    method!("rtm.connect", T1, &["rtm:stream"], account::Connect, account::rtm_connect),
    method!("rtm.start", T1, &["rtm:stream"], rtm_start::Start, rtm_start::start),
    method!("search.all", T2, &["search:read"], search::Messages, search::all),
    method!("search.files", T2, &["search:read"], search::Find, search::files),
    method!("search.messages", T2, &["search:read"], search::Messages, search::messages),
    method!("stars.add", T2, &["stars:write"], stars::Add, stars::add),
    method!("stars.list", T3, &["stars:read"], stars::List, stars::list),
    method!("stars.remove", T2, &["stars:write"], args::Item, stars::remove),
    method!("subscriptions.thread.add", T3, HISTORY, threads::Follow, threads::add),
    method!("subscriptions.thread.list", T4, HISTORY, inbox::Threads, inbox::threads),
    method!("subscriptions.thread.mark", T3, HISTORY, threads::Mark, threads::mark),
    method!("subscriptions.thread.markAll", T2, HISTORY, inbox::UpTo, inbox::mark_threads),
    method!("subscriptions.thread.remove", T3, HISTORY, threads::Follow, threads::remove),
    method!("team.info", T3, &["team:read"], account::TeamInfo, account::team_info),
    method!("team.profile.get", T3, PROFILE, args::Nothing, account::team_profile_get),
    method!("usergroups.create", T2, USERGROUPS_WRITE, usergroups::Create, usergroups::create),
    method!("usergroups.disable", T2, USERGROUPS_WRITE, usergroups::Switch, usergroups::disable),
    method!("usergroups.enable", T2, USERGROUPS_WRITE, usergroups::Switch, usergroups::enable),
    method!("usergroups.list", T2, &["usergroups:read"], usergroups::List, usergroups::list),
    method!("usergroups.update", T2, USERGROUPS_WRITE, usergroups::Update, usergroups::update),
    method!("usergroups.users.list", T2, &["usergroups:read"], usergroups::Users, usergroups::users_list),
    method!("usergroups.users.update", T2, USERGROUPS_WRITE, usergroups::SetUsers, usergroups::users_update),
    method!("users.conversations", T2, READ, conversations::OfUser, conversations::of_user),
    method!("users.deletePhoto", T2, &["users.profile:write"], args::Nothing, photo::delete),
    method!("users.getPresence", T3, &["users:read"], args::User, presence::get),
    method!("users.identity", T3, &["identity.basic", "users:read"], args::Nothing, users::identity),
    method!("users.info", T4, &["users:read"], users::Info, users::info),
    method!("users.list", T2, &["users:read"], users::List, users::list),
    method!("users.lookupByEmail", T3, &["users:read.email"], users::Email, users::lookup_by_email),
    method!("users.prefs.get", T3, PROFILE, args::Nothing, prefs::get),
    method!("users.prefs.set", T3, &["users.profile:write"], prefs::Set, prefs::set),
    method!("users.profile.get", T4, PROFILE, args::User, users::profile_get),
    method!("users.profile.set", T3, &["users.profile:write"], profile::Set, profile::set),
    method!("users.setActive", T2, &["users:write"], args::Nothing, users::set_active),
    method!("users.setPhoto", T2, &["users.profile:write"], photo::Set, photo::set),
    method!("users.setPresence", T2, &["users:write"], presence::Set, presence::set),
    method!("views.close", T4, CHAT, view::Id, view::close),
    method!("views.open", T4, &[], view::Open, view::open),
    method!("views.publish", T4, &[], view::Publish, view::publish),
    method!("views.push", T4, &[], view::Open, view::push),
    method!("views.submit", T4, CHAT, view::Submit, view::submit),
    method!("views.update", T4, &[], view::Update, view::update),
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
