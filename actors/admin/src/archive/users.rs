//! Imports users. Each is matched by id, messages, earlier match, email address or name, and otherwise created.
//!
//! Two users of one archive are never merged. The caller first asks for the matches, and lists as `separate` the users
//! whose match belongs to another user of the archive.

use super::placement::DERIVED_ID_CHARS;
use super::results::ImportedUsers;
use super::standing::Standing;
use super::{ImportCounts, Mode, execute_with_retry, import_command, items, number, text};
use super::{commands, destinations};
use crate::{AdminError, find};
use actors_context::Context;
use actors_edge::edge_cache;
use actors_model::access::Role;
use actors_model::command::{Command, Operation};
use actors_model::workspace_log::NAME_CHARS_MAX;
use actors_store::system_logs::SystemLog;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::{UserChanged, UserProfile, UserRow};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a profile field, in characters.
const FIELD_CHARS_MAX: usize = 255;
/// Maximum number of handles to try when a user's own is taken.
const NAME_ATTEMPTS_MAX: usize = 20;

/// The workspace's users, indexed by the identifiers that an archive may use.
#[derive(Default)]
struct ExistingUsers {
    ids: BTreeMap<String, UserId>,
    /// The matches of earlier imports, by the id in the archive.
    matched: BTreeMap<String, UserId>,
    /// The accounts that the caller has recognised by their messages, by the id in the archive.
    authors: BTreeMap<String, UserId>,
    emails: BTreeMap<String, UserId>,
    /// Users by name, with their email address. Users with different addresses are distinct even if their names match.
    names: BTreeMap<String, (UserId, String)>,
    /// Users without a profile, as left by an interrupted import.
    without_profile: BTreeSet<UserId>,
    /// The ids in the archive of users who must not be matched with their namesake.
    unlike_namesake: BTreeSet<String>,
    /// Erased users whom an earlier import knew under the same name, by the id in the archive.
    erased_namesakes: BTreeMap<String, UserId>,
}

impl ExistingUsers {
    /// Loads the index. It includes only the ids, names and email addresses that occur in this batch.
    async fn read(context: &Context, workspace: &WorkspaceId, batch: &[Value]) -> Result<Self, AdminError> {
        let mut known = Self::default();
        edge_cache::current(context, workspace).await?.read(|directory| {
            for wanted in batch {
                for (user, row) in directory.users_by_handle(&name(wanted)) {
                    known.names.insert(row.name.to_lowercase(), (user.clone(), row.email.to_lowercase()));
                    if is_unlike(wanted, user, row) {
                        known.unlike_namesake.insert(text(&wanted["id"], FIELD_CHARS_MAX));
                    }
                }
                for (user, row) in directory.users_by_email(&email(wanted)) {
                    known.emails.insert(row.email.to_lowercase(), user.clone());
                }
                if let Some((user, row)) = directory.user(wanted["id"].as_str().unwrap_or_default()) {
                    if row.profile.is_none() {
                        known.without_profile.insert(user.clone());
                    }
                    known.ids.insert(user.to_string(), user.clone());
                }
            }
        });

        for wanted in batch {
            if let Ok(id) = UserId::parse(wanted["id"].as_str().unwrap_or_default())
                && !known.ids.contains_key(id.as_str())
                && let Some(local) = destinations::find_user(context, workspace, &id).await?
            {
                known.matched.insert(id.to_string(), local);
            }
            if let Some(author) = author(wanted)
                && context.store.user(workspace, &author).await?.is_some()
            {
                known.authors.insert(text(&wanted["id"], FIELD_CHARS_MAX), author);
            }
            if let Some(alias) = alias(wanted)
                && let Some(local) = destinations::find_user(context, workspace, &alias).await?
                && context.store.user(workspace, &local).await?.is_some_and(|row| row.erased)
            {
                known.erased_namesakes.insert(text(&wanted["id"], FIELD_CHARS_MAX), local);
            }
        }
        Ok(known)
    }
    fn find(&self, user: &Value) -> Option<&UserId> {
        let id = user["id"].as_str().unwrap_or_default();
        let by_id = self.ids.get(id).or_else(|| self.authors.get(id)).or_else(|| self.matched.get(id));
        let address = email(user);
        let by_name = || {
            if user["is_stranger"] == true || self.unlike_namesake.contains(id) {
                return None;
            }
            let (local, other) = self.names.get(&name(user))?;
            (address.is_empty() || other.is_empty()).then_some(local)
        };
        by_id.or_else(|| self.emails.get(&address)).or_else(|| self.erased_namesakes.get(id)).or_else(by_name)
    }
}

/// Returns whether a user comes from an export without ids, such as Mattermost's.
fn has_derived_id(user: &Value) -> bool {
    user["id"].as_str().is_some_and(|id| id.len() == DERIVED_ID_CHARS)
}

/// Returns the second id of a user without an id of their own. It derives from their name, which an erasure removes.
fn alias(user: &Value) -> Option<UserId> {
    derived_id(&user["alias"])
}

fn derived_id(id: &Value) -> Option<UserId> {
    UserId::parse(id.as_str().filter(|id| id.len() == DERIVED_ID_CHARS)?).ok()
}

/// Returns the account under which an earlier import has stored the messages of a user without an id of their own.
fn author(user: &Value) -> Option<UserId> {
    if has_derived_id(user) { UserId::parse(user["author"].as_str()?).ok() } else { None }
}

/// Returns whether a namesake is another kind of account. A match would give one the other's private conversations.
fn is_unlike(user: &Value, local: &UserId, row: &UserRow) -> bool {
    let differs = |flag: &str, is_set: bool| user[flag].as_bool().is_some_and(|wanted| wanted != is_set);
    // An earlier import has made a guest of anyone whom its export did not describe.
    let was_imported = local.as_str().len() == DERIVED_ID_CHARS;
    has_derived_id(user)
        && (differs("is_bot", !row.bot_id.is_empty())
            || (!was_imported && differs("is_restricted", Role::of(row) == Role::Guest)))
}

/// Records the local user for each alias in a batch. `signs` are further aliases, which lead a later import to the
/// account, so only an operator may record them.
async fn remember_aliases(
    context: &Context,
    workspace: &WorkspaceId,
    args: &commands::Users,
    ids: &BTreeMap<String, String>,
) -> Result<(), AdminError> {
    for user in items(&args.users) {
        let local = ids.get(user["id"].as_str().unwrap_or_default()).and_then(|id| UserId::parse(id).ok());
        let Some(local) = local else { continue };

        let mut aliases = Vec::from_iter(alias(user));
        if args.withdraws {
            aliases.extend(items(&user["signs"]).iter().filter_map(derived_id));
        }
        for alias in aliases.into_iter().take(destinations::ALIASES_MAX) {
            if destinations::find_user(context, workspace, &alias).await?.as_ref() != Some(&local) {
                destinations::remember(context, workspace, &alias, &local).await?;
            }
        }
    }
    Ok(())
}

pub(super) fn email(user: &Value) -> String {
    text(&user["profile"]["email"], FIELD_CHARS_MAX).to_lowercase()
}

/// Returns the handle, or the id if there is none. Older archives have deleted users without a handle.
fn name(user: &Value) -> String {
    let name = text(&user["name"], NAME_CHARS_MAX);
    if name.is_empty() { text(&user["id"], NAME_CHARS_MAX).to_lowercase() } else { name.to_lowercase() }
}

/// Creates the missing users. Returns the local id of every imported user.
pub(super) async fn import_users(
    context: &Context,
    args: &commands::Users,
    mode: Mode,
) -> Result<Value, AdminError> {
    let workspace = find::workspace(context, &args.workspace).await?;
    let batch = items(&args.users);
    let separate = items(&args.separate);
    let known = ExistingUsers::read(context, &workspace, batch).await?;
    let mut result = ImportedUsers::default();

    for user in batch {
        let archive_id = user["id"].as_str().unwrap_or_default();
        let found = if separate.contains(&user["id"]) { known.ids.get(archive_id) } else { known.find(user) };
        if let Some(local_id) = found {
            result.counts.known += 1;
            if mode == Mode::Write
                && known.matched.get(archive_id).is_none_or(|recorded| recorded != local_id && args.withdraws)
                && let Some(source) = UserId::parse(archive_id).ok().filter(|id| id != local_id)
            {
                destinations::remember(context, &workspace, &source, local_id).await?;
            }
            if mode == Mode::Write
                && local_id.as_str() == archive_id
                && known.without_profile.contains(local_id)
                && !items(&args.unchanged).contains(&user["id"])
            {
                let row = context.store.user(&workspace, local_id).await?.unwrap_or_default();
                import_profile(context, &workspace, local_id, user, row.email).await?;
            }

            let standing = Standing { context, workspace: &workspace, id: local_id, entry: user, mode };
            Box::pin(standing.compare(args, &mut result)).await?;
            result.ids.insert(archive_id.to_owned(), local_id.as_str().into());
            continue;
        }

        let Some(id) = UserId::parse(archive_id).ok().filter(|id| SystemLog::of_user(id).is_none()) else {
            result.counts.skip("invalid_user_id");
            continue;
        };
        let created = match mode {
            Mode::Write => create(context, &workspace, &id, user, &mut result.counts).await,
            Mode::Check => Ok(()),
        };
        match created {
            Ok(()) => {
                result.counts.new += 1;
                result.ids.insert(archive_id.to_owned(), archive_id.into());
            }
            Err(Refusal::Named(why)) => result.counts.skip(why),
            Err(refusal) => return Err(refusal.into()),
        }
    }

    if mode == Mode::Write {
        remember_aliases(context, &workspace, args, &result.ids).await?;
    }
    Ok(json!(result))
}

/// Creates a user from the archive with the same id. If another user has the email address, the new one gets none.
async fn create(
    context: &Context,
    workspace: &WorkspaceId,
    id: &UserId,
    user: &Value,
    counts: &mut ImportCounts,
) -> Result<(), Refusal> {
    let log = Context::workspace(workspace);
    let profile = &user["profile"];
    let field = |name: &str| text(&profile[name], FIELD_CHARS_MAX);
    let bot_id = match (user["is_bot"] == true, field("bot_id")) {
        (true, bot_id) if bot_id.is_empty() => context.mint('B'),
        (true, bot_id) => bot_id,
        (false, _) => String::new(),
    };
    // This comes first, because a repeated import does nothing for a user who exists.
    let directory_id = text(&user["directory_id"], FIELD_CHARS_MAX);
    if !directory_id.is_empty() {
        actors_sso::ldap::imported::remember(context, (workspace, id), &directory_id).await?;
    }

    let handle = name(user);
    let mut email = field("email");
    let mut attempt = 1;
    loop {
        // Another user may already have the handle. The last attempt uses the id, which is unique.
        let name = match attempt {
            1 => handle.clone(),
            NAME_ATTEMPTS_MAX => id.as_str().to_lowercase(),
            _ => super::with_suffix(&handle, &format!("-{attempt}")),
        };
        let add = Operation::AddUser {
            user: id.clone(),
            name,
            real_name: real_name(user),
            email: email.clone(),
            bot_id: bot_id.clone(),
            admin: false,
        };
        match execute_with_retry(context, &log, Command::system("", add)).await {
            Ok(_) => return import_profile(context, workspace, id, user, email).await,
            Err(Refusal::Named(code::NAME_TAKEN)) if attempt < NAME_ATTEMPTS_MAX => attempt += 1,
            Err(Refusal::Named(code::EMAIL_TAKEN)) if !email.is_empty() => {
                email.clear();
                counts.skip("email addresses: email_taken");
            }
            Err(refusal) => return Err(refusal),
        }
    }
}

/// Returns the real name, which an archive holds in one of two fields.
fn real_name(user: &Value) -> String {
    let own = text(&user["real_name"], FIELD_CHARS_MAX);
    if own.is_empty() { text(&user["profile"]["real_name"], FIELD_CHARS_MAX) } else { own }
}

/// Imports a user's profile and time zone, and their role and deactivation.
async fn import_profile(
    context: &Context,
    workspace: &WorkspaceId,
    id: &UserId,
    user: &Value,
    email: String,
) -> Result<(), Refusal> {
    let log = Context::workspace(workspace);
    let profile = &user["profile"];
    let field = |name: &str| text(&profile[name], FIELD_CHARS_MAX);
    let roles = [("is_owner", Role::Owner), ("is_admin", Role::Admin)];
    let role = roles.into_iter().find_map(|(flag, role)| (user[flag] == true).then_some(role));
    // A stranger belongs to another organisation, and only shared a channel with the source workspace.
    let is_stranger = user["is_stranger"] == true;

    let changed = UserChanged {
        user: id.to_string(),
        real_name: real_name(user),
        display_name: field("display_name"),
        deactivated: is_stranger || user["deleted"] == true,
        erased: false,
        profile: Some(UserProfile {
            title: field("title"),
            phone: field("phone"),
            pronouns: field("pronouns"),
            first_name: field("first_name"),
            last_name: field("last_name"),
            photo_url: String::new(),
            status_text: field("status_text"),
            status_emoji: field("status_emoji"),
            status_until_us: super::seconds(&profile["status_expiration"]),
            tz: text(&user["tz"], FIELD_CHARS_MAX),
            tz_label: text(&user["tz_label"], FIELD_CHARS_MAX),
            tz_offset: number(&user["tz_offset"]) as i32,
        }),
        email,
        guest: is_stranger || user["is_restricted"] == true,
        role: if is_stranger { 0 } else { role.map_or(0, |role| role.to_wire().into()) },
        ..UserChanged::default()
    };

    execute_with_retry(context, &log, import_command(None, 0, 0, Body::UserChanged(changed))).await?;
    Ok(())
}

/// Returns the name of a message's author who is missing from the archive's user list, such as a user of another
/// workspace.
pub(super) fn display_name(message: &Value) -> String {
    let profile = &message["user_profile"];
    let names = [&profile["display_name"], &profile["real_name"], &profile["name"], &message["username"]];
    names.into_iter().map(|name| text(name, NAME_CHARS_MAX)).find(|name| !name.is_empty()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_by_id_then_email_then_name() {
        let user = |id| UserId::parse(id).unwrap();
        let known = ExistingUsers {
            ids: [("U1".to_owned(), user("U1"))].into(),
            emails: [("ann@example.org".to_owned(), user("U2"))].into(),
            names: [
                ("ann".to_owned(), (user("U3"), String::new())),
                ("alex".to_owned(), (user("U4"), "alex@here.example".to_owned())),
            ]
            .into(),
            ..ExistingUsers::default()
        };
        let found = |value: Value| known.find(&value).map(UserId::to_string);
        let profile = json!({ "email": "Ann@example.org" });
        assert_eq!(found(json!({ "id": "U1", "name": "ann", "profile": profile })), Some("U1".into()));
        assert_eq!(found(json!({ "id": "U9", "name": "ann", "profile": profile })), Some("U2".into()));
        assert_eq!(found(json!({ "id": "U9", "name": "Ann" })), Some("U3".into()));
        assert_eq!(found(json!({ "id": "U9", "name": "bob" })), None);
        assert_eq!(found(json!({ "id": "U9", "name": "ann", "is_stranger": true })), None);
        let other = json!({ "email": "alex@there.example" });
        assert_eq!(found(json!({ "id": "U9", "name": "alex", "profile": other })), None, "another Alex");
    }

    #[test]
    fn unlisted_user_gets_the_name_from_the_message() {
        let message = json!({ "user": "U7", "user_profile": { "display_name": "", "real_name": "Eve" } });
        assert_eq!(display_name(&message), "Eve");
        assert_eq!(display_name(&json!({ "user": "U7" })), "");
    }
}
