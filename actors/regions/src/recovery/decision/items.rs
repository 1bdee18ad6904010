//! The decisions for items that were stored or removed. Pure.

use super::Action::{Add, Restrict};
use super::{Action, Addition, BelongsTo, Decision, GRANT, NOT_REPEATABLE, Restriction, SKIP};
use super::{is_system, major, minor};
use crate::recovery::entries;
use actors_access::deactivation::ADDRESS_ITEM_ID;
use actors_context::app_registry::{APP, UNINSTALLED};
use actors_model::access::posting;
use actors_model::privacy;
use actors_store::LogId;
use actors_store::system_logs::SystemLog;
use proto::id::ChannelId;
use proto::v1::item_row::What;
use proto::v1::{self, ItemKind, ItemRow};

/// The id of the credential that exists while a workspace requires a second factor.
const TWO_FACTOR: &str = "two-factor";

fn is_workspace(log: &LogId) -> bool {
    matches!(log.channel, ChannelId::Workspace(_))
}

fn is_recovery(log: &LogId) -> bool {
    SystemLog::of(log) == Some(SystemLog::RECOVERY)
}

fn makes_private(log: &LogId, id: &str) -> bool {
    match log.channel {
        ChannelId::Workspace(_) => privacy::channel_of_item(id).is_some(),
        ChannelId::Conversation(_) => id == privacy::ITEM_ID,
        ChannelId::User(_) => false,
    }
}

fn is_file_table(log: &LogId, table: &str) -> bool {
    let start = SystemLog::FILES.user(table);
    matches!(&log.channel, ChannelId::User(user) if user.as_str().starts_with(start.as_str()))
}

pub(super) fn of_kept<'a>(log: &LogId, kept: &'a v1::ItemKept) -> Decision<'a> {
    let v1::ItemKept { id, item, users_before: _, before_us: _ } = kept;
    // A redaction leaves no item.
    let Some(ItemRow { creator: _, created_us, updater: _, updated_us: _, what }) = item else { return SKIP };
    let Some(what) = what else { return major("an item of a newer version", NOT_REPEATABLE) };

    let keep = |belongs_to| Add(Addition::Keep(id, what, belongs_to));
    match what {
        What::Pin(v1::Pin { target_us }) => minor("a pin", Add(Addition::Pin(*target_us))),
        What::Bookmark(v1::Bookmark { title: _, link: _, emoji: _, kind: _, parent: _ }) => {
            major("a bookmark", keep(BelongsTo::Log))
        }
        // The workspace's log only mirrors those of its users.
        What::Snooze(v1::Snooze { until_us: _ }) if is_workspace(log) || is_system(log) => SKIP,
        What::Snooze(v1::Snooze { until_us: _ }) | What::Away(v1::Away {}) => {
            minor("a pause or an absence", keep(BelongsTo::Log))
        }
        What::Scheduled(message) => major("a scheduled message", keep(of_scheduled(message))),
        What::Reminder(reminder) => minor("a reminder", keep(of_reminder(reminder))),
        What::KeptFile(file @ v1::KeptFile { file: _, channels: _, public: _ }) => major(
            "a file, or its sharing",
            Restrict(Restriction::KeepFile { id, file, created_us: *created_us }),
        ),
        What::FileRecord(record) => of_record(log, record).map_or(SKIP, |it| minor("a record", keep(it))),
        What::Deletion(deletion) => of_deletion(deletion),
        What::Credential(credential) => of_credential(id, what, credential),
        What::App(app) => of_app(id, what, app),
        What::Preference(v1::Preference { value: _ })
            if is_recovery(log) && id.starts_with(entries::PREFIX) =>
        {
            minor("an entry of this report", keep(BelongsTo::Log))
        }
        What::Preference(v1::Preference { value: _ }) if makes_private(log, id) => {
            major("making a channel private", Restrict(Restriction::MakePrivate(id, what)))
        }
        What::Preference(v1::Preference { value: _ }) => of_setting(log, id, NOT_REPEATABLE),
        What::Emoji(v1::Emoji { url: _, alias_for: _ }) => major("a custom emoji", NOT_REPEATABLE),
        What::Usergroup(group) => of_usergroup(group),
        What::Command(command) => of_command(command),
        What::Star(v1::Star { channel: _, target_us: _ }) => minor("a saved item", NOT_REPEATABLE),
        What::Closed(v1::Closed { last_us: _ }) => minor("a hidden conversation", NOT_REPEATABLE),
        What::Grant(grant) => of_grant(grant),
        What::PushDevice(v1::PushDevice { endpoint: _, public_key: _, auth: _, session: _ }) => {
            minor("a device for notifications", GRANT)
        }
        // The new home derives these, or no longer needs them.
        What::SharedFile(v1::SharedFile { filetype: _, snippet: _, thread_us: _, file: _, has_text: _ })
        | What::Heard(v1::Heard { logs: _ })
        | What::Answered(v1::Answered { options: _ })
        | What::View(v1::View { bot: _, body: _, hash: _, previous: _, errors: _, root: _ })
        | What::Thread(v1::Thread {
            channel: _,
            thread_us: _,
            step: _,
            read_us: _,
            is_in_channel: _,
            parent_us: _,
        })
        | What::Listener(v1::Listener { keywords: _, everything: _, channels: _, devices: _ })
        | What::NotificationQueue(v1::NotificationQueue {
            user: _,
            messages: _,
            at_us: _,
            lease_us: _,
            evicted: _,
        }) => SKIP,
    }
}

fn of_scheduled(message: &v1::Scheduled) -> BelongsTo<'_> {
    let v1::Scheduled { channel, post_at_us: _, content: _, thread_us: _, reply_broadcast: _ } = message;
    BelongsTo::Conversation(channel)
}

fn of_reminder(reminder: &v1::Reminder) -> BelongsTo<'_> {
    let v1::Reminder {
        text: _,
        at_us: _,
        weekdays: _,
        told: _,
        complete_us: _,
        channel,
        tz: _,
        first_local: _,
        every_days: _,
        every_months: _,
        language: _,
    } = reminder;
    BelongsTo::Conversation(channel)
}

/// Selects the unrecovered texts of an earlier failover, and the rows that keep a file's content from being removed.
/// Drafts, calls and the other rows of the file pipeline are skipped.
fn of_record<'a>(log: &LogId, record: &'a v1::FileRecord) -> Option<BelongsTo<'a>> {
    let v1::FileRecord { file, workspace: _, sha256: _, text, text_seq: _, is_pending: _, run: _ } = record;
    if is_file_table(log, "REFERENCES") {
        return Some(BelongsTo::File(file));
    }
    (is_file_table(log, "HOLDERS") || (is_recovery(log) && !text.is_empty())).then_some(BelongsTo::Log)
}

/// The old home's record has the choices and the names. The new home starts from the first step.
fn of_deletion(deletion: &v1::Deletion) -> Decision<'_> {
    let v1::Deletion {
        workspace: _,
        subject,
        messages: _,
        files: _,
        names: _,
        step: _,
        after: _,
        visited: _,
        visits: _,
        started_us: _,
        finished_us: _,
    } = deletion;
    major("a deletion", Restrict(Restriction::Delete(Some(subject))))
}

fn of_usergroup(group: &v1::Usergroup) -> Decision<'static> {
    let v1::Usergroup {
        name: _,
        handle: _,
        description: _,
        users: _,
        channels: _,
        disabled_us: _,
        disabled_by: _,
    } = group;
    major("a change of a user group", NOT_REPEATABLE)
}

fn of_command(command: &v1::SlashCommand) -> Decision<'static> {
    let v1::SlashCommand {
        bot: _,
        description: _,
        usage_hint: _,
        url: _,
        callback_id: _,
        title: _,
        of_message: _,
    } = command;
    major("an app's command or shortcut", NOT_REPEATABLE)
}

fn of_grant(grant: &v1::Grant) -> Decision<'static> {
    let v1::Grant { client: _, scopes: _, user_scopes: _, redirect_url: _, until_us: _, channel: _ } = grant;
    minor("an authorization code", GRANT)
}

/// Only the secrets of an app's settings are repeated. Any other difference is reported.
fn of_app<'a>(id: &str, what: &'a What, app: &'a v1::App) -> Decision<'a> {
    let v1::App {
        events: _,
        signing_secret,
        request_url: _,
        interactivity_url: _,
        client_secret,
        redirect_urls: _,
        scopes: _,
        user_scopes: _,
        unfurl_domains: _,
        posted: _,
        options_url: _,
    } = app;
    match id {
        UNINSTALLED => major("the removal of an app", Restrict(Restriction::Uninstall(what))),
        APP => major(
            "an app's settings",
            Restrict(Restriction::ReplaceAppSecrets { signing_secret, client_secret }),
        ),
        _ => major("an app's installation in another workspace", GRANT),
    }
}

/// The start of a credential's id says what it is. One that is unknown here counts as a grant.
fn of_credential<'a>(id: &'a str, what: &'a What, credential: &v1::Credential) -> Decision<'a> {
    let v1::Credential {
        until_us: _,
        password_hash: _,
        method: _,
        user_agent: _,
        inviter: _,
        note: _,
        invitee: _,
        data: _,
    } = credential;

    let replace = |must_exist| Restrict(Restriction::ReplaceCredential { id, what, must_exist });
    match id.split(':').next().unwrap_or_default() {
        "password" => major("a password", replace(true)),
        "scim-token" => major("the SCIM token", replace(true)),
        "totp" => major("a second factor", replace(false)),
        "used" | "sso-used" => minor("a used code", replace(false)),
        TWO_FACTOR => major("the requirement of a second factor", NOT_REPEATABLE),
        "sso" => major("the settings of single sign-on", NOT_REPEATABLE),
        "ldap" | "ldap-trust" => major("the settings of the LDAP directory", NOT_REPEATABLE),
        "ldap-id" | "ldap-import" | "ldap-user" => major("a link to a directory's entry", GRANT),
        "ldap-groups" | "ldap-lock" | "ldap-status" | "ldap-synced" | "ldap-usergroup" => {
            minor("the state of the directory's sync", GRANT)
        }
        ADDRESS_ITEM_ID => major("the address for sign-in links", NOT_REPEATABLE),
        "report" => major("a report of a message", NOT_REPEATABLE),
        "invitation" => major("an invitation", GRANT),
        "sso-id" | "sso-user" => major("a link to an identity provider's account", GRANT),
        "scim-user" | "scim-key" | "scim-group" => major("a record of SCIM provisioning", GRANT),
        start if is_short_lived(start) => minor("a session, or a step of signing in", GRANT),
        _ => major("a credential", GRANT),
    }
}

fn is_short_lived(start: &str) -> bool {
    [
        "session",
        "link",
        "challenge",
        "setup-totp",
        "new-email",
        "sso-ticket",
        "sso-mail",
        "scim-lock",
        "scim-user-lock",
    ]
    .contains(&start)
        || start.starts_with("limit-")
}

/// `personal` is the action for a user's own setting. The id of a workspace's setting holds no user's text.
fn of_setting<'a>(log: &LogId, id: &str, personal: Action<'a>) -> Decision<'a> {
    match &log.channel {
        ChannelId::Workspace(_) => {
            major(format!("the setting {}", id.trim_start_matches("settings:")), NOT_REPEATABLE)
        }
        ChannelId::Conversation(_) if id == posting::ITEM_ID => {
            major("the rule on who may post", NOT_REPEATABLE)
        }
        ChannelId::User(_) if is_system(log) => SKIP,
        ChannelId::Conversation(_) | ChannelId::User(_) => minor("a personal setting", personal),
    }
}

/// A removal is repeated, unless the item's absence is what grants access.
pub(super) fn of_dropped<'a>(log: &LogId, dropped: &'a v1::ItemDropped) -> Decision<'a> {
    let v1::ItemDropped { kind: _, id } = dropped;
    let kind = dropped.kind();
    let remove = |is_final| Restrict(Restriction::Drop { kind, id, is_final });
    let start = id.split(':').next().unwrap_or_default();

    match kind {
        // A redaction leaves no id.
        _ if id.is_empty() => SKIP,
        ItemKind::PushDevice => minor("the removal of a device", remove(false)),
        _ if is_system(log) => SKIP,
        // Using a session or sharing a file in the new home must not keep it alive.
        ItemKind::File | ItemKind::SharedFile => major("the deletion of a file", remove(true)),
        ItemKind::Credential if start == "session" => major("the end of a session", remove(true)),
        ItemKind::Credential if start == TWO_FACTOR => major("the end of requiring a second factor", GRANT),
        ItemKind::Credential if is_short_lived(start) => {
            minor("the end of a step of signing in", remove(false))
        }
        ItemKind::Credential => major("the removal of a credential", remove(false)),
        ItemKind::App if id == UNINSTALLED => major("an app's new installation", GRANT),
        ItemKind::App | ItemKind::Command => {
            major("the removal of an app's setting or command", remove(false))
        }
        ItemKind::Preference => of_setting(log, id, remove(false)),
        ItemKind::Scheduled => major("the cancellation of a scheduled message", remove(false)),
        ItemKind::Bookmark | ItemKind::Emoji | ItemKind::Usergroup => {
            major("the removal of a bookmark, emoji or user group", remove(false))
        }
        ItemKind::Snooze if is_workspace(log) => SKIP,
        ItemKind::Pin
        | ItemKind::Star
        | ItemKind::Snooze
        | ItemKind::Away
        | ItemKind::Reminder
        | ItemKind::FileRecord
        | ItemKind::Closed
        | ItemKind::Grant => minor("the removal of a pin or a personal item", remove(false)),
        ItemKind::Heard
        | ItemKind::Answered
        | ItemKind::View
        | ItemKind::Thread
        | ItemKind::NotificationQueue
        | ItemKind::Listener
        | ItemKind::Deletion => SKIP,
        ItemKind::Unknown => major("the removal of an item of a newer version", NOT_REPEATABLE),
    }
}
