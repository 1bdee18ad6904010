//! Turns a decision into the command that repeats an orphaned event, given the new home's state.

#![deny(clippy::wildcard_enum_match_arm)]

use super::change::Change;
use super::decision::{Action, Addition, BelongsTo};
use super::tail::Tail;
use super::{Outcome, Recovery, Result, audit, entries, execute};
use actors_context::items;
use actors_files::access::stored_metadata;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::privacy;
use actors_model::workspace_log::NAME_CHARS_MAX;
use actors_retention::unrecovered;
use actors_store::live::with_deleted;
use futures::FutureExt;
use proto::code;
use proto::id::{ConversationId, FileId, UserId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{self, Content, ConversationKind, Event, ItemKind, Reach, UserRow};

/// Maximum number of names that are tried for a channel whose name the new home has given to another one.
const NAMES_MAX: usize = 100;

pub(super) const GRANT: Plan = report("grants_access");
pub(super) const CONFLICT: Plan = report("conflict");
pub(super) const SUPERSEDED: Plan = report("superseded");
pub(super) const DELETED: Plan = report("deleted");

pub(super) enum Plan {
    Send(Command),
    End(Outcome),
}

impl From<Outcome> for Plan {
    fn from(outcome: Outcome) -> Self {
        Self::End(outcome)
    }
}

pub(super) const fn report(reason: &'static str) -> Plan {
    Plan::End(Outcome::Reported(reason))
}

pub(super) fn send(event: &Event, verb: Operation) -> Plan {
    let reach = if let Operation::Post { content, .. } | Operation::Edit { content, .. } = &verb {
        if content.bot_id.is_empty() { Reach::Unknown } else { Reach::Public }
    } else if let Operation::Delete { .. } = verb {
        // The owner still checks that the sender is the author or a moderator.
        Reach::Anywhere
    } else {
        Reach::Unknown
    };
    Plan::Send(Command { sender: UserId::parse(&event.sender).ok(), reach, ..Command::system("", verb) })
}

pub(super) fn keep(event: &Event, id: &str, what: What, when: PutCondition) -> Plan {
    send(event, items::keep(id, what, when))
}

/// Returns a channel's name at an attempt, of which the first is 0.
fn candidate(name: &str, attempt: usize) -> String {
    let suffix = match attempt {
        0 => String::new(),
        1 => "-recovered".to_owned(),
        _ => format!("-recovered-{attempt}"),
    };
    name.chars().take(NAME_CHARS_MAX - suffix.len()).chain(suffix.chars()).collect()
}

impl Tail<'_> {
    pub(super) async fn plan(&self, event: &Event, action: &Action<'_>) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        if self.is_audit() {
            return Ok(audit::recover(self, event).boxed().await?.into());
        }

        let lacks_log = self.scanned == 0 && self.log.channel.conversation().is_some();
        Ok(match *action {
            Action::Skip => Outcome::Skipped.into(),
            Action::Create(members) => self.create(members).await?,
            _ if lacks_log && self.is_deleted(&self.log.channel.text()).await? => DELETED,
            _ if lacks_log => report(code::CHANNEL_NOT_FOUND),
            Action::Restrict(ref restriction) => self.restrict(event, restriction).boxed().await?,
            Action::AddUser { user, handle } => {
                actors_deletion::forget_lost_account(context, workspace, &UserId::parse(user)?).await?;
                if self.is_moot(event).await? || self.is_deleted(user).await? {
                    return Ok(DELETED);
                }
                let source = unrecovered::Source::handle(user);
                let text = handle.to_owned();
                unrecovered::keep(context, workspace, source, 0, Content { text, ..Content::default() })
                    .await?;
                GRANT
            }
            _ if self.is_moot(event).await? => DELETED,
            Action::AddConversation { channel, name, kind, members } => {
                self.add_conversation(event, channel, name, kind, members).boxed().await?
            }
            _ if self.is_superseded(event) => SUPERSEDED,
            _ if self.is_contested(event) => CONFLICT,
            Action::Report(reason) => report(reason),
            Action::Add(_) if self.is_inactive(&event.sender).await? => report(code::ACCOUNT_INACTIVE),
            Action::Add(ref addition) => self.add(event, addition).boxed().await?,
        })
    }

    async fn add(&self, event: &Event, addition: &Addition<'_>) -> Result<Plan> {
        Ok(match *addition {
            Addition::Post { content, thread_us, reply_broadcast, client_msg_id } => {
                let Some(content) = self.content(event, content).boxed().await? else {
                    return Ok(report("fired_again"));
                };
                let thread_us = self.parent(thread_us).await?;
                let client_msg_id = client_msg_id.to_owned();
                send(event, Operation::Post { content, thread_us, reply_broadcast, client_msg_id })
            }
            Addition::Edit(us, content) => {
                let mut content = Content { streamed: false, streaming: false, ..content.clone() };
                self.mark_lost_files(&mut content).boxed().await?;
                self.on_message(event, us, |target_us| Operation::Edit { target_us, content })
            }
            Addition::React(us, name) => {
                self.on_message(event, us, |target_us| Operation::React { target_us, name: name.into() })
            }
            Addition::Unreact(us, name) => {
                self.on_message(event, us, |target_us| Operation::Unreact { target_us, name: name.into() })
            }
            Addition::Join(user) => self.join(event, user).await?,
            Addition::Leave => send(event, Operation::Leave),
            Addition::SetTopic(topic) => send(event, Operation::SetTopic { topic: topic.into() }),
            Addition::SetPurpose(purpose) => send(event, Operation::SetPurpose { purpose: purpose.into() }),
            Addition::Archive => send(event, Operation::Archive),
            Addition::Unarchive => send(event, Operation::Unarchive),
            Addition::Rename { channel, name } => {
                let channel = ConversationId::parse(channel)?;
                send(event, Operation::RenameConversation { channel, name: name.into() })
            }
            Addition::Pin(us) => self.mapped(us).map_or(report(code::MESSAGE_NOT_FOUND), |target_us| {
                keep(event, &target_us.to_string(), What::Pin(v1::Pin { target_us }), PutCondition::Either)
            }),
            Addition::Keep(id, what, ref belongs_to) => {
                let is_gone = match *belongs_to {
                    BelongsTo::Log => false,
                    BelongsTo::Conversation(channel) => self.is_deleted(channel).await?,
                    BelongsTo::File(file) => self.file(file).await?.is_none(),
                };
                if is_gone { DELETED } else { keep(event, id, what.clone(), PutCondition::Either) }
            }
        })
    }

    /// Does the work that the original command's caller did after it. It can be repeated.
    pub(super) async fn complete(&self, event: &Event, action: &Action<'_>) -> Result<Outcome> {
        let Recovery { context, workspace, .. } = *self.recovery;
        match *action {
            Action::Restrict(ref restriction) => return self.complete_restriction(event, restriction).await,
            Action::AddConversation { channel, name, .. } if !self.is_superseded(event) => {
                let is_renamed = self.conversation(channel).await?.is_some_and(|row| row.name != name);
                return Ok(if is_renamed { Outcome::Reported("renamed") } else { Outcome::Recovered });
            }
            Action::Add(_) if self.log == unrecovered::log(workspace) => {
                unrecovered::schedule(context, workspace).await?
            }
            Action::Skip
            | Action::Report(_)
            | Action::Add(_)
            | Action::Create(_)
            | Action::AddConversation { .. }
            | Action::AddUser { .. } => {}
        }
        Ok(Outcome::Recovered)
    }

    /// Returns whether the new home already has an event's result.
    pub(super) async fn has_result(&self, event: &Event) -> Result<bool> {
        let store = &self.recovery.context.store;
        let channel = self.log.channel.text();
        Ok(match Change::of(event) {
            Some(Change::Member { user, is_member }) => {
                store.member(&self.log, &UserId::parse(user)?).await?.is_some() == is_member
            }
            Some(Change::Topic(text)) => {
                self.conversation(&channel).await?.is_some_and(|row| row.topic == text)
            }
            Some(Change::Purpose(text)) => {
                self.conversation(&channel).await?.is_some_and(|row| row.purpose == text)
            }
            Some(Change::Archived(is)) => {
                self.conversation(&channel).await?.is_some_and(|row| row.archived == is)
            }
            Some(Change::Item(kind, id, what)) => {
                store.item(&self.log, kind, id).await?.and_then(|item| item.what).as_ref() == what
            }
            Some(
                Change::Message(_)
                | Change::Reaction(..)
                | Change::User { .. }
                | Change::Name(_)
                | Change::Token(_),
            )
            | None => false,
        })
    }

    pub(super) async fn user(&self, user: &str) -> Result<Option<UserRow>> {
        let Ok(user) = UserId::parse(user) else { return Ok(None) };
        Ok(self.recovery.context.store.user(self.recovery.workspace, &user).await?)
    }

    /// Returns whether a user is deactivated or missing. The system, whose id is empty, is neither.
    pub(super) async fn is_inactive(&self, user: &str) -> Result<bool> {
        Ok(!user.is_empty() && self.user(user).await?.is_none_or(|row| row.deactivated))
    }

    pub(super) async fn file(&self, id: &str) -> Result<Option<v1::KeptFile>> {
        let Ok(id) = FileId::parse(id) else { return Ok(None) };
        Ok(stored_metadata(self.recovery.context, self.recovery.workspace, &id).await?)
    }

    async fn conversation(&self, id: &str) -> Result<Option<v1::ConversationRow>> {
        let Ok(id) = ConversationId::parse(id) else { return Ok(None) };
        Ok(with_deleted(&*self.recovery.context.store).conversation(self.recovery.workspace, &id).await?)
    }

    /// Returns whether either home has deleted the channel, or erased the user, with this id.
    pub(super) async fn is_deleted(&self, id: &str) -> Result<bool> {
        Ok(self.recovery.deletions.iter().any(|record| record.subject == id)
            || self.conversation(id).await?.is_some_and(|row| row.deleted)
            || self.user(id).await?.is_some_and(|row| row.erased))
    }

    /// Returns whether an event's workspace, conversation or user has been deleted.
    async fn is_moot(&self, event: &Event) -> Result<bool> {
        let Recovery { context, workspace, .. } = *self.recovery;
        // Others may have posted in a conversation that an erased person created.
        let sender =
            if matches!(Change::of(event), Some(Change::Name(_))) { "" } else { event.sender.as_str() };
        for id in [workspace.as_str(), self.owner().as_str(), sender] {
            if self.is_deleted(id).await? {
                return Ok(true);
            }
        }
        Ok(context.store.workspace(workspace).await?.is_none())
    }

    pub(super) fn on_message(
        &self,
        event: &Event,
        us: Micros,
        verb: impl FnOnce(Micros) -> Operation,
    ) -> Plan {
        self.mapped(us).map_or(report(code::MESSAGE_NOT_FOUND), |us| send(event, verb(us)))
    }

    /// Returns a new conversation's members. A channel does without those whose accounts are gone.
    async fn members(&self, kind: ConversationKind, ids: &[String]) -> Result<Vec<UserId>> {
        let is_direct = matches!(kind, ConversationKind::Im | ConversationKind::Mpim);
        let mut members = Vec::new();
        for id in ids {
            if is_direct || self.user(id).await?.is_some_and(|row| !row.erased) {
                members.extend(UserId::parse(id).ok());
            }
        }
        Ok(members)
    }

    /// Adds a conversation whatever has become of its creator and its name, because its posts need it.
    async fn add_conversation(
        &self,
        event: &Event,
        id: &str,
        name: &str,
        kind: ConversationKind,
        members: &[String],
    ) -> Result<Plan> {
        if self.is_deleted(id).await? {
            return Ok(DELETED);
        }

        let channel = ConversationId::parse(id)?;
        let members = self.members(kind, members).await?;
        let sender = self.user(&event.sender).await?.and(UserId::parse(&event.sender).ok());

        // Restrictions are recovered first, so a channel that became private is never public here.
        let store = &self.recovery.context.store;
        let private =
            store.item(&self.log, ItemKind::Preference, &privacy::workspace_item_id(&channel)).await?;
        let kind = if private.is_some() { ConversationKind::Private } else { kind };

        for attempt in 0..NAMES_MAX {
            let channel = channel.clone();
            let name = candidate(name, attempt);
            let members = members.clone();
            let add = Command::system("", Operation::AddConversation { channel, name, kind, members });
            match self.send(event, Command { sender: sender.clone(), ..add }).await? {
                Outcome::Reported(code::NAME_TAKEN) => {}
                outcome @ (Outcome::Recovered
                | Outcome::Skipped
                | Outcome::Reported(_)
                | Outcome::Lacking { .. }) => return Ok(outcome.into()),
            }
        }
        Ok(report(code::NAME_TAKEN))
    }

    /// Starts a conversation's log. The follow-up that does so may be in flight, or may count as done and be lost.
    async fn create(&self, members: &[String]) -> Result<Plan> {
        let Some(row) = self.conversation(&self.owner()).await? else {
            return Ok(report(code::CHANNEL_NOT_FOUND));
        };
        let members = self.members(row.kind(), members).await?;
        let create = Operation::Create { kind: row.kind(), name: row.name, members };
        execute(self.recovery.context, &self.log, Command::system("", create)).await?;
        Ok(Outcome::Recovered.into())
    }

    /// Returns the content to post, or `None` if the new home's timer posts it. A stored post has the latest content.
    async fn content(&self, event: &Event, orphaned: &Content) -> Result<Option<Content>> {
        let Recovery { context, workspace, .. } = *self.recovery;
        if entries::get(context, workspace, &format!("fired:{}", event.key)).await?.is_some() {
            return Ok(None);
        }
        let mut content = Content { streaming: false, ..orphaned.clone() };
        self.mark_lost_files(&mut content).await?;
        if content.written_us == 0 {
            content.written_us = event.us;
        }
        Ok(Some(content))
    }

    /// Shows the files that the new home lacks as deleted.
    async fn mark_lost_files(&self, content: &mut Content) -> Result<()> {
        for file in &mut content.files {
            if self.file(&file.id).await?.is_none() {
                *file = actors_model::conversation::files::tombstone(file);
            }
        }
        Ok(())
    }

    /// Returns the time of a reply's parent in the new home. A reply whose parent is gone becomes a message of its own.
    async fn parent(&self, thread_us: Micros) -> Result<Micros> {
        let Some(us @ 1..) = self.mapped(thread_us) else { return Ok(0) };
        let parent = self.recovery.context.store.message(&self.log, us).await?;
        Ok(parent
            .filter(|row| row.kind() != v1::MessageKind::Tombstone || row.reply_count > 0)
            .map_or(0, |row| row.us))
    }

    /// Repeats a join only if the user could join by themselves.
    async fn join(&self, event: &Event, user: &str) -> Result<Plan> {
        let is_public =
            self.conversation(&self.owner()).await?.is_some_and(|row| row.kind() == ConversationKind::Public);
        if !is_public || self.user(user).await?.is_none_or(|row| row.guest || row.deactivated) {
            return Ok(GRANT);
        }
        let verb = if user == event.sender {
            Operation::Join
        } else {
            Operation::Invite { user: UserId::parse(user)? }
        };
        Ok(send(event, verb))
    }
}
