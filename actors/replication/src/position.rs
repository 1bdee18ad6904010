//! Positions in a log, by which a home and its standby compare their copies.

use crate::{Replication, Result, from_json, malformed, to_json, workspace_of};
use actors_channel::home;
use actors_store::{Append, LogId, StoreError};
use proto::id::WorkspaceId;
use proto::v1::{Event, Head};
use serde::{Deserialize, Serialize};

/// The note that names a workspace whose standby is ahead of this region.
const LOSS_NOTE: &str = "replication.loss";

/// Identifies an event and all before it, because only one region writes a generation. The default is an empty log.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, prost::Message)]
pub(crate) struct Position {
    #[prost(uint64, tag = "1")]
    pub(crate) tail: u64,
    #[prost(uint32, tag = "2")]
    pub(crate) generation: u32,
    /// Tells two histories of one generation apart, as after a restore.
    #[prost(uint64, tag = "3")]
    us: u64,
}

impl Position {
    pub(crate) fn of_head(head: Option<Head>) -> Self {
        let head = head.unwrap_or_default();
        Self { tail: head.tail, generation: home::generation(head.epoch), us: head.last_us }
    }

    pub(crate) fn of_event(event: &Event) -> Self {
        Self { tail: event.seq, generation: home::generation(event.epoch), us: event.us }
    }

    pub(crate) fn after(append: &Append) -> Self {
        Self::of_event(append.events.last().expect("an append has at least one event"))
    }
}

impl Replication {
    pub(crate) async fn position(&self, log: &LogId) -> Result<Position> {
        Ok(Position::of_head(self.0.store.head(log).await?.map(|(_, head)| head)))
    }

    /// Returns the position of a seq, or `None` if the log does not hold it.
    pub(crate) async fn position_at(&self, log: &LogId, seq: u64) -> Result<Option<Position>> {
        let Some(before) = seq.checked_sub(1) else { return Ok(Some(Position::default())) };
        let page = self.0.store.log(log, before, 1).await?;
        Ok(page.events.first().map(Position::of_event).filter(|found| found.tail == seq))
    }

    /// Returns whether the standby's log is known to be a prefix of this region's. Fails if the standby has events of
    /// the current generation that the home has lost, because a copy would destroy them.
    pub(crate) async fn is_prefix(&self, log: &LogId, theirs: Position, generation: u32) -> Result<bool> {
        let own = self.position_at(log, theirs.tail).await?;
        if own == Some(theirs) {
            return Ok(true);
        }
        if theirs.generation >= generation && (own.is_some() || self.position(log).await?.tail < theirs.tail)
        {
            let workspace = workspace_of(log).expect("a shipped log has a workspace");
            if self.health_issue().await?.is_none() {
                let note = to_json(&(workspace.as_str(), self.pairing(&workspace).await?));
                self.set_note(LOSS_NOTE, Some(note)).await?;
            }
            return Err(StoreError::Unavailable(describe_loss(&workspace)));
        }
        Ok(false)
    }

    /// Returns what to do about a workspace whose standby is ahead of this region, if one was found.
    pub async fn health_issue(&self) -> Result<Option<String>> {
        let Some(note) = self.note(LOSS_NOTE).await? else { return Ok(None) };
        let (workspace, then): (String, String) = from_json(note.as_bytes())?;
        let workspace = WorkspaceId::parse(&workspace).map_err(malformed)?;
        Ok((self.pairing(&workspace).await? == then).then(|| describe_loss(&workspace)))
    }

    /// Returns a text that changes with a failover, and with the removal of the standby.
    async fn pairing(&self, workspace: &WorkspaceId) -> Result<String> {
        let record = self.record(workspace).await?;
        Ok(to_json(&record.as_ref().map(|record| (record.generation, &record.discards))))
    }
}

fn describe_loss(workspace: &WorkspaceId) -> String {
    format!(
        "the standby of {workspace} has events that its home lacks, as after a restore, so those logs are not shipped; \
         run `region failover` in the standby to keep the events, or `workspace standby --remove` to discard them"
    )
}
