//! Erases users, frees the names of deleted channels, and renames and closes the workspace.

use super::WorkspaceLog;
use super::profile::DEACTIVATED;
use crate::aggregate::Decision;
use crate::command::{Command, Operation};
use crate::deletion::{
    WORKSPACE_NAME_ITEM_ID, append, carried, decide_erasure, redaction, renamed_workspace,
};
use actors_store::ViewWrite;
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::v1::event::Body;
use proto::v1::{ConversationKind, Event, ItemKind, WorkspaceRow};

impl WorkspaceLog {
    fn is_erased(&self, user: &str) -> bool {
        UserId::parse(user).is_ok_and(|user| self.users.get(&user).is_some_and(|row| row.erased))
    }

    /// Only a deleted channel has no name.
    fn is_deleted(&self, channel: &str) -> bool {
        let known = ConversationId::parse(channel).ok().and_then(|channel| self.conversations.get(&channel));
        matches!(known, Some((name, ConversationKind::Public | ConversationKind::Private)) if name.is_empty())
    }

    pub(crate) fn decide_deletion(&self, command: &Command) -> Option<Decision> {
        let is_closed = self.workspace.as_ref()?.deleted;
        Some(match (carried(command), &*command.verb) {
            (Some(Body::Erased(erased)), _) => decide_erasure(erased, is_closed),
            (Some(Body::UserChanged(changed)), _) if changed.erased && !self.is_erased(&changed.user) => {
                append(Body::UserChanged(changed.clone()))
            }
            (_, Operation::Import { what, .. }) => match &**what {
                Body::UserChanged(changed) if self.is_erased(&changed.user) => Decision::Nothing(None),
                _ if is_closed => Decision::refuse(code::TEAM_NOT_FOUND),
                Body::ConversationAdded(added) if self.is_deleted(&added.channel) => {
                    Decision::refuse(code::CHANNEL_DELETED)
                }
                _ => return None,
            },
            (_, Operation::ChangeUser { user, fields }) if self.is_erased(user.as_str()) => {
                if fields.iter().any(|(name, value)| name == DEACTIVATED && value == "true") {
                    Decision::Nothing(None)
                } else {
                    Decision::refuse(code::USER_ERASED)
                }
            }
            (_, Operation::Drop { .. }) => return None,
            _ if is_closed => Decision::refuse(code::TEAM_NOT_FOUND),
            // A late notice to an erased user must not open their conversation with themselves.
            (_, Operation::AddConversation { members, .. })
                if members.len() == 1 && self.is_erased(members[0].as_str()) =>
            {
                Decision::refuse(code::USER_ERASED)
            }
            (_, Operation::RenameConversation { channel, .. }) if self.is_deleted(channel.as_str()) => {
                Decision::refuse(code::CHANNEL_NOT_FOUND)
            }
            _ => return None,
        })
    }

    pub(crate) fn apply_deletion(&mut self, event: &Event) -> Option<Vec<ViewWrite>> {
        let created_us = self.workspace.as_ref()?.created_us;
        let (row, mut views) = match event.body.as_ref()? {
            Body::Erased(erased) if erased.closed => {
                let views =
                    self.items.put(ItemKind::Preference, WORKSPACE_NAME_ITEM_ID, None, event.seq).views;
                (WorkspaceRow { created_us, deleted: true, ..WorkspaceRow::default() }, views)
            }
            Body::ItemKept(kept) if kept.id == WORKSPACE_NAME_ITEM_ID => {
                (renamed_workspace(kept.item.as_ref()?, created_us)?, self.items.apply(event).views)
            }
            Body::Erased(erased) => {
                if let Ok(channel) = ConversationId::parse(&erased.channel) {
                    self.names.retain(|_, holder| *holder != channel);
                    self.conversations.entry(channel).and_modify(|(name, _)| name.clear());
                }
                return Some(Vec::new());
            }
            _ => return None,
        };
        self.workspace = Some(row.clone());
        // Readers take the workspace's name from the first event for as long as that has one.
        views.extend([ViewWrite::Workspace(row), redaction(&[1])]);
        Some(views)
    }
}
