//! Takes journaled posts to the region that has become their workspace's home. Their keys prevent repeats.

use super::flush::{Notice, is_final, tell_sender};
use super::{command_of, queue_of, row_of};
use actors_channel::peer_protocol::PeerAnswer;
use actors_context::Context;
use actors_model::command::{Command, CommandResult};
use actors_replication::Replication;
use actors_store::LogId;
use bytes::Bytes;
use futures::FutureExt;
use prost::Message;
use proto::refusal::Refusal;
use proto::v1::JournalRow;

const SERVICE: &str = "journal.post";

/// Posts in the workspace's home, which also notifies the sender of a final refusal.
pub(super) async fn send(
    context: &Context,
    log: &LogId,
    command: &Command,
) -> Result<CommandResult, Refusal> {
    let (replication, row) = Replication::of(context).zip(row_of(log, command)).ok_or(Refusal::Unknown)?;
    let record = replication.record(&log.workspace).await?.ok_or(Refusal::Unknown)?;
    match PeerAnswer::decode(replication.call(&record.home, SERVICE, row.encode_to_vec().into()).await?) {
        Ok(PeerAnswer::Done(done)) => Ok(done),
        Ok(PeerAnswer::Refused(refusal)) => Err(refusal),
        _ => Err(Refusal::Unknown),
    }
}

/// Accepts such posts from other regions, if the node has any.
pub(crate) fn serve(context: &Context) {
    let Some(replication) = Replication::of(context) else { return };
    let context = context.clone();
    replication.services().register(SERVICE, move |_, request| {
        let posted = post(context.clone(), request);
        posted.map(|result| Ok(result.map_or_else(PeerAnswer::Refused, PeerAnswer::Done).encode())).boxed()
    });
}

async fn post(context: Context, request: Bytes) -> Result<CommandResult, Refusal> {
    let row = JournalRow::decode(request).unwrap_or_default();
    let queue = queue_of(&row).ok_or_else(|| Refusal::Unavailable("the journaled post is invalid".into()))?;
    let command = command_of(&queue.1, &row);
    let result = Box::pin(context.router.execute(queue.0.clone(), command.clone())).await;
    if let Err(refusal) = &result
        && is_final(&result)
        && Box::pin(tell_sender(&context, &queue, &command, refusal)).await != Notice::Settled
    {
        return Err(Refusal::Unknown);
    }
    result
}
