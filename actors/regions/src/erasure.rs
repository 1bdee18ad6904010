//! Erases what a region keeps of another region's workspace, and what replication does not remove.
//!
//! Owns: nothing durable. The notices of deletions are items that `actors_deletion` stores.
//! Promises: each notice reaches every peer region, however long that region is down.
//! May lose: which regions have a notice. They then get it again.
//! Never does: send a name to another region.

use crate::files;
use crate::region::Region;
use actors_deletion::notices;
use bytes::Bytes;
use cluster::jobs::{Job, JobError, Next, Work};
use cluster::node::RegionId;
use cluster::ownership::slots::Slot;
use futures::FutureExt;
use prost::Message;
use proto::id::{ConversationId, WorkspaceId};
use proto::v1::Deletion;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The service that applies a notice.
const SERVICE: &str = "regions.deleted";
/// The interval at which the notices are sent.
const INTERVAL: Duration = Duration::from_secs(5);

pub(crate) fn start(region: &Region) {
    let context = region.context.clone();
    region.replication.services().register(SERVICE, move |_, request: Bytes| {
        let context = context.clone();
        let applied = async move { notices::apply(&context, &Deletion::decode(request)?).await };
        applied.map(|result| result.map(|()| Bytes::new()).map_err(|error| error.to_string())).boxed()
    });
    let context = region.context.clone();
    region.context.router.spawn_home_job("archive", move |workspace, _| {
        let context = context.clone();
        async move {
            if context.files.store().is_some() {
                actors_files::forget_if_elsewhere(&context, &workspace).await?;
            }
            Ok(())
        }
        .boxed()
    });
    let sender = Sender { region: region.clone(), applied: BTreeMap::new() };
    Job::every("deletion notices", INTERVAL).first_after(INTERVAL).spawn(&region.context.host, sender);
}

/// Has a peer apply a notice.
#[cluster::boxed]
async fn send(region: &Region, peer: &RegionId, notice: &Deletion) -> Result<(), JobError> {
    region.replication.call(peer, SERVICE, notice.encode_to_vec().into()).await?;

    // Content without a file belongs to a person and a workspace, but to no channel.
    let workspace = WorkspaceId::parse(&notice.workspace)?;
    let record = region.replication.record(&workspace).await?;
    let is_standby = record.is_some_and(|record| record.standby.as_ref() == Some(peer));
    if is_standby && ConversationId::parse(&notice.subject).is_err() {
        files::remove_unused_copies(&region.context, &workspace).await?;
    }
    Ok(())
}

struct Sender {
    region: Region,
    /// The regions that have applied each stored notice.
    applied: BTreeMap<String, BTreeSet<RegionId>>,
}

impl Work for Sender {
    async fn run(&mut self) -> Result<Next, JobError> {
        let Region { context, replication } = &self.region;
        if !context.router.is_local(Slot::new(0).expect("there is a first slot")) {
            self.applied.clear();
            return Ok(Next::AsScheduled);
        }

        let mut after = None;
        let mut unreachable = BTreeSet::new();
        let mut result = Ok(Next::AsScheduled);
        loop {
            let page = notices::list(context, after).await?;
            let Some((last, _)) = page.last() else { return result };
            after = Some(last.clone());

            for (id, notice) in page {
                let applied = self.applied.entry(id.clone()).or_default();
                for peer in &(replication.peers() - &*applied) - &unreachable {
                    match send(&self.region, &peer, &notice).await {
                        Ok(()) => _ = applied.insert(peer),
                        // The cluster's health already names an unreachable region.
                        Err(_) if !self.region.reaches(&peer).await => _ = unreachable.insert(peer),
                        Err(error) => {
                            let subject = &notice.subject;
                            let why = format!("cannot delete {subject} in {peer}, and will retry: {error}");
                            result = Err(why.into());
                        }
                    }
                }

                if replication.peers().is_subset(applied) {
                    self.applied.remove(&id);
                    notices::remove(context, id).await?;
                }
            }
        }
    }
}
