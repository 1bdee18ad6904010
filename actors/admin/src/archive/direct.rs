//! Chooses where the history of a direct conversation goes.
//!
//! Nothing can be inserted before the first event of a log. If someone has opened the conversation here, its history
//! therefore goes into a second conversation of the same people, which is as private as the first. So does the
//! history of a group of which the archive lists only one or two members.

use super::local_changes::LocalChanges;
use crate::AdminError;
use actors_context::Context;
use actors_model::archive::earlier_direct;
use actors_store::live::with_deleted;
use proto::code;
use proto::id::{self, ConversationId, UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::{ConversationKind, Event};

/// Returns the conversation for a history that begins at `first_us`, and whether it is the second one.
pub(super) async fn destination(
    context: &Context,
    workspace: &WorkspaceId,
    kind: ConversationKind,
    members: &[UserId],
    first_us: Micros,
) -> Result<(ConversationId, bool), AdminError> {
    let own = id::direct(workspace, members);
    let log = Context::conversation(workspace, &own);
    let row = context.store.conversation(workspace, &own).await?;
    let is_small_group = kind == ConversationKind::Mpim && members.len() <= 2;

    let is_own = if is_small_group {
        // An earlier release has put such a group there.
        context.store.message(&log, first_us).await?.is_some()
    } else {
        row.is_none() || context.store.log(&log, 0, 1).await?.events.iter().any(is_imported_start)
    };
    if is_own {
        return Ok((own, false));
    }

    let earlier = earlier_direct(&own);
    match with_deleted(&*context.store).conversation(workspace, &earlier).await? {
        // An archive can give a channel any id, and its members must not get this history.
        Some(other) if other.kind() != ConversationKind::Mpim => Err(Refusal::Named(code::NAME_TAKEN).into()),
        None if is_small_group => Ok((earlier, true)),
        Some(_) => Ok((earlier, true)),
        None => {
            // Messages that an import has put into the first conversation would be doubled.
            let is_later = row.is_some_and(|row| row.created_us >= first_us);
            let is_needed = is_later && !LocalChanges::has_imports(context, &log).await?;
            Ok(if is_needed { (earlier, true) } else { (own, false) })
        }
    }
}

fn is_imported_start(event: &Event) -> bool {
    event.seq == 1 && event.past
}
