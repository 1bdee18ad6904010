//! Decodes and validates the arguments of each read, and passes it to the store.

use super::{ResponseFuture, respond};
use crate::wire::{MalformedMessage, Wire, count_from_wire, log, required};
use crate::*;
use futures::FutureExt;
use proto::v1::StoreLookup;
use proto::v1::store_call::Call;
use proto::v1::store_lookup::Lookup;

/// Starts any read but a lookup in an index.
pub(super) fn serve(store: &dyn Store, call: Call) -> Result<ResponseFuture, MalformedMessage> {
    Ok(match call {
        Call::Head(of) => respond(store.head(&log(of.log)?)),
        Call::Heads(of) => respond(store.heads(Wire::from_wire(of.logs)?)),
        Call::Waking(of) if of.without_keys => respond(store.activation_state(&log(of.log)?)),
        Call::Waking(of) => respond(store.activation_snapshot(&log(of.log)?)),
        Call::Log(of) => respond(store.log(&log(of.log)?, of.after, count_from_wire(of.limit))),
        Call::Keys(of) => respond(store.keys(&log(of.log)?, of.bucket)),
        Call::Directory(of) => respond(store.directory(&log(of.log)?, count_from_wire(of.limit))),
        Call::Messages(of) => respond(store.messages(&log(of.log)?, Wire::from_wire(of.range)?)),
        Call::Thread(of) => respond(store.thread(&log(of.log)?, of.parent_us, Wire::from_wire(of.range)?)),
        Call::Message(of) => respond(store.message(&log(of.log)?, of.us)),
        Call::Reactions(of) => respond(store.reactions(&log(of.log)?, of.from_us, of.to_us)),
        Call::Reaction(of) => {
            respond(store.reaction(&log(of.log)?, of.us, &of.name, &UserId::parse(&of.user)?))
        }
        Call::Member(of) => respond(store.member(&log(of.log)?, &UserId::parse(&of.user)?)),
        Call::Members(of) => {
            respond(store.members(&log(of.log)?, Wire::from_wire(of.after)?, count_from_wire(of.limit)))
        }
        Call::Item(of) => respond(store.item(&log(of.log)?, Wire::from_wire(of.kind)?, &of.id)),
        Call::Items(of) => respond(store.items(
            &log(of.log)?,
            Wire::from_wire(of.kind)?,
            Wire::from_wire(of.after)?,
            count_from_wire(of.limit),
        )),
        Call::Due(of) => respond(store.due(&log(of.log)?)),
        other => serve_across_logs(store, other)?,
    })
}

/// Starts a read that names no log: one of a workspace, of slots or of the whole store.
fn serve_across_logs(store: &dyn Store, call: Call) -> Result<ResponseFuture, MalformedMessage> {
    Ok(match call {
        Call::Memberships(of) => respond(store.memberships(
            &WorkspaceId::parse(&of.workspace)?,
            &UserId::parse(&of.user)?,
            Wire::from_wire(of.channels)?,
        )),
        Call::Joined(of) => respond(store.joined(
            &WorkspaceId::parse(&of.workspace)?,
            &UserId::parse(&of.user)?,
            Wire::from_wire(of.after)?,
            count_from_wire(of.limit),
        )),
        Call::Marks(of) => {
            respond(store.marks(&WorkspaceId::parse(&of.workspace)?, &UserId::parse(&of.user)?))
        }
        Call::User(of) => respond(store.user(&WorkspaceId::parse(&of.workspace)?, &UserId::parse(&of.user)?)),
        Call::Conversation(of) => respond(
            store.conversation(&WorkspaceId::parse(&of.workspace)?, &ConversationId::parse(&of.channel)?),
        ),
        Call::Users(of) => respond(store.users(
            &WorkspaceId::parse(&of.workspace)?,
            Wire::from_wire(of.after)?,
            count_from_wire(of.limit),
        )),
        Call::Conversations(of) => respond(store.conversations(
            &WorkspaceId::parse(&of.workspace)?,
            Wire::from_wire(of.after)?,
            count_from_wire(of.limit),
        )),
        Call::Workspaces(_) => respond(store.workspaces()),
        Call::Token(of) => respond(store.token(&of.hash)),
        Call::Tokens(of) => respond(store.tokens(Wire::from_wire(of.after)?, count_from_wire(of.limit))),
        Call::Arrivals(of) => respond(store.login_snapshots(of.hashes)),
        Call::AllDue(of) => respond(store.all_due(Wire::from_wire(of.after)?, count_from_wire(of.limit))),
        Call::Active(of) => respond(store.active(Wire::from_wire(of.slot)?, of.minute)),
        Call::LastActive(of) => respond(store.last_active(
            &BTreeSet::<Slot>::from_wire(of.slots)?,
            Wire::from_wire(of.after)?,
            count_from_wire(of.limit),
        )),
        _ => return Err(MalformedMessage::Missing("lookup")),
    })
}

/// Starts a lookup in an index. A [`ScanFuture`] borrows its store, so it starts inside a future that owns one.
pub(super) fn serve_lookup(
    store: &Arc<dyn Store>,
    call: StoreLookup,
) -> Result<ResponseFuture, MalformedMessage> {
    let limit = count_from_wire(call.limit);
    Ok(match required(call.lookup, "lookup")? {
        Lookup::Workspace(id) if limit == 0 => respond(store.workspace(&WorkspaceId::parse(&id)?)),
        Lookup::WorkspacesNamed(name) if limit == 0 => respond(store.workspaces_named(&name)),
        Lookup::WorkspacePage(after) => respond(store.workspace_page(Wire::from_wire(after)?, limit)),
        Lookup::WorkspaceTokens(of) => {
            let store = store.clone();
            let workspace = WorkspaceId::parse(&of.workspace)?;
            let after: Option<String> = Wire::from_wire(of.after)?;
            async move { respond(store.workspace_tokens(&workspace, after, limit)).await }.boxed()
        }
        Lookup::DueIn(of) => {
            let store = store.clone();
            let slots = BTreeSet::<Slot>::from_wire(of.slots)?;
            let after: Option<LogId> = Wire::from_wire(of.after)?;
            async move { respond(store.due_in(&slots, of.until_us, after, limit)).await }.boxed()
        }
        Lookup::NewestChanges(of) if limit == 0 => {
            respond(store.newest_changes(&BTreeSet::<Slot>::from_wire(of.slots)?))
        }
        Lookup::Changes(of) => {
            let from = BTreeMap::<Slot, u64>::from_wire(of.starts)?;
            respond(store.changed_logs(&from, Wire::from_wire(of.after)?, limit))
        }
        Lookup::MemberAndConversation(of) if limit == 0 => respond(store.member_and_conversation(
            &WorkspaceId::parse(&of.workspace)?,
            &ConversationId::parse(&of.channel)?,
            &UserId::parse(&of.user)?,
        )),
        _ => return Err(MalformedMessage::Missing("lookup")),
    })
}
