//! Encoding of view writes, with one message type per kind.

use super::{MalformedMessage, Wire, item_kind, required};
use crate::ViewWrite;
use crate::row_keys::kind_of;
use proto::v1::store_view::View;
use proto::v1::{self, ItemKind, StoreItemGone, StoreView};

/// Converts between the variants of [`ViewWrite`] and [`View`] that have the same name.
macro_rules! views {
    ($($whole_row:ident),+; $($variant:ident = $message:ident { $($field:ident),+ };)+) => {
        fn encode(view: ViewWrite) -> View {
            match view {
                $(ViewWrite::$whole_row(row) => View::$whole_row(row),)+
                $(ViewWrite::$variant { $($field),+ } => {
                    View::$variant(v1::$message { $($field: $field.into_wire()),+ })
                })+
            }
        }

        fn decode(view: View) -> Result<ViewWrite, MalformedMessage> {
            Ok(match view {
                $(View::$whole_row(row) => ViewWrite::$whole_row(row),)+
                $(View::$variant(message) => ViewWrite::$variant { $($field: Wire::from_wire(message.$field)?),+ },)+
            })
        }
    };
}

views! {
    Message, Reply, Workspace, Due;
    MessageGone = StoreMessageGone { bucket, us };
    ReplyGone = StoreReplyGone { parent_us, us };
    Reaction = StoreReaction { bucket, us, name, user, seq };
    ReactionGone = StoreReactionGone { bucket, us, name, user };
    ReactionsGone = StoreReactionsGone { bucket, us };
    Member = StoreMember { user, row };
    MemberGone = StoreMemberGone { user };
    Joined = StoreJoined { channel, row };
    Mark = StoreMark { channel, row };
    Token = StoreToken { hash, row };
    User = StoreUser { user, row };
    Conversation = StoreConversation { channel, row };
    Item = StoreItem { id, row };
    ItemGone = StoreItemGone { kind, id };
    Redact = StoreRedact { rows };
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
