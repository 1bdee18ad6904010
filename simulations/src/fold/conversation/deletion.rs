//! The fold of a conversation whose deletion is complete. Only its memberships and counts remain.

use super::ConversationFold;
use crate::fold::unless;
use proto::v1::Event;
use proto::v1::event::Body;

impl ConversationFold {
    /// Folds a log if it deletes its conversation.
    pub(super) fn of_deleted(events: &[Event]) -> Result<Option<Self>, String> {
        let closes = |event: &&Event| matches!(&event.body, Some(Body::Erased(erased)) if erased.closed);
        let Some(closing) = events.iter().find(closes) else { return Ok(None) };
        let mut fold = Self::default();
        for event in events {
            let removes = matches!(event.body, Some(Body::Erased(_) | Body::Left(_) | Body::ItemDropped(_)));
            let is_allowed = event.seq < closing.seq || (removes && event.sender.is_empty());
            unless(is_allowed, event, || "changes a deleted conversation".into())?;
            if matches!(event.body, Some(Body::Created(_) | Body::Joined(_) | Body::Left(_))) {
                fold.apply(event)?;
            }
            fold.times.push(event.us);
            fold.redacted.insert(event.seq);
            fold.countable.resize(event.countable as usize, event.seq);
            fold.broadcast.resize(event.broadcast as usize, event.seq);
        }
        fold.messages.clear();
        fold.row.deleted = true;
        Ok(Some(fold))
    }
}
