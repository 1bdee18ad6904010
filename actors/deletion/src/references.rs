//! Erases the subject from the logs of users, of the workspace, of notifications and of the file pipeline.

use crate::{StepResult, Subject, Task, logs};
use actors_channel::channel::load::all_pages;
use actors_context::{Context, Pages};
use actors_model::command::Operation;
use actors_model::conversation::calls;
use actors_model::item_table::{CALL_PREFIX, PutCondition, USER_KINDS, WORKSPACE_KINDS};
use actors_store::LogId;
use actors_store::live::with_deleted;
use proto::id::UserId;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Credential, Event, ItemKind, ItemRow};
use serde_json::Value;

/// The kinds of items in the logs that hold the notifications of a whole workspace.
const NOTIFICATION_KINDS: &[ItemKind] = &[ItemKind::Listener, ItemKind::Preference, ItemKind::Thread];

/// Returns whether a user's item of this kind is removed when a channel or another user that it is about is erased.
/// [`Task::is_in_item`] must then recognise it.
fn goes_with_its_subject(kind: ItemKind) -> bool {
    use ItemKind as Kind;
    match kind {
        Kind::Scheduled
        | Kind::Reminder
        | Kind::Star
        | Kind::Thread
        | Kind::Credential
        | Kind::FileRecord => true,
        // These are about their owner or an app, or hold only the subject's id.
        Kind::Snooze
        | Kind::Away
        | Kind::Preference
        | Kind::Closed
        | Kind::View
        | Kind::App
        | Kind::Heard
        | Kind::Answered
        | Kind::Grant => false,
        // Other steps remove files, and what notifications keep. A deletion's own record stays.
        Kind::File | Kind::NotificationQueue | Kind::PushDevice | Kind::Listener | Kind::Deletion => false,
        // A user's log has none of these.
        Kind::Unknown
        | Kind::Pin
        | Kind::Bookmark
        | Kind::SharedFile
        | Kind::Emoji
        | Kind::Usergroup
        | Kind::Command => false,
    }
}

impl Task<'_> {
    pub(crate) async fn erase_in_logs_of(&self, owner: &UserId) -> StepResult {
        let log = Context::user(self.workspace, owner);
        if matches!(self.subject, Subject::Channel(_)) || self.record.subject == owner.as_str() {
            self.remove_calls(&log).await?;
        }
        if *self.subject != Subject::Workspace && self.record.subject != owner.as_str() {
            let kinds: Vec<ItemKind> =
                USER_KINDS.iter().copied().filter(|kind| goes_with_its_subject(*kind)).collect();
            return self.erase_references(&log, &kinds).await;
        }
        // The files that are left at this step are meant to stay.
        let kinds: Vec<ItemKind> =
            USER_KINDS.iter().copied().filter(|kind| *kind != ItemKind::File).collect();
        logs::empty(self.context, &log, &kinds).await?;
        logs::empty(self.context, &actors_notifications::user_log(self.workspace, owner), &kinds).await
    }

    pub(crate) async fn erase_shared_logs(&self) -> StepResult {
        let Self { context, workspace, .. } = *self;
        let own = Context::workspace(workspace);
        let notifications = actors_notifications::shared_logs(workspace);
        if *self.subject == Subject::Workspace {
            for log in &notifications {
                logs::empty(context, log, NOTIFICATION_KINDS).await?;
            }
            for log in actors_files::record_logs(workspace) {
                logs::empty(context, &log, &[ItemKind::FileRecord]).await?;
            }
            return logs::empty(context, &own, WORKSPACE_KINDS).await;
        }
        for log in &notifications {
            self.erase_references(log, NOTIFICATION_KINDS).await?;
        }
        self.leave_usergroups(&own).await?;
        self.erase_references(&own, WORKSPACE_KINDS).await
    }

    /// Removes all calls of an erased person. For a channel, it removes those that only deleted channels have shown.
    async fn remove_calls(&self, log: &LogId) -> StepResult {
        let store = with_deleted(&*self.context.store);
        let mut pages = Pages::new(|after| store.items(log, ItemKind::FileRecord, after, logs::PAGE_ITEMS));
        while let Some(mut rows) = pages.next_rows().await? {
            rows.retain(|(id, _)| id.starts_with(CALL_PREFIX));
            for (id, item) in rows {
                let messages = calls::messages_of(&item);
                let mut is_deleted = !messages.is_empty();
                for (channel, _) in messages {
                    is_deleted &=
                        store.conversation(self.workspace, &channel).await?.is_some_and(|row| row.deleted);
                }
                if is_deleted || matches!(self.subject, Subject::User { .. }) {
                    self.context.remove_call(log, id, &item).await?;
                }
            }
        }
        Ok(())
    }

    async fn erase_references(&self, log: &LogId, kinds: &[ItemKind]) -> StepResult {
        logs::drop_items(self.context, log, kinds, &|id, item| self.is_in_item(id, item)).await?;
        logs::redact(self.context, log, &|event| self.is_in_event(event)).await
    }

    async fn leave_usergroups(&self, log: &LogId) -> StepResult {
        let store = &self.context.store;
        let subject = &self.record.subject;
        for (id, mut item) in
            all_pages(|after| store.items(log, ItemKind::Usergroup, after, logs::PAGE_ITEMS)).await?
        {
            if let Some(What::Usergroup(group)) = &mut item.what
                && (group.users.contains(subject) || group.channels.contains(subject))
            {
                group.users.retain(|user| user != subject);
                group.channels.retain(|channel| channel != subject);
                logs::remove(self.context, log, Operation::Keep { id, item, when: PutCondition::Present })
                    .await?;
            }
        }
        Ok(())
    }

    /// Returns whether an event of another log holds the subject's names or content.
    fn is_in_event(&self, event: &Event) -> bool {
        let subject = &self.record.subject;
        match &event.body {
            Some(Body::UserAdded(added)) => added.user == *subject,
            Some(Body::UserChanged(changed)) => changed.user == *subject,
            Some(Body::ConversationAdded(added)) => added.channel == *subject,
            Some(Body::ConversationRenamed(renamed)) => renamed.channel == *subject,
            Some(Body::Whispered(message)) => message.channel == *subject || message.sender == *subject,
            Some(Body::Settled(settled)) => settled.channel == *subject,
            Some(Body::Asked(asked)) => {
                [&asked.user, &asked.channel].contains(&subject)
                    || asked.payload.contains(&format!("\"{subject}\""))
            }
            Some(Body::ItemKept(kept)) => {
                kept.item.as_ref().is_some_and(|item| self.is_in_item(&kept.id, item))
            }
            Some(Body::FellDue(fell)) => {
                fell.item.as_ref().is_some_and(|item| self.is_in_item(&fell.id, item))
            }
            _ => false,
        }
    }

    /// Returns whether an item of another log is about the subject.
    fn is_in_item(&self, id: &str, item: &ItemRow) -> bool {
        let subject = &self.record.subject;
        let is_in_id = id.split(':').any(|part| part == subject);
        let Some(what) = &item.what else { return false };
        match what {
            What::Scheduled(message) => message.channel == *subject,
            What::Reminder(reminder) => reminder.channel == *subject,
            What::Star(star) => star.channel == *subject,
            What::Credential(credential) => is_in_id || self.is_in_credential(id, credential),
            What::Preference(_)
            | What::Listener(_)
            | What::Snooze(_)
            | What::Thread(_)
            | What::FileRecord(_) => is_in_id,
            // These go only with the log that holds them, or with their message or file.
            What::Pin(_)
            | What::Bookmark(_)
            | What::SharedFile(_)
            | What::KeptFile(_)
            | What::Away(_)
            | What::Closed(_)
            | What::View(_)
            | What::App(_)
            | What::Heard(_)
            | What::Answered(_)
            | What::Grant(_)
            | What::NotificationQueue(_)
            | What::PushDevice(_)
            | What::Deletion(_)
            | What::Emoji(_)
            | What::Command(_) => false,
            // A group only loses the subject, in `leave_usergroups`.
            What::Usergroup(_) => false,
        }
    }

    /// Recognises invitations, reports, and the records of single sign-on and provisioning.
    fn is_in_credential(&self, id: &str, credential: &Credential) -> bool {
        let subject = &self.record.subject;
        let data = serde_json::from_str::<Value>(&credential.data).unwrap_or_default();
        let is_own = |address: &str| {
            self.record.names.iter().any(|name| name.to_lowercase() == address.to_lowercase())
        };
        [&credential.note, &credential.inviter, &credential.invitee].contains(&subject)
            || ["channel", "author", "reporter"].iter().any(|field| data[field] == *subject)
            || (id.starts_with("invitation:") && data["email"].as_str().is_some_and(is_own))
    }
}
