//! Decides for each kind of orphaned event which command repeats it, or why none does.

use super::tail::Tail;
use super::{Outcome, Recovery, Result, audit, entries, execute};
use actors_deletion::Subject;
use actors_files::access::stored_metadata;
use actors_model::access::Role;
use actors_model::command::{Command, Operation};
use actors_model::follow_ups;
use actors_model::item_table::{DRAFT_PREFIX, PutCondition};
use actors_model::workspace_log::profile::{DEACTIVATED, GUEST, LAST_OWNER, ROLE};
use actors_store::LogId;
use actors_store::live::with_deleted;
use actors_store::row_keys::{RETENTION_USER, kind_of};
use futures::FutureExt;
use proto::id::{ChannelId, ConversationId, FileId, UserId};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{self, Content, ConversationKind, Event, ItemKind, ItemRow, Reach, UserRow};

/// The starts of the ids of the logs that hold the state of background work.
const SYSTEM_USERS: [&str; 5] = ["UNOTIFY", "WFILE", "UCURSORS", "WDELETIONS", RETENTION_USER];
/// The starts of those among them that keep the content of a recovered file from being removed.
const FILE_REFERENCES: [&str; 2] = ["WFILEREFERENCES", "WFILEHOLDERS"];

/// The id of the credential that holds a user's password.
const PASSWORD: &str = "password";

const SKIP: Plan = Plan::End(Outcome::Skipped);
const GRANT: Plan = report("grants_access");
const CONFLICT: Plan = report("conflict");
const SUPERSEDED: Plan = report("superseded");
const NOT_REPEATABLE: Plan = report("not_repeatable");

pub(super) enum Plan {
    Send(Command),
    End(Outcome),
}

const fn report(reason: &'static str) -> Plan {
    Plan::End(Outcome::Reported(reason))
}

fn send(event: &Event, verb: Operation) -> Plan {
    let reach = match &verb {
        // The owner still checks that the sender is the author or a moderator.
        Operation::Delete { .. } => Reach::Anywhere,
        Operation::Post { content, .. } | Operation::Edit { content, .. } if !content.bot_id.is_empty() => {
            Reach::Public
        }
        _ => Reach::Unknown,
    };
    Plan::Send(Command { sender: UserId::parse(&event.sender).ok(), reach, ..Command::system("", verb) })
}

fn keep(event: &Event, id: String, what: What) -> Plan {
    keep_if(event, id, what, PutCondition::Either)
}

fn keep_if(event: &Event, id: String, what: What, when: PutCondition) -> Plan {
    send(event, Operation::Keep { id, item: ItemRow { what: Some(what), ..ItemRow::default() }, when })
}

fn user_ids(users: &[String]) -> Vec<UserId> {
    users.iter().filter_map(|user| UserId::parse(user).ok()).collect()
}

/// Returns whether an event follows from another one, or matters only at its time.
pub(super) fn is_derived(log: &LogId, event: &Event) -> bool {
    let user = if let ChannelId::User(user) = &log.channel { user.as_str() } else { "" };
    let is_system = SYSTEM_USERS.iter().any(|start| user.starts_with(start));
    let is_derived_item = |kind: ItemKind, id: &str| match kind {
        ItemKind::Heard | ItemKind::Answered | ItemKind::View | ItemKind::Thread => true,
        ItemKind::Snooze => matches!(log.channel, ChannelId::Workspace(_)),
        ItemKind::PushDevice => false,
        _ => is_system || (kind == ItemKind::Preference && id.starts_with(DRAFT_PREFIX)),
    };
    match &event.body {
        Some(
            Body::ConversationJoined(_) | Body::ConversationLeft(_) | Body::Mentioned(_) | Body::Renamed(_),
        ) => true,
        Some(Body::Marked(_) | Body::Settled(_) | Body::Whispered(_) | Body::Asked(_)) => true,
        Some(Body::TokenRevoked(revoked)) => revoked.hash.is_empty(),
        Some(Body::Edited(edited)) => edited.unfurled && event.sender.is_empty(),
        Some(Body::Erased(erased)) => is_system || !(erased.closed || erased.emptied),
        Some(Body::ItemKept(kept)) => match kept.item.as_ref().map(kind_of) {
            None | Some(ItemKind::SharedFile) => true,
            Some(ItemKind::Deletion) => false,
            Some(ItemKind::FileRecord) => !FILE_REFERENCES.iter().any(|start| user.starts_with(start)),
            Some(kind) => is_derived_item(kind, &kept.id),
        },
        Some(Body::ItemDropped(dropped)) => {
            dropped.id.is_empty() || is_derived_item(dropped.kind(), &dropped.id)
        }
        _ => is_system,
    }
}

/// Returns whether an item is a password, a second factor or a used code. Each ends an earlier way to sign in.
fn restricts_sign_in(kept: &v1::ItemKept) -> bool {
    kept.item.as_ref().map(kind_of) == Some(ItemKind::Credential)
        && (kept.id == PASSWORD || kept.id == "totp" || kept.id.starts_with("used:"))
}

/// Returns whether an event may take away access or content, or decides how a post is recovered.
pub(super) fn is_restriction(event: &Event) -> bool {
    match &event.body {
        Some(Body::TokenRevoked(_) | Body::UserChanged(_) | Body::Deleted(_) | Body::Erased(_)) => true,
        Some(Body::ItemDropped(_) | Body::FellDue(_)) => true,
        Some(Body::Left(left)) => left.user != event.sender,
        Some(Body::ItemKept(kept)) if restricts_sign_in(kept) => true,
        Some(Body::ItemKept(kept)) => kept
            .item
            .as_ref()
            .is_some_and(|item| matches!(kind_of(item), ItemKind::File | ItemKind::Deletion)),
        _ => false,
    }
}

impl Tail<'_> {
    pub(super) async fn plan(&self, event: &Event) -> Result<Plan> {
        let Some(body) = &event.body else { return Ok(NOT_REPEATABLE) };
        Ok(match body {
            _ if self.is_audit() => Plan::End(audit::recover(self, event).boxed().await?),
            Body::Created(created) => self.create(created).await?,
            _ if self.scanned == 0 && self.log.channel.conversation().is_some() => {
                report("channel_not_found")
            }
            _ if event.past => report("imported"),
            Body::TokenRevoked(revoked) => send(event, Operation::RevokeToken { hash: revoked.hash.clone() }),
            Body::Deleted(deleted) => {
                self.on_message(event, deleted.target_us, &|target_us| Operation::Delete { target_us })
            }
            Body::Erased(_) => {
                let name = self.log.channel.to_string();
                self.delete(name.rsplit(':').next().unwrap_or_default()).boxed().await?
            }
            Body::UserChanged(changed) if changed.erased => self.delete(&changed.user).boxed().await?,
            Body::UserChanged(changed) => self.change_user(event, changed).await?,
            Body::FellDue(fell) => self.fell_due(event, fell).await?,
            Body::ItemDropped(dropped) => self.drop_item(event, dropped),
            Body::ItemKept(v1::ItemKept {
                id,
                item: Some(ItemRow { what: Some(What::KeptFile(file)), created_us, .. }),
                ..
            }) => self.keep_file(event, id, file, *created_us).await?,
            Body::ItemKept(v1::ItemKept {
                item: Some(ItemRow { what: Some(What::Deletion(record)), .. }),
                ..
            }) => self.delete(&record.subject).boxed().await?,
            _ if self.is_superseded(event) => SUPERSEDED,
            _ if self.is_contested(event) => CONFLICT,
            Body::ItemKept(kept) if restricts_sign_in(kept) => self.keep_credential(event, kept).await?,
            Body::Left(left) if left.user == event.sender => send(event, Operation::Leave),
            Body::Left(left) => send(event, Operation::Kick { user: UserId::parse(&left.user)? }),
            _ => self.add(event, body).boxed().await?,
        })
    }

    /// Plans an event that is no restriction.
    async fn add(&self, event: &Event, body: &Body) -> Result<Plan> {
        let is_deleted = |id: &str| self.recovery.deletions.iter().any(|record| record.subject == id);
        if !event.sender.is_empty() && self.user(&event.sender).await?.is_none_or(|row| row.deactivated) {
            return Ok(report("account_inactive"));
        }
        Ok(match body {
            _ if is_deleted(&self.log.channel.text()) || is_deleted(self.log.workspace.as_str()) => {
                report("deleted")
            }
            Body::Posted(posted) => self.post(event, posted).boxed().await?,
            Body::Edited(v1::Edited { target_us, content: Some(content), unfurled: false })
                if !content.redacted =>
            {
                let content = || Content { streamed: false, streaming: false, ..content.clone() };
                self.on_message(event, *target_us, &|target_us| Operation::Edit {
                    target_us,
                    content: content(),
                })
            }
            Body::Reacted(v1::Reacted { target_us, name }) => {
                self.on_message(event, *target_us, &|target_us| Operation::React {
                    target_us,
                    name: name.clone(),
                })
            }
            Body::Unreacted(v1::Unreacted { target_us, name }) => {
                self.on_message(event, *target_us, &|target_us| Operation::Unreact {
                    target_us,
                    name: name.clone(),
                })
            }
            Body::Joined(joined) => self.join(event, &joined.user).await?,
            Body::TopicSet(set) => send(event, Operation::SetTopic { topic: set.topic.clone() }),
            Body::PurposeSet(set) => send(event, Operation::SetPurpose { purpose: set.purpose.clone() }),
            Body::Archived(_) => send(event, Operation::Archive),
            Body::Unarchived(_) => send(event, Operation::Unarchive),
            Body::ConversationAdded(added) if is_deleted(&added.channel) => report("deleted"),
            Body::ConversationAdded(added) if added.created_us != 0 => report("imported"),
            Body::ConversationAdded(added) => {
                let (channel, members) = (ConversationId::parse(&added.channel)?, user_ids(&added.members));
                send(
                    event,
                    Operation::AddConversation {
                        channel,
                        name: added.name.clone(),
                        kind: added.kind(),
                        members,
                    },
                )
            }
            Body::ConversationRenamed(renamed) => {
                let channel = ConversationId::parse(&renamed.channel)?;
                send(event, Operation::RenameConversation { channel, name: renamed.name.clone() })
            }
            Body::ItemKept(v1::ItemKept { id, item: Some(ItemRow { what: Some(what), .. }), .. }) => {
                self.keep_item(event, id, what)
            }
            Body::UserAdded(_) | Body::TokenIssued(_) => GRANT,
            _ => NOT_REPEATABLE,
        })
    }

    /// A first password replaces none, so it only grants access.
    async fn keep_credential(&self, event: &Event, kept: &v1::ItemKept) -> Result<Plan> {
        let ChannelId::User(user) = &self.log.channel else { return Ok(GRANT) };
        if self.user(user.as_str()).await?.is_none_or(|row| row.deactivated) {
            return Ok(report("account_inactive"));
        }
        let current = self.recovery.context.store.item(&self.log, ItemKind::Credential, &kept.id).await?;
        let when = match current {
            Some(_) => PutCondition::Present,
            None if kept.id == PASSWORD => return Ok(GRANT),
            None => PutCondition::Absent,
        };
        let what = kept.item.clone().and_then(|item| item.what);
        Ok(what.map_or(SKIP, |what| keep_if(event, kept.id.clone(), what, when)))
    }

    fn keep_item(&self, event: &Event, id: &str, what: &What) -> Plan {
        match what {
            What::Pin(pin) => match self.mapped(pin.target_us) {
                Some(target_us) => keep(event, target_us.to_string(), What::Pin(v1::Pin { target_us })),
                None => report("message_not_found"),
            },
            What::FileRecord(_)
            | What::Bookmark(_)
            | What::Scheduled(_)
            | What::Reminder(_)
            | What::Snooze(_)
            | What::Away(_) => keep(event, id.to_owned(), what.clone()),
            What::Credential(_) | What::Grant(_) | What::App(_) | What::PushDevice(_) => GRANT,
            _ => NOT_REPEATABLE,
        }
    }

    /// Does the work that the original command's caller did after it. It can be repeated.
    pub(super) async fn complete(&self, event: &Event) -> Result<Outcome> {
        let Recovery { context, workspace, .. } = *self.recovery;
        if let Some(Body::UserChanged(changed)) = &event.body
            && self.user(&changed.user).await?.is_some_and(|row| row.deactivated && !row.erased)
        {
            let user = UserId::parse(&changed.user)?;
            actors_access::deactivation::deactivate(context, workspace, &user).boxed().await?;
        }
        if let Some(Body::ItemDropped(dropped)) = &event.body
            && let (ItemKind::File, Ok(file)) = (dropped.kind(), FileId::parse(&dropped.id))
        {
            let Some(files) = context.files.store() else { return Ok(Outcome::Reported("content_remains")) };
            actors_files::content::release(context, files, workspace, &file).await?;
        }
        Ok(Outcome::Recovered)
    }

    async fn user(&self, user: &str) -> Result<Option<UserRow>> {
        let Ok(user) = UserId::parse(user) else { return Ok(None) };
        Ok(self.recovery.context.store.user(self.recovery.workspace, &user).await?)
    }

    async fn file(&self, id: &str) -> Result<Option<v1::KeptFile>> {
        let Ok(id) = FileId::parse(id) else { return Ok(None) };
        Ok(stored_metadata(self.recovery.context, self.recovery.workspace, &id).await?)
    }

    async fn conversation(&self) -> Result<Option<v1::ConversationRow>> {
        let Some(channel) = self.log.channel.conversation() else { return Ok(None) };
        Ok(with_deleted(&*self.recovery.context.store).conversation(self.recovery.workspace, channel).await?)
    }

    fn on_message(&self, event: &Event, us: Micros, verb: &dyn Fn(Micros) -> Operation) -> Plan {
        self.mapped(us).map_or(report("message_not_found"), |us| send(event, verb(us)))
    }

    /// Starts a conversation's log. The follow-up that does so may be in flight, or may count as done and be lost.
    async fn create(&self, created: &v1::Created) -> Result<Plan> {
        let Some(row) = self.conversation().await? else { return Ok(report("channel_not_found")) };
        let create =
            Operation::Create { kind: row.kind(), name: row.name, members: user_ids(&created.members) };
        execute(self.recovery.context, &self.log, Command::system("", create)).await?;
        Ok(Plan::End(Outcome::Recovered))
    }

    /// A stored post has its message's latest content.
    async fn post(&self, event: &Event, posted: &v1::Posted) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        let Some(mut content) = posted.content.clone().filter(|content| !content.redacted) else {
            return Ok(report("deleted"));
        };
        if entries::get(context, workspace, &format!("fired:{}", event.key)).await?.is_some() {
            return Ok(report("fired_again"));
        }
        for file in &mut content.files {
            if self.file(&file.id).await?.is_none() {
                *file = v1::File { id: file.id.clone(), deleted: true, ..v1::File::default() };
            }
        }
        content.streaming = false;
        if content.written_us == 0 {
            content.written_us = event.us;
        }
        let (reply_broadcast, client_msg_id) = (posted.reply_broadcast, posted.client_msg_id.clone());
        let parent = match self.mapped(posted.thread_us) {
            None | Some(0) => None,
            Some(us) => context.store.message(&self.log, us).await?,
        };
        // A reply whose parent is gone becomes a message of its own.
        let thread_us = parent.filter(|row| row.kind() != v1::MessageKind::Tombstone).map_or(0, |row| row.us);
        Ok(send(event, Operation::Post { content, thread_us, reply_broadcast, client_msg_id }))
    }

    /// Repeats a join only if the user could join by themselves.
    async fn join(&self, event: &Event, user: &str) -> Result<Plan> {
        let is_public = self.conversation().await?.is_some_and(|row| row.kind() == ConversationKind::Public);
        if !is_public || self.user(user).await?.is_none_or(|row| row.guest || row.deactivated) {
            return Ok(GRANT);
        }
        Ok(send(
            event,
            if user == event.sender {
                Operation::Join
            } else {
                Operation::Invite { user: UserId::parse(user)? }
            },
        ))
    }

    /// The new home fires the timers that it has inherited, under other keys. Their orphaned posts must stay out.
    async fn fell_due(&self, event: &Event, fell: &v1::FellDue) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        if fell.item.as_ref().is_some_and(|item| item.created_us < self.first_us) {
            for (_, post) in follow_ups::derive(&self.log, event, |_| false) {
                entries::put(context, workspace, format!("fired:{}", post.key), String::new()).await?;
            }
            return Ok(SKIP);
        }
        let remaining = fell.left.clone().and_then(|item| item.what).filter(|_| !self.is_superseded(event));
        Ok(remaining.map_or(SKIP, |what| keep(event, fell.id.clone(), what)))
    }

    fn drop_item(&self, event: &Event, dropped: &v1::ItemDropped) -> Plan {
        let (kind, id) = (dropped.kind(), dropped.id.clone());
        match kind {
            // Using a session or sharing a file in the new home must not keep it alive.
            ItemKind::Credential if id.starts_with("session:") => {}
            ItemKind::File | ItemKind::SharedFile => {}
            _ if self.is_superseded(event) => return SUPERSEDED,
            _ if self.is_contested(event) => return CONFLICT,
            _ => {}
        }
        send(event, Operation::Drop { kind, id })
    }

    /// Repeats an upload, without its public link. Of the changes to an older file, repeats only the end of that link.
    async fn keep_file(
        &self,
        event: &Event,
        id: &str,
        orphaned: &v1::KeptFile,
        created_us: Micros,
    ) -> Result<Plan> {
        let private = |file| What::KeptFile(v1::KeptFile { public: String::new(), ..file });
        let owner = self.user(self.log.channel.text().trim_start_matches("user:")).await?;
        Ok(match self.file(id).await? {
            None if (1..self.first_us).contains(&created_us) || self.is_contested(event) => CONFLICT,
            None if self.is_superseded(event) => SUPERSEDED,
            None if owner.is_none_or(|row| row.deactivated) => report("account_inactive"),
            None => keep_if(event, id.to_owned(), private(orphaned.clone()), PutCondition::Absent),
            Some(file)
                if !file.public.is_empty() && orphaned.public.is_empty() && !event.sender.is_empty() =>
            {
                keep_if(event, id.to_owned(), private(file), PutCondition::Present)
            }
            Some(_) => NOT_REPEATABLE,
        })
    }

    /// The event holds the user's whole state, so it is compared with the new home's.
    async fn change_user(&self, event: &Event, changed: &v1::UserChanged) -> Result<Plan> {
        let Some(row) = self.user(&changed.user).await? else { return Ok(report("user_not_found")) };
        let role = Role::from_wire(changed.role());
        let mut fields = Vec::new();
        // A later time means that the new home has deactivated and reactivated the user.
        if changed.deactivated && !row.deactivated && row.credentials_since_us <= changed.credentials_since_us
        {
            fields.extend([(DEACTIVATED, "true"), (LAST_OWNER, "unassigned")]);
        }
        fields.extend(role.filter(|role| *role < Role::of(&row)).map(|role| (ROLE, role.name())));
        fields.extend((changed.guest && !row.guest && !self.is_contested(event)).then_some((GUEST, "true")));
        if fields.is_empty() {
            let is_grant = role > Some(Role::of(&row)) || (row.deactivated && !changed.deactivated);
            return Ok(match is_grant {
                _ if self.is_contested(event) => CONFLICT,
                true => GRANT,
                false => NOT_REPEATABLE,
            });
        }
        let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        Ok(send(event, Operation::ChangeUser { user: UserId::parse(&changed.user)?, fields }))
    }

    /// Starts the old home's deletions of a channel, user or workspace here too.
    async fn delete(&self, id: &str) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        let (store, mut plan) = (with_deleted(&*context.store), NOT_REPEATABLE);
        let started = actors_deletion::list(context, Some(workspace)).await?;
        for record in &self.recovery.deletions {
            let applies = record.subject == id || record.subject == record.workspace;
            let Some(subject) = Subject::of(record).filter(|_| applies) else { continue };
            let names = match &subject {
                Subject::Channel(channel) => {
                    store.conversation(workspace, channel).await?.map(|row| vec![row.name])
                }
                Subject::User { .. } => self.user(id).await?.map(|row| vec![row.name, row.email]),
                _ => store.workspace(workspace).await?.map(|row| vec![row.name, row.domain]),
            };
            let Some(names) = names else { return Ok(report("no_effect")) };
            if !started.iter().any(|other| Subject::of(other).as_ref() == Some(&subject)) {
                actors_deletion::start(context, workspace, &subject, names).boxed().await?;
            }
            plan = Plan::End(Outcome::Recovered);
        }
        Ok(plan)
    }
}
