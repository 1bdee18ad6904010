//! The standby's side of shipping. It keeps no state, so any node may apply any shipment, any number of times.

use crate::position::Position;
use crate::pruning::Pruning;
use crate::table::RESENDS_MAX;
use crate::{HomeRecord, Replication, Result, malformed, reason, workspace_of};
use actors_channel::router::back_off;
use actors_store::{
    APPEND_BYTES_MAX, APPEND_ROWS_MAX, Append, Appended, LogId, StoreError, ViewWrite, replica,
};
use bytes::Bytes;
use cluster::node::RegionId;
use futures::future::join_all;
use prost::Message;
use proto::id::WorkspaceId;
use proto::v1::{Event, StoreLog};
use std::sync::Arc;

pub(crate) const SERVICE: &str = "replication.ship";

/// Consecutive appends of one log. Without any, it asks for the standby's position.
#[derive(Message)]
pub(crate) struct Shipment {
    #[prost(message, required, tag = "1")]
    pub(crate) log: StoreLog,
    /// The generation of the sender's record.
    #[prost(uint32, tag = "2")]
    pub(crate) generation: u32,
    /// The position that the first append follows.
    #[prost(message, optional, tag = "3")]
    pub(crate) previous: Option<Position>,
    #[prost(bytes = "vec", repeated, tag = "4")]
    pub(crate) appends: Vec<Vec<u8>>,
    #[prost(message, optional, tag = "5")]
    pub(crate) pruning: Option<Pruning>,
}

#[derive(Message)]
pub(crate) struct Shipments {
    #[prost(message, repeated, tag = "1")]
    pub(crate) all: Vec<Shipment>,
}

/// The standby's position after a shipment, or why it confirms nothing.
#[derive(Message)]
pub(crate) struct Receipt {
    #[prost(message, optional, tag = "1")]
    pub(crate) position: Option<Position>,
    #[prost(string, tag = "2")]
    pub(crate) refusal: String,
}

#[derive(Message)]
pub(crate) struct Receipts {
    #[prost(message, repeated, tag = "1")]
    pub(crate) all: Vec<Receipt>,
}

impl Replication {
    pub(crate) async fn follow(self, from: RegionId, request: Bytes) -> Result<Bytes> {
        let shipments = Shipments::decode(request).map_err(malformed)?.all;
        let applying: Vec<_> = shipments.into_iter().map(|shipment| self.receive(&from, shipment)).collect();
        let receipt = |result: Result<Position>| match result {
            Ok(position) => Receipt { position: Some(position), refusal: String::new() },
            Err(error) => Receipt { position: None, refusal: reason(error) },
        };
        let results = join_all(applying).await;
        Ok(Receipts { all: results.into_iter().map(receipt).collect() }.encode_to_vec().into())
    }

    async fn receive(&self, from: &RegionId, shipment: Shipment) -> Result<Position> {
        let Shipment { log, generation, previous, appends, pruning } = shipment;
        let log = LogId::try_from(log).map_err(malformed)?;
        let workspace = workspace_of(&log).ok_or_else(|| malformed("the log belongs to no workspace"))?;

        let mut position = self.position(&log).await?;
        if previous == Some(position) {
            for append in decode(&log, appends)? {
                let end = Position::after(&append);
                let events = append.events.len() as u64;
                if let Appended::Refused(_) =
                    self.apply(&workspace, from, generation, Arc::new(append)).await?
                {
                    position = self.position(&log).await?;
                    break;
                }
                metrics::counter!("waggle_replication_applied_events_total").increment(events);
                position = end;
                self.router().inspect(|router| router.changes().record_copied(&log));
            }
        }

        if let Some(pruning) = pruning {
            self.check_following(&workspace, from, generation).await?;
            pruning.apply(&*self.0.store, &log).await?;
        }

        // The fence. A failover writes the record and then reads the log, and this wrote the log and now reads the
        // record. Either the new home has the appends, or they are not confirmed.
        self.refresh().await?;
        self.check_following(&workspace, from, generation).await?;
        Ok(position)
    }

    /// Sends an append to the store until its outcome is known. Giving up would cost the rest of the shipment.
    async fn apply(
        &self,
        workspace: &WorkspaceId,
        from: &RegionId,
        generation: u32,
        append: Arc<Append>,
    ) -> Result<Appended> {
        let mut resends = 0;
        loop {
            self.check_following(workspace, from, generation).await?;
            match self.0.store.append_shared(append.clone()).await {
                Err(StoreError::Unknown(_) | StoreError::Busy) if resends < RESENDS_MAX => {}
                outcome => return outcome,
            }
            self.0.host.sleep(back_off(resends)).await;
            resends += 1;
        }
    }

    async fn check_following(&self, workspace: &WorkspaceId, from: &RegionId, generation: u32) -> Result<()> {
        let follows = |record: Arc<HomeRecord>| {
            self.is_standby_of(&record, from, generation) && record.follower().is_some()
        };
        if self.record(workspace).await?.is_some_and(follows)
            || self.fresh_record(workspace).await?.is_some_and(follows)
        {
            return Ok(());
        }
        Err(self.not_following(workspace, generation))
    }

    pub(crate) fn is_standby_of(&self, record: &HomeRecord, home: &RegionId, generation: u32) -> bool {
        record.generation == generation
            && record.home == *home
            && record.standby.as_ref() == Some(self.region())
    }

    pub(crate) fn not_following(&self, workspace: &WorkspaceId, generation: u32) -> StoreError {
        let region = self.region();
        StoreError::Unavailable(format!(
            "region {region} does not follow {workspace} at generation {generation}"
        ))
    }
}

/// Decodes appends, and joins those that only store messages. A standby that needed as many appends as the home could
/// never catch up with a busy log.
fn decode(log: &LogId, encoded: Vec<Vec<u8>>) -> Result<Vec<Append>> {
    let mut appends = Vec::<Append>::new();
    let mut room = 0;
    for bytes in encoded {
        let next = replica::without_outbox(replica::decode_append(&bytes)?);
        let follows = |last: &Event| last.seq == next.tail && last.us < next.events[0].us;
        if next.log != *log || !appends.last().and_then(|last| last.events.last()).is_none_or(follows) {
            return Err(malformed("the appends are not consecutive ones of the shipment's log"));
        }

        let is_plain =
            next.views.iter().all(|view| matches!(view, ViewWrite::Message(_) | ViewWrite::Reply(_)));
        let size = if is_plain { bytes.len() } else { usize::MAX };
        let joined = appends.last_mut().filter(|last| {
            let is_alike = (last.bucket, last.epoch) == (next.bucket, next.epoch);
            is_alike && size <= room && last.events.len() + next.events.len() <= APPEND_ROWS_MAX
        });

        if let Some(last) = joined {
            last.batch = next.batch;
            last.followed = next.followed;
            last.events.extend(next.events);
            last.views.extend(next.views);
            room -= size;
        } else {
            appends.push(next);
            room = APPEND_BYTES_MAX.saturating_sub(size);
        }
    }
    Ok(appends)
}
