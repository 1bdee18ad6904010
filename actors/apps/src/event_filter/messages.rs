//! The events that accompany a posted, edited or deleted message: `app_mention`, `link_shared` and
//! `message_metadata_*`.
//!
//! The log keeps no replaced version of a message. A live edit comes with it, and announces only what it adds. A
//! replayed edit announces everything that the filter does not remember having announced.

use super::EventFilter;
use crate::shared_links;
use actors_api::app_options::AppOptions;
use actors_context::Context;
use actors_model::message_text::MessageText;
use actors_slack::json::{Object, object};
use actors_store::{LogId, StoreError};
use proto::id::ConversationId;
use proto::ts::{self, Micros};
use proto::v1::event::Body;
use proto::v1::{Content, Event, MessageKind, MessageRow};
use serde::Deserialize;
use serde_json::{Value, json};

/// What an event does to a message.
pub(super) struct Change<'a> {
    channel: &'a ConversationId,
    event: &'a Event,
    /// The message's timestamp, author and thread.
    outline: MessageRow,
    /// `None` for a post, and in a replay.
    before: Option<&'a Content>,
    /// `None` for a deletion.
    after: Option<&'a Content>,
}

#[derive(Deserialize)]
struct Metadata {
    event_type: String,
}

impl<'a> Change<'a> {
    /// `previous` is the message before an edit or a deletion, without content in a replay.
    pub(super) fn of(
        channel: &'a ConversationId,
        event: &'a Event,
        previous: Option<&'a MessageRow>,
    ) -> Option<Self> {
        let (us, thread_us, after) = match event.body.as_ref()? {
            Body::Posted(posted) => (event.us, posted.thread_us, posted.content.as_ref()),
            Body::Edited(edited) if !edited.unfurled => {
                (edited.target_us, previous?.thread_us, edited.content.as_ref())
            }
            Body::Deleted(deleted) => (deleted.target_us, previous?.thread_us, None),
            _ => return None,
        };
        let sender = previous.map_or(&event.sender, |row| &row.sender).clone();
        let outline = MessageRow { us, sender, thread_us, ..MessageRow::default() };
        Some(Self { channel, event, outline, before: previous.and_then(|row| row.content.as_ref()), after })
    }
}

/// Returns whether a live delivery and a replay may disagree on whether a log event causes this type of event.
pub(super) fn depends_on_previous(event: &Event, event_type: &str) -> bool {
    matches!(event.body, Some(Body::Edited(_) | Body::Deleted(_)))
        && (["app_mention", "link_shared"].contains(&event_type)
            || event_type.starts_with("message_metadata_"))
}

/// Returns a deleted message without anything that its author wrote.
pub(super) fn without_content(row: &MessageRow) -> MessageRow {
    let Content { bot_id, app_id, .. } = row.content.clone().unwrap_or_default();
    MessageRow { content: Some(Content { bot_id, app_id, ..Content::default() }), ..row.clone() }
}

fn with_metadata(content: Option<&Content>) -> Option<(&Content, String)> {
    let content = content.filter(|content| !content.metadata.is_empty())?;
    Some((content, serde_json::from_str::<Metadata>(&content.metadata).ok()?.event_type))
}

impl EventFilter {
    /// Returns a change's `app_mention` or `link_shared` without what the app is known to have received.
    pub(super) fn without_repeats(&mut self, change: &Change<'_>, mut event: Object) -> Option<Object> {
        let message = (change.channel, change.outline.us);
        self.announced.record(message, change.event.seq, change.before.is_some(), &mut event).then_some(event)
    }

    /// Builds `app_mention` from a `message` event, if another user's change mentions the bot.
    pub(super) fn app_mention(&self, change: &Change<'_>, message: &Object) -> Option<Object> {
        let bot = &self.login.user;
        let names_bot = |content: &Content| {
            !content.reminder
                && [&content.text, &content.blocks, &content.attachments]
                    .iter()
                    .any(|part| part.contains(bot.as_str()))
                && MessageText::of(content).named_users().any(|user| user == *bot)
        };
        if change.outline.sender == bot.as_str()
            || !names_bot(change.after?)
            || change.before.is_some_and(names_bot)
        {
            return None;
        }
        let mut mention = message.get("message").and_then(Value::as_object).unwrap_or(message).clone();
        mention.extend(object(json!({
            "type": "app_mention", "channel": change.channel.as_str(), "event_ts": ts::format(change.event.us),
        })));
        mention.remove("channel_type");
        mention.remove("subtype");
        Some(mention)
    }

    /// Builds `link_shared` for the links that a change adds.
    pub(super) fn link_shared(&self, change: &Change<'_>) -> Option<Object> {
        let [known, mut links] = [change.before, change.after]
            .map(|content| shared_links::links(content, &self.app.unfurl_domains));
        links.retain(|link| !known.contains(link));
        shared_links::event(
            &self.login.user,
            (change.channel, true),
            &change.outline,
            &links,
            change.event.us,
        )
    }

    /// Builds the event for a change of metadata to which the app subscribes.
    pub(super) async fn metadata_event(&self, change: &Change<'_>) -> Result<Option<Object>, StoreError> {
        let before = with_metadata(change.before);
        let after = with_metadata(change.after);
        let whole = |content: &Content| self.stored_json.value(&content.metadata).unwrap_or_default();
        let only_type = |event_type: &str| json!({ "event_type": event_type, "event_payload": {} });
        let is_replayed_edit = change.before.is_none() && matches!(change.event.body, Some(Body::Edited(_)));
        let (action, content, previous) = match (&before, &after) {
            (None, None) => return Ok(None),
            (Some((old, _)), Some((new, _))) if old.metadata == new.metadata => return Ok(None),
            (Some((old, _)), Some((new, _))) => ("updated", *new, Some(whole(old))),
            (None, Some((new, kind))) if is_replayed_edit => ("updated", *new, Some(only_type(kind))),
            (None, Some((new, _))) => ("posted", *new, None),
            (Some((old, _)), None) if change.after.is_some() => ("deleted", *old, Some(whole(old))),
            // Like its text, the payload of a deleted message is not sent again.
            (Some((old, kind)), None) => ("deleted", *old, Some(only_type(kind))),
        };

        let name = format!("message_metadata_{action}");
        if !self.names(&name) {
            return Ok(None);
        }
        let log = Context::user(&self.login.workspace, &self.login.user);
        let options = AppOptions::read(&self.context, &log).await?;
        if !before.iter().chain(&after).any(|(_, kind)| options.wants_metadata(&content.app_id, kind)) {
            return Ok(None);
        }

        let mut event = object(json!({
            "type": name,
            "app_id": content.app_id,
            "bot_id": content.bot_id,
            "user_id": change.outline.sender,
            "team_id": self.login.workspace.as_str(),
            "channel_id": change.channel.as_str(),
            "message_ts": ts::format(change.outline.us),
            "event_ts": ts::format(change.event.us),
        }));
        event.extend(previous.map(|previous| ("previous_metadata".to_owned(), previous)));
        match after {
            Some(_) => event.insert("metadata".into(), whole(content)),
            None => event.insert("deleted_ts".into(), ts::format(change.event.us).into()),
        };
        Ok(Some(event))
    }

    /// Finds a deleted message's author and thread in its redacted post, which is below the seq `end`. If
    /// retention has removed the post, only the timestamp is known.
    #[cluster::boxed]
    pub(super) async fn deleted_message(
        &self,
        log: &LogId,
        us: Micros,
        end: u64,
    ) -> Result<MessageRow, StoreError> {
        let mut row = MessageRow { us, kind: MessageKind::Plain.into(), ..MessageRow::default() };
        if let Some(found) = self.event_at(log, us, end).await? {
            if let Some(Body::Posted(posted)) = found.body {
                row.thread_us = posted.thread_us;
                row.reply_broadcast = posted.reply_broadcast;
                row.client_msg_id = posted.client_msg_id;
            }
            row.sender = found.sender;
        }
        Ok(row)
    }

    /// Finds the event with this time, by binary search below the seq `end`.
    pub(super) async fn event_at(
        &self,
        log: &LogId,
        us: Micros,
        mut end: u64,
    ) -> Result<Option<Event>, StoreError> {
        let mut start = 0_u64;
        while start + 1 < end {
            let middle = start.midpoint(end);
            match self.context.store.log(log, middle - 1, 1).await?.events.pop() {
                Some(found) if found.us == us => return Ok(Some(found)),
                Some(found) if found.seq == middle && found.us > us => end = middle,
                _ => start = middle,
            }
        }
        Ok(None)
    }
}
