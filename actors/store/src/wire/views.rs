//! Encoding of view writes, with one message type per kind.

use super::{MalformedMessage, Wire, item_kind, required};
use crate::ViewWrite;
use crate::row_keys::kind_of;
use proto::v1::store_view::View;
use proto::v1::{self, ItemKind, StoreItemGone, StoreView};

fn encode(view: ViewWrite) -> View {
    match view {
        ViewWrite::Message(row) => View::Message(row),
        ViewWrite::Reply(row) => View::Reply(row),
        ViewWrite::Workspace(row) => View::Workspace(row),
        ViewWrite::Due(row) => View::Due(row),
        ViewWrite::MessageGone { bucket, us } => View::MessageGone(v1::StoreMessageGone { bucket, us }),
        ViewWrite::ReplyGone { parent_us, us } => View::ReplyGone(v1::StoreReplyGone { parent_us, us }),
        ViewWrite::Reaction { bucket, us, name, user, seq } => {
            View::Reaction(v1::StoreReaction { bucket, us, name, user: user.into_wire(), seq })
        }
        ViewWrite::ReactionGone { bucket, us, name, user } => {
            View::ReactionGone(v1::StoreReactionGone { bucket, us, name, user: user.into_wire() })
        }
        ViewWrite::ReactionsGone { bucket, us } => View::ReactionsGone(v1::StoreReactionsGone { bucket, us }),
        ViewWrite::Member { user, row } => {
            View::Member(v1::StoreMember { user: user.into_wire(), row: row.into_wire() })
        }
        ViewWrite::MemberGone { user } => View::MemberGone(v1::StoreMemberGone { user: user.into_wire() }),
        ViewWrite::Joined { channel, row } => {
            View::Joined(v1::StoreJoined { channel: channel.into_wire(), row: row.into_wire() })
        }
        ViewWrite::Mark { channel, row } => {
            View::Mark(v1::StoreMark { channel: channel.into_wire(), row: row.into_wire() })
        }
        ViewWrite::Token { hash, row } => View::Token(v1::StoreToken { hash, row: row.into_wire() }),
        ViewWrite::User { user, row } => {
            View::User(v1::StoreUser { user: user.into_wire(), row: row.into_wire() })
        }
        ViewWrite::Conversation { channel, row } => {
            View::Conversation(v1::StoreConversation { channel: channel.into_wire(), row: row.into_wire() })
        }
        ViewWrite::Item { id, row } => View::Item(v1::StoreItem { id, row: row.into_wire() }),
        ViewWrite::ItemGone { kind, id } => View::ItemGone(v1::StoreItemGone { kind: kind.into_wire(), id }),
        ViewWrite::Redact { rows } => View::Redact(v1::StoreRedact { rows: rows.into_wire() }),
    }
}

fn decode(view: View) -> Result<ViewWrite, MalformedMessage> {
    Ok(match view {
        View::Message(row) => ViewWrite::Message(row),
        View::Reply(row) => ViewWrite::Reply(row),
        View::Workspace(row) => ViewWrite::Workspace(row),
        View::Due(row) => ViewWrite::Due(row),
        View::MessageGone(v1::StoreMessageGone { bucket, us }) => ViewWrite::MessageGone { bucket, us },
        View::ReplyGone(v1::StoreReplyGone { parent_us, us }) => ViewWrite::ReplyGone { parent_us, us },
        View::Reaction(v1::StoreReaction { bucket, us, name, user, seq }) => {
            ViewWrite::Reaction { bucket, us, name, user: Wire::from_wire(user)?, seq }
        }
        View::ReactionGone(v1::StoreReactionGone { bucket, us, name, user }) => {
            ViewWrite::ReactionGone { bucket, us, name, user: Wire::from_wire(user)? }
        }
        View::ReactionsGone(v1::StoreReactionsGone { bucket, us }) => ViewWrite::ReactionsGone { bucket, us },
        View::Member(v1::StoreMember { user, row }) => {
            ViewWrite::Member { user: Wire::from_wire(user)?, row: Wire::from_wire(row)? }
        }
        View::MemberGone(v1::StoreMemberGone { user }) => {
            ViewWrite::MemberGone { user: Wire::from_wire(user)? }
        }
        View::Joined(v1::StoreJoined { channel, row }) => {
            ViewWrite::Joined { channel: Wire::from_wire(channel)?, row: Wire::from_wire(row)? }
        }
        View::Mark(v1::StoreMark { channel, row }) => {
            ViewWrite::Mark { channel: Wire::from_wire(channel)?, row: Wire::from_wire(row)? }
        }
        View::Token(v1::StoreToken { hash, row }) => ViewWrite::Token { hash, row: Wire::from_wire(row)? },
        View::User(v1::StoreUser { user, row }) => {
            ViewWrite::User { user: Wire::from_wire(user)?, row: Wire::from_wire(row)? }
        }
        View::Conversation(v1::StoreConversation { channel, row }) => {
            ViewWrite::Conversation { channel: Wire::from_wire(channel)?, row: Wire::from_wire(row)? }
        }
        View::Item(v1::StoreItem { id, row }) => ViewWrite::Item { id, row: Wire::from_wire(row)? },
        View::ItemGone(v1::StoreItemGone { kind, id }) => {
            ViewWrite::ItemGone { kind: Wire::from_wire(kind)?, id }
        }
        View::Redact(v1::StoreRedact { rows }) => ViewWrite::Redact { rows: Wire::from_wire(rows)? },
    })
}

impl From<ViewWrite> for StoreView {
    fn from(view: ViewWrite) -> Self {
        Self { view: Some(encode(view)) }
    }
}

impl TryFrom<StoreView> for ViewWrite {
    type Error = MalformedMessage;
    fn try_from(view: StoreView) -> Result<Self, MalformedMessage> {
        let view = match required(view.view, "view")? {
            View::ItemGone(StoreItemGone { kind: 0, id }) if id == crate::replica::MARK_ID => {
                Self::ItemGone { kind: ItemKind::Unknown, id }
            }
            view => decode(view)?,
        };
        if let Self::Item { row, .. } = &view {
            item_kind(kind_of(row).into())?;
        }
        Ok(view)
    }
}
