//! The log of an erased user. It accepts no new tokens, items or text.

use super::UserLog;
use crate::aggregate::Decision;
use crate::command::{Command, Operation};
use crate::deletion::{carried, decide_erasure};
use crate::item_table::PutCondition;
use actors_store::ViewWrite;
use actors_store::row_keys::kind_of;
use proto::code;
use proto::id::ConversationId;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind, MarkRow};

/// Returns the key of the read mark that records that the log is closed. A user's log has no row of its own, and its
/// marks are loaded with it anyway.
fn closed_key() -> ConversationId {
    ConversationId::parse("CCLOSED").expect("the constant is a valid id")
}

impl UserLog {
    /// A real mark has a membership, so an imported conversation with the same id closes no log.
    fn is_closed(&self) -> bool {
        let key = closed_key();
        self.marks.contains_key(&key) && !self.joined.contains_key(&key)
    }

    pub(crate) fn decide_deletion(&self, command: &Command) -> Option<Decision> {
        if let Some(Body::Erased(erased)) = carried(command) {
            return Some(decide_erasure(erased, self.is_closed()));
        }
        let adds_data = match &*command.verb {
            // The user's files may stay, and their scans go on.
            Operation::Keep { item, when: PutCondition::Present, .. } => kind_of(item) != ItemKind::File,
            Operation::Keep { .. }
            | Operation::IssueToken { .. }
            | Operation::Whisper { .. }
            | Operation::Ask(_) => true,
            _ => false,
        };
        (adds_data && self.is_closed()).then(|| Decision::refuse(code::ACCOUNT_INACTIVE))
    }

    pub(crate) fn apply_deletion(&mut self, event: &Event) -> Option<Vec<ViewWrite>> {
        let Some(Body::Erased(erased)) = &event.body else { return None };
        if !erased.closed {
            return Some(Vec::new());
        }
        self.marks.insert(closed_key(), MarkRow::default());
        Some(vec![ViewWrite::Mark { channel: closed_key(), row: MarkRow::default() }])
    }
}
