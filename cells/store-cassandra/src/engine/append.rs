//! Appends to a log: one compare-and-set on its head, and then the plain writes.

use super::gate::Failure;
use super::records::LogHead;
use super::rows::Writes;
use super::{CassandraStore, keys, redo};
use crate::statement::{Register, Swap, Versioned};
use actors_store::fence::{self, BucketAction};
use actors_store::{Append, Appended, StoreError};
use cluster::host::FaultPoint;
use cluster::planted;
use proto::record::seal_at;
use std::convert::Infallible;

/// Maximum size of a redo record in bytes. The database rejects a write of half a commit log segment, which is 16 MiB
/// by default. Channels keep their appends well below this.
const REDO_BYTES_MAX: usize = 7 * 1024 * 1024;

impl CassandraStore {
    pub(super) async fn run_append(&self, append: Append) -> Result<Appended, StoreError> {
        let (log, name) = (&append.log, keys::log_name(&append.log));
        self.0.gate.check_closed()?;
        let _turn = self.0.locks.turn(Register::Head, &name).await;
        // A tail identifies its head. The condition can therefore be checked here, and the swap compares only the tail.
        let mut previous = self.0.heads.lock().get(log).cloned();
        if !fits(&append, previous.as_ref()) {
            previous = self.settle_in_turn(log).await?;
            if let Some(outcome) = self.refusal(&append, previous.as_ref()).await? {
                return Ok(outcome);
            }
        }
        let mut head = next_head(&append, previous.as_ref());
        let redo = redo::compile(&append, previous.as_ref());
        let sealed = seal_at(&keys::redo_location(&name, head.head.tail), &redo);
        // A committed append whose writes the database rejects would block its log for ever.
        if sealed.len() > REDO_BYTES_MAX
            || redo.writes.iter().any(|write| write.key.len() > keys::KEY_BYTES_MAX)
        {
            return Err(StoreError::Full(format!(
                "an append of {} bytes, or one of its keys, is too large",
                sealed.len()
            )));
        }
        Box::pin(self.list_as_active(&append)).await?;
        let opens_bucket = previous.as_ref().is_none_or(|previous| previous.bucket != head.bucket);
        let numbered = self.number_head(&mut head);
        let record = seal_at(name.as_bytes(), &head);
        let to = Versioned { version: head.head.tail, record, redo: sealed };
        let expected = previous.map(|previous| previous.head.tail);
        let swap = Swap { register: Register::Head, key: name.clone(), expected, to };
        self.0.host.fault(FaultPoint::StoreCommit);
        let is_applied = match self.0.gate.run("swap", |statements| statements.swap(swap)).await {
            Ok(is_applied) => is_applied,
            Err(Failure::NotSent(error)) => {
                self.complete(&numbered);
                return Err(error);
            }
            Err(failure) if planted!(SwapTimeoutIsRefused) => return Err(failure.into()),
            Err(Failure::Sent(error)) => return Err(StoreError::Unknown(error.to_string())),
        };
        if !is_applied {
            let outcome = self.after_refused_swap(&append).await.map_err(unknown)?;
            self.complete(&numbered);
            return Ok(outcome);
        }
        self.0.host.fault(FaultPoint::StoreCommitted);
        planted!(MarkerBeforeWrites).then(|| self.complete(&numbered));
        self.apply(log, head.head.tail, redo, Writes::default()).await.map_err(unknown)?;
        self.0.heads.lock().insert(log, &head);
        self.complete(&numbered);
        // The marker tells a log whose head is lost from one that is empty.
        if opens_bucket {
            self.mark_settled(log, &head);
        }
        Ok(Appended::Applied)
    }

    /// Finds out whether the append that came first was an earlier try of this one.
    async fn after_refused_swap(&self, append: &Append) -> Result<Appended, StoreError> {
        let head = self.settle_in_turn(&append.log).await?;
        let outcome = self.refusal(append, head.as_ref()).await?;
        outcome.ok_or_else(|| {
            StoreError::Unavailable("the database refused an append that fits its head".into())
        })
    }

    /// Returns the outcome of an append that does not fit this head, or `None` if it fits.
    async fn refusal(&self, append: &Append, head: Option<&LogHead>) -> Result<Option<Appended>, StoreError> {
        let older = match head {
            Some(head) if head.bucket > append.bucket => {
                self.last_head_of(&append.log, head, append.bucket).await?
            }
            _ => None,
        };
        let newest = head.map(|head| (head.bucket, head.head.clone()));
        let Ok(checked) = fence::check_condition(append, newest, || Ok::<_, Infallible>(older));
        Ok(checked.err())
    }
}

fn fits(append: &Append, head: Option<&LogHead>) -> bool {
    let newest = head.map(|head| (head.bucket, head.head.clone()));
    let Ok(checked) = fence::check_condition(append, newest, || Ok::<_, Infallible>(None));
    matches!(checked, Ok(BucketAction::Continues | BucketAction::Opens))
}

fn next_head(append: &Append, previous: Option<&LogHead>) -> LogHead {
    let continued = previous.filter(|previous| previous.bucket == append.bucket);
    let first_us = continued.map_or_else(|| fence::first_us(append), |previous| previous.first_us);
    LogHead { head: fence::next_head(append), bucket: append.bucket, first_us, ..LogHead::default() }
}

/// Converts an error that occurred after the swap was sent.
fn unknown(error: StoreError) -> StoreError {
    if matches!(error, StoreError::Damaged(_)) {
        tracing::error!(%error, "failed to complete an append");
    }
    StoreError::Unknown(error.to_string())
}
