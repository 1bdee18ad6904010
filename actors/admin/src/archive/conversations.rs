//! Imports conversations. Each is matched by id, or by name if the imported history fits after the existing one.
//! Otherwise it is created.
//!
//! Two conversations of one archive are never merged. A check returns the `namesake`, the channel that has the name. If
//! that belongs to another conversation of the archive, the caller sets `separate`.

use super::local_changes::{self, LocalChanges};
use super::results::LocalConversation;
use super::{
    ImportCounts, Mode, UserLookup, execute_with_retry, import_command, items, multiline_text, seconds,
    target, time, with_suffix,
};
use super::{commands, destinations};
use crate::{AdminError, find};
use actors_context::Context;
use actors_conversations::create_conversation;
use actors_model::archive::ConversationList;
use actors_model::command::{Command, Operation};
use actors_model::workspace_log::NAME_CHARS_MAX;
use actors_model::{follow_ups, names};
use actors_store::{LogId, live::with_deleted};
use proto::code;
use proto::id::{self, ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::{ID_EPOCH_US, Micros};
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{
    Archived, ConversationAdded, ConversationKind, ItemKept, ItemKind, ItemRow, Joined, MemberRow, Pin,
    PurposeSet, TopicSet, Unarchived,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum number of members in a conversation's creation event. The rest join immediately afterwards.
const FIRST_MEMBERS_MAX: usize = 10_000;
/// Maximum length of a topic or purpose, in characters.
const TOPIC_CHARS_MAX: usize = 250;
/// The suffix for an imported channel whose name is taken by a channel with newer history.
const IMPORTED_SUFFIX: &str = "-imported";
/// The suffix for an empty channel that gives up its name to an imported one.
const EMPTY_SUFFIX: &str = "-empty";
/// Maximum number of names to try.
const NAME_ATTEMPTS_MAX: usize = 20;

/// A conversation as described by an archive.
struct ImportedConversation<'a> {
    source: &'a Value,
    kind: ConversationKind,
    members: Vec<UserId>,
    /// The creation time, no later than the first message.
    created_us: Micros,
    /// The time of the first message.
    first_us: Micros,
}

impl ImportedConversation<'_> {
    /// Returns a channel's id in the archive.
    fn id(&self) -> Result<ConversationId, AdminError> {
        let id = self.source["id"].as_str().unwrap_or_default();
        ConversationId::parse(id).map_err(|error| AdminError::Usage(error.to_string()))
    }

    /// Returns the members of a local channel whom the archive does not list. Returns none for a public channel.
    async fn unlisted_readers(&self, context: &Context, log: &LogId) -> Result<Vec<MemberRow>, AdminError> {
        if self.kind == ConversationKind::Public {
            return Ok(Vec::new());
        }
        let listed: BTreeSet<&str> =
            items(&self.source["members"]).iter().filter_map(Value::as_str).collect();
        let members = context.all_members(log).await?.into_iter();
        Ok(members.filter(|(user, _)| !listed.contains(user.as_str())).map(|(_, row)| row).collect())
    }
}

/// Finds or creates a conversation, and returns its local id. The `first` argument is the time of its first message.
pub(super) async fn import_conversation(
    context: &Context,
    args: &commands::Conversation,
    mode: Mode,
) -> Result<Value, AdminError> {
    let workspace = find::workspace(context, &args.workspace).await?;
    let list = ConversationList::from_name(&args.list);
    let list =
        list.ok_or_else(|| AdminError::Usage("list must be channels, groups, dms or mpims".to_owned()))?;
    let source = &args.conversation;
    let kind = match list.kind() {
        ConversationKind::Public if source["is_private"] == true => ConversationKind::Private,
        kind => kind,
    };
    let first_us = time(&args.first).unwrap_or_else(|| context.host.now_us());
    let created_us = Some(seconds(&source["created"])).filter(|us| *us > ID_EPOCH_US).unwrap_or(first_us);
    let mut users = UserLookup::new(context, &workspace, &args.pending_users);
    let members = users.find_all(&source["members"]).await?;
    let is_direct = matches!(kind, ConversationKind::Im | ConversationKind::Mpim);
    if is_direct && !all_found(&members, &source["members"]) {
        // With a member missing, this would be a different direct conversation.
        return Err(Refusal::Named(code::USER_NOT_FOUND).into());
    }
    if is_direct && members.len() == 1 && users.erasure(members.first()).is_some() {
        return Err(Refusal::Named(code::USER_ERASED).into());
    }
    let members =
        members.into_iter().filter(|user| is_direct || users.erasure(Some(user)).is_none()).collect();
    let creator = users.find(source["creator"].as_str().unwrap_or_default()).await?;
    // The creation time cannot be in the future.
    let created_us = created_us.min(first_us).min(context.host.now_us());
    let mut imported = ImportedConversation { source, kind, members, created_us, first_us };
    let Destination { channel, name, action, namesake } = match kind {
        ConversationKind::Im | ConversationKind::Mpim => {
            let channel = id::direct(&workspace, &imported.members);
            Destination { channel, name: String::new(), action: Action::Create, namesake: None }
        }
        _ => find_destination(context, &workspace, &imported, args.separate).await?,
    };
    if mode == Mode::Write && action == Action::Reuse && namesake.is_some() {
        destinations::remember(context, &workspace, &imported.id()?, &channel).await?;
    }
    if mode == Mode::Check || action == Action::Reuse {
        let is_new = context.store.conversation(&workspace, &channel).await?.is_none();
        let is_taken = action == Action::Create && namesake.is_some();
        let name = if is_taken { with_suffix(&name, IMPORTED_SUFFIX) } else { name };
        let namesake = Some(namesake.as_ref().map(ConversationId::to_string));
        return Ok(json!(LocalConversation { id: channel.to_string(), name, new: is_new, namesake }));
    }
    if let (Action::Replace, Some(empty)) = (action, &namesake) {
        replace_empty_channel(context, &workspace, (empty, &name), &mut imported).await?;
    }
    let (name, is_new) = create(context, &workspace, (creator, &channel, name), &imported).await?;
    if !name.is_empty() {
        // Keep the channel archived until the import is finalized, so that no user posts before its history is
        // complete.
        let log = Context::conversation(&workspace, &channel);
        execute_with_retry(context, &log, import_command(None, 0, 0, Body::Archived(Archived {}))).await?;
    }
    if is_direct && let Ok(source) = imported.id() {
        destinations::remember_direct(context, &workspace, &source, &channel).await?;
    }
    Ok(json!(LocalConversation { id: channel.to_string(), name, new: is_new, namesake: None }))
}

/// The destination of an imported conversation's messages.
struct Destination {
    channel: ConversationId,
    name: String,
    action: Action,
    /// The existing channel that has the name, unless the conversation was found by its id.
    namesake: Option<ConversationId>,
}

/// How an import obtains its destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Reuse,
    Create,
    /// Create the channel in place of its empty namesake.
    Replace,
}

/// Chooses the destination without changing anything. A `separate` channel leaves its namesake alone.
async fn find_destination(
    context: &Context,
    workspace: &WorkspaceId,
    imported: &ImportedConversation<'_>,
    separate: bool,
) -> Result<Destination, AdminError> {
    let id = imported.id()?;
    let is_public = imported.kind == ConversationKind::Public;
    // Nothing more goes into a channel that was made private, because the archive would add its members too.
    let made_private = Refusal::Named(code::CHANNEL_MADE_PRIVATE);
    if let Some((channel, row)) = destinations::find(context, workspace, &id).await? {
        return match row.kind() {
            kind if kind == imported.kind => {
                let log = Context::conversation(workspace, &channel);
                let unlisted = imported.unlisted_readers(context, &log).await?;
                // Only an invitation after the creation proves that no import added the member.
                if unlisted.iter().any(|member| member.inviter.is_empty() || member.seq <= 1) {
                    return Err(Refusal::Named(code::MEMBER_NOT_LISTED).into());
                }
                Ok(Destination { channel, name: row.name, action: Action::Reuse, namesake: None })
            }
            ConversationKind::Private if is_public => Err(made_private.into()),
            ConversationKind::Public => Err(Refusal::Named(code::CHANNEL_IS_PUBLIC_HERE).into()),
            _ => Err(Refusal::Named(code::METHOD_NOT_SUPPORTED_FOR_CHANNEL_TYPE).into()),
        };
    }
    if with_deleted(&*context.store).conversation(workspace, &id).await?.is_some_and(|row| row.deleted) {
        // Another channel may have the name by now.
        return Err(Refusal::Named(code::CHANNEL_DELETED).into());
    }
    if is_public && destinations::is_private_history(context, workspace, imported.first_us).await? {
        return Err(made_private.into());
    }
    let name = normalize_name(imported.source["name"].as_str().unwrap_or_default(), &id);
    let here = match find::channel(context, workspace, &name).await {
        Ok(here) => here,
        Err(AdminError::NotFound { .. }) => {
            return Ok(Destination { channel: id, name, action: Action::Create, namesake: None });
        }
        Err(error) => return Err(error),
    };
    let row = context.store.conversation(workspace, &here).await?.unwrap_or_default();
    let log = Context::conversation(workspace, &here);
    let head = context.store.head(&log).await?.map(|(_, head)| head).unwrap_or_default();
    let (channel, action) = if separate
        || row.kind() != imported.kind
        || !imported.unlisted_readers(context, &log).await?.is_empty()
    {
        (id, Action::Create)
    } else if head.last_us < imported.created_us
        || context.store.message(&log, imported.first_us).await?.is_some()
    {
        // Either the imported history fits after the existing one, or it was imported there before.
        (here.clone(), Action::Reuse)
    } else if local_changes::is_unused(context, workspace, &here, &row).await? {
        (id, Action::Replace)
    } else {
        (id, Action::Create)
    };
    Ok(Destination { channel, name, action, namesake: Some(here) })
}

/// Renames and archives an unused channel, such as a new workspace's `#general`. The imported channel takes
/// over its name and members.
async fn replace_empty_channel(
    context: &Context,
    workspace: &WorkspaceId,
    (here, name): (&ConversationId, &str),
    imported: &mut ImportedConversation<'_>,
) -> Result<(), AdminError> {
    let log = Context::conversation(workspace, here);
    let members = context.all_members(&log).await?;
    imported.members.extend(members.into_iter().map(|(user, _)| user));
    imported.members.sort_unstable();
    imported.members.dedup();
    let verb = Operation::RenameConversation { channel: here.clone(), name: with_suffix(name, EMPTY_SUFFIX) };
    let names = Context::workspace(workspace);
    let renamed = execute_with_retry(context, &names, Command::system("", verb)).await?;
    create_conversation::run_follow_ups(context, names, renamed).await?;
    execute_with_retry(context, &log, Command::system("", Operation::Archive)).await?;
    Ok(())
}

/// Returns whether every listed member was found.
fn all_found(members: &BTreeSet<UserId>, named: &Value) -> bool {
    let named: BTreeSet<&str> = items(named).iter().filter_map(Value::as_str).collect();
    !named.is_empty() && named.len() == members.len()
}

/// Converts a name to one that the workspace accepts. Older Slack names may contain dots.
fn normalize_name(name: &str, id: &ConversationId) -> String {
    let name: String = names::fold(name.trim()).chars().take(NAME_CHARS_MAX).collect();
    let name = names::replace_specials(&name, "-_");
    if name.chars().any(char::is_alphanumeric) { name } else { id.as_str().to_lowercase() }
}

/// Creates the conversation, with a suffix if its name is taken. Returns the name and whether the conversation is new.
async fn create(
    context: &Context,
    workspace: &WorkspaceId,
    (creator, channel, name): (Option<UserId>, &ConversationId, String),
    imported: &ImportedConversation<'_>,
) -> Result<(String, bool), AdminError> {
    let log = Context::workspace(workspace);
    let members = imported.members.iter().take(FIRST_MEMBERS_MAX).map(UserId::to_string).collect();
    let mut added = ConversationAdded {
        channel: channel.to_string(),
        name: name.clone(),
        kind: imported.kind.into(),
        creator: String::new(),
        members,
        created_us: imported.created_us,
    };
    for other in 1..=NAME_ATTEMPTS_MAX {
        let command = import_command(creator.clone(), 0, 0, Body::ConversationAdded(added.clone()));
        match execute_with_retry(context, &log, command).await {
            Ok(done) => {
                // The outbox also runs these follow-ups, but they must complete before the messages are imported.
                let follow_ups = done.event.as_deref().map(|event| follow_ups::derive(&log, event, |_| true));
                for (to, begin) in follow_ups.into_iter().flatten() {
                    execute_with_retry(context, &to, begin).await?;
                }
                return Ok((added.name, done.event.is_some()));
            }
            Err(Refusal::Named(code::NAME_TAKEN)) => {
                let end = if other == 1 {
                    IMPORTED_SUFFIX.to_owned()
                } else {
                    format!("{IMPORTED_SUFFIX}-{other}")
                };
                added.name = with_suffix(&name, &end);
            }
            Err(refusal) => return Err(refusal.into()),
        }
    }
    Err(Refusal::Named(code::NAME_TAKEN).into())
}

/// Applies a conversation's final state after its last message: members, topic, purpose, pins and archived status.
pub(super) async fn finalize(context: &Context, args: &commands::Settle) -> Result<Value, AdminError> {
    let (workspace, channel, log) = target(context, &args.workspace, &args.channel).await?;
    let source = &args.conversation;
    let local = LocalChanges::read(context, &log).await?;
    if local.is_latest {
        // Local changes since the import take precedence. For example, a removed member stays removed.
        return Ok(json!(ImportCounts::default()));
    }
    let row = context.store.conversation(&workspace, &channel).await?.unwrap_or_default();
    let mut users = UserLookup::new(context, &workspace, &args.pending_users);
    let mut steps = Vec::new();
    let mut counts = ImportCounts::default();
    for user in missing_members(&mut users, &log, &source["members"]).await? {
        // A private channel that is in use has messages which the archive's members were never meant to read.
        if local.exist()
            && (row.kind() != ConversationKind::Public
                || context.all_joined(&workspace, &user).await?.iter().any(|(id, _)| *id == channel))
        {
            counts.skip("members: they have left the channel here, or it is private and in use");
        } else {
            steps.push((None, Body::Joined(Joined { user: user.to_string(), inviter: String::new() })));
        }
    }
    if let Some((by, topic, set_us)) = description(&source["topic"], row.topic_us, &mut counts) {
        steps.push((users.find(by).await?, Body::TopicSet(TopicSet { topic, set_us })));
    }
    if let Some((by, purpose, set_us)) = description(&source["purpose"], row.purpose_us, &mut counts) {
        steps.push((users.find(by).await?, Body::PurposeSet(PurposeSet { purpose, set_us })));
    }
    steps
        .extract_if(.., |(by, _)| users.erasure(by.as_ref()).is_some_and(|erasure| erasure.messages))
        .for_each(|_| counts.skip("topics and purposes: their author has been erased here"));
    for pin in items(&source["pins"]) {
        let Some(target_us) = time(&pin["id"]) else {
            counts.skip("pins: only pins of messages are imported");
            continue;
        };
        if local.may_concern(target_us) {
            if context.store.item(&log, ItemKind::Pin, &target_us.to_string()).await?.is_none() {
                counts.skip("pins: users have changed the conversation since its import");
            }
        } else if context.store.message(&log, target_us).await?.is_some() {
            let by = users.find(pin["user"].as_str().unwrap_or_default()).await?;
            let item = ItemRow { what: Some(What::Pin(Pin { target_us })), ..ItemRow::default() };
            let kept = ItemKept { id: target_us.to_string(), item: Some(item), ..ItemKept::default() };
            steps.push((by, Body::ItemKept(kept)));
        } else {
            counts.skip("pins: the pinned message is not in the archive");
        }
    }
    // The final request also sets the archived status, to either value.
    match source["is_archived"].as_bool().filter(|archived| *archived != row.archived) {
        Some(archived)
            if local.exist()
                || (archived && local_changes::is_referenced(context, &workspace, &channel).await?) =>
        {
            counts.skip("archived status: the channel is in use here");
        }
        Some(true) => steps.push((None, Body::Archived(Archived {}))),
        Some(false) => steps.push((None, Body::Unarchived(Unarchived {}))),
        None => {}
    }
    for (by, what) in steps {
        counts.record(execute_with_retry(context, &log, import_command(by, 0, 0, what)).await)?;
    }
    local.record(context, &log).await?;
    Ok(json!(counts))
}

/// Returns the listed users who are neither members nor erased.
async fn missing_members(
    users: &mut UserLookup<'_>,
    log: &LogId,
    listed: &Value,
) -> Result<BTreeSet<UserId>, AdminError> {
    let mut missing = users.find_all(listed).await?;
    missing.retain(|user| users.erasure(Some(user)).is_none());
    if !missing.is_empty() {
        users.context.all_members(log).await?.iter().for_each(|(user, _)| _ = missing.remove(user));
    }
    Ok(missing)
}

/// Returns the author, text and time of an archive's topic or purpose, unless the local one is more recent. Older
/// archives have texts without a time; those apply only if there is no local one.
fn description<'a>(
    source: &'a Value,
    local_us: Micros,
    counts: &mut ImportCounts,
) -> Option<(&'a str, String, Micros)> {
    let value = if source.is_string() { source } else { &source["value"] };
    let mut text = multiline_text(value, TOPIC_CHARS_MAX);
    let set_us = seconds(&source["last_set"]);
    if set_us <= local_us && (local_us != 0 || text.is_empty()) {
        return None;
    }
    if text != multiline_text(value, TOPIC_CHARS_MAX + 1) {
        counts.skip("topics and purposes: truncated");
        // Half of a link would be shown as its markup, or lead to another page.
        let open_link = text.rfind('<').filter(|at| !text[*at..].contains('>'));
        text.truncate(open_link.unwrap_or(text.len()));
    }
    Some((source["creator"].as_str().unwrap_or_default(), text, set_us))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::workspace_log::NAME_CHARS_MAX;

    #[test]
    fn normalizes_invalid_names() {
        let id = ConversationId::parse("C1AB").unwrap();
        assert_eq!(with_suffix(&"é".repeat(80), IMPORTED_SUFFIX).chars().count(), NAME_CHARS_MAX);
        for (name, here) in [("general", "general"), ("v1.2 Ops", "v1-2-ops"), ("..", "c1ab"), ("", "c1ab")] {
            assert_eq!(normalize_name(name, &id), here, "{name}");
        }
    }
}
