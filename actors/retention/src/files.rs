//! Deletes a workspace's expired files, once no message shows them.
//!
//! Only gateways reach the file storage. Any other node stores a request, which one gateway takes. The workspace stays
//! due until the files are gone, so a request is repeated if that gateway dies.

use crate::period::cutoff;
use crate::{LastFailure, PassResult, due};
use actors_channel::router::Router;
use actors_context::Context;
use actors_files::{access, deletion};
use actors_store::LogId;
use futures::FutureExt;
use proto::id::{ConversationId, FileId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::ItemKind;
use proto::v1::item_row::What;

/// Number of logs that hold the requests.
const REQUEST_SHARDS: u16 = 16;
/// Interval at which an expired file is checked while a message shows it, because a user may delete that message.
const SHOWN_CHECK_US: Micros = 24 * 3600 * 1_000_000;

fn requests(shard: u16) -> LogId {
    due::shared_log(&format!("{:X}", shard % REQUEST_SHARDS))
}

/// Deletes the files that other nodes have found expired, if this node is a gateway.
pub(crate) async fn serve_requests(context: &Context, failure: &mut LastFailure) {
    if context.files.store().is_some() && context.placement.is_clustered() {
        for log in (0..REQUEST_SHARDS).map(requests) {
            let served = serve_shard(context, &log, failure).await;
            failure.check(&log, served);
        }
    }
}

async fn serve_shard(context: &Context, log: &LogId, failure: &mut LastFailure) -> PassResult {
    for (id, _) in context.all_items(log, ItemKind::Preference).await? {
        if due::remove(context, log.clone(), &id).await?
            && context.router.serves(&WorkspaceId::parse(&id)?).await?
        {
            let expired = expire(context, &WorkspaceId::parse(&id)?, Micros::MAX, failure).await;
            failure.check(&id, expired);
        }
    }
    Ok(())
}

/// Deletes the expired files from before this time. Returns the time of the oldest one that is left.
pub(crate) async fn expire(
    context: &Context,
    workspace: &WorkspaceId,
    before_us: Micros,
    failure: &mut LastFailure,
) -> PassResult<Micros> {
    let before_us = cutoff(context, workspace).await?.min(before_us);
    let mut oldest_us = Micros::MAX;
    for (user, _) in context.all_users(workspace).await? {
        let left = expire_in(context, &Context::user(workspace, &user), before_us).boxed().await;
        oldest_us = oldest_us.min(failure.check(&user, left).unwrap_or(Micros::MAX));
        if oldest_us < before_us {
            let log = requests(Router::slot(&Context::workspace(workspace)).number());
            due::put(context, log, workspace.as_str(), String::new()).await?;
            break;
        }
    }
    Ok(oldest_us)
}

async fn expire_in(context: &Context, log: &LogId, before_us: Micros) -> PassResult<Micros> {
    let mut oldest_us = Micros::MAX;
    'files: for (id, row) in context.all_items(log, ItemKind::File).await? {
        let (Ok(file), Some(What::KeptFile(kept))) = (FileId::parse(&id), row.what) else { continue };
        // An imported file has the age that it had in its archive.
        let imported_us = kept.file.as_ref().map(|file| file.created_us).filter(|us| *us != 0);
        let created_us = imported_us.unwrap_or(row.created_us);
        if created_us >= before_us {
            oldest_us = oldest_us.min(created_us);
            continue;
        }

        if !access::scheduled_for(context, log, &file).await?.is_empty() {
            oldest_us = oldest_us.min(before_us + SHOWN_CHECK_US);
            continue;
        }
        for channel in kept.channels.iter().filter_map(|channel| ConversationId::parse(channel).ok()) {
            if !access::sharing_messages(context, &log.workspace, &channel, &file).await?.is_empty() {
                oldest_us = oldest_us.min(before_us + SHOWN_CHECK_US);
                continue 'files;
            }
        }

        let Some(files) = context.files.store() else { return Ok(created_us) };
        if deletion::delete(context, files, &log.workspace, &file, None).await? {
            metrics::counter!("waggle_retention_deleted_total", "kind" => "file").increment(1);
        }
    }
    Ok(oldest_us)
}
