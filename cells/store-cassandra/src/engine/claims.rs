//! The slot table and the `cell` row. Each change reads a register, and swaps in the result if the version is
//! unchanged.

use super::gate::Failure;
use super::records::SlotRows;
use super::{CassandraStore, Result};
use crate::statement::{ReadMode, Register, Swap, Versioned};
use actors_store::{StoreError, StoreFuture};
use cluster::node::NodeId;
use cluster::ownership::claims::{self, Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use cluster::ownership::layout::follows;
use cluster::ownership::slots::Slot;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use proto::record::{Record, seal_at};
use proto::v1::{CellRow, LayoutRow, SlotRow};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The key of the `cell` row.
pub(super) const CELL: &str = "cell";
/// Maximum number of swaps for one change. A refused swap means that another node's change was applied.
const SWAPS_MAX: u32 = 16;
/// Maximum number of those swaps whose outcome is unknown. Contention alone causes such outcomes.
const UNKNOWN_SWAPS_MAX: u32 = 3;
/// The delay before a further swap is random, up to this time for each swap so far.
const BACKOFF_STEP: Duration = Duration::from_millis(10);
/// The number of partitions that one call changes at a time.
const CONCURRENT_PARTITIONS: usize = 16;

fn failed(error: StoreError) -> ClaimsError {
    ClaimsError(error.to_string())
}

impl CassandraStore {
    /// Returns a register's version and record. An absent row has no version and an empty record.
    pub(super) async fn register<R: Record>(
        &self,
        register: Register,
        key: &str,
        mode: ReadMode,
    ) -> Result<(Option<u64>, R)> {
        match self.get(register, key, mode).await? {
            Some(stored) => Ok((Some(stored.version), register.open(key, &stored.record)?)),
            None => Ok((None, R::default())),
        }
    }

    /// Changes a register atomically, and returns the result of the last call of `change`. The second argument of
    /// `change` says whether the record may already contain the effect of an earlier call.
    pub(super) async fn update<R: Record + Clone + PartialEq, T>(
        &self,
        register: Register,
        key: &str,
        change: impl Fn(&mut R, bool) -> T,
    ) -> Result<T> {
        let _turn = self.0.locks.turn(register, key).await;
        let mut unknown_swaps = 0;
        for attempt in 1..=SWAPS_MAX {
            let mode = if attempt == 1 { ReadMode::Quorum } else { ReadMode::Serial };
            let (expected, old) = self.register::<R>(register, key, mode).await?;
            let mut new = old.clone();
            let result = change(&mut new, unknown_swaps > 0);
            if new == old {
                return Ok(result);
            }

            let version = expected.unwrap_or(0) + 1;
            let to = Versioned { version, record: seal_at(key.as_bytes(), &new), redo: Vec::new() };
            let swap = Swap { register, key: key.to_owned(), expected, to };
            match self.0.gate.run("swap", |statements| statements.swap(swap)).await {
                Ok(true) => return Ok(result),
                Ok(false) => {}
                Err(Failure::Sent(_)) if unknown_swaps + 1 < UNKNOWN_SWAPS_MAX => unknown_swaps += 1,
                Err(failure) => return Err(failure.into()),
            }

            let longest = (BACKOFF_STEP * attempt).as_micros() as u64;
            self.0.host.sleep(Duration::from_micros(self.0.host.entropy().below(longest))).await;
        }
        Err(StoreError::Busy)
    }

    /// Applies the claims of one partition. Each has its position in the call.
    fn claim_in(
        &self,
        partition: u16,
        claims: Vec<(usize, Claim)>,
    ) -> StoreFuture<Vec<(usize, ClaimOutcome)>> {
        let store = self.clone();
        let change = move |slots: &mut SlotRows, may_be_applied: bool| -> Vec<_> {
            claims.iter().map(|(position, claim)| (*position, apply(slots, claim, may_be_applied))).collect()
        };
        Box::pin(async move { store.update(Register::Slots, &partition.to_string(), change).await })
    }
}

fn apply(slots: &mut SlotRows, claim: &Claim, may_be_applied: bool) -> ClaimOutcome {
    let number = u32::from(claim.slot.number());
    let there = slots.rows.get(&number).cloned().unwrap_or_default();
    if there.epoch != claim.from_epoch && !(may_be_applied && there == claim.to) {
        return ClaimOutcome::Refused(there);
    }
    slots.rows.insert(number, claim.to.clone());
    ClaimOutcome::Applied
}

fn members(row: &CellRow) -> Result<BTreeSet<NodeId>> {
    let members = row.members.iter().map(|name| NodeId::parse(name));
    members.collect::<Result<_, _>>().map_err(|why| Register::Cell.damaged(CELL, why))
}

impl Claims for CassandraStore {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        let store = self.clone();
        let key = partition.to_string();
        Box::pin(async move {
            let read = store.register::<SlotRows>(Register::Slots, &key, ReadMode::Quorum);
            let rows = read.await.map_err(failed)?.1.rows.into_iter();
            Ok(rows.filter_map(|(number, row)| Some((Slot::new(number.try_into().ok()?)?, row))).collect())
        })
    }

    fn claim(&self, claims: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        claims.iter().for_each(Claim::assert_rising);
        let mut partitions: BTreeMap<u16, Vec<(usize, Claim)>> = BTreeMap::new();
        for (position, claim) in claims.into_iter().enumerate() {
            partitions.entry(claims::partition(claim.slot)).or_default().push((position, claim));
        }
        let mut changes: Vec<_> =
            partitions.into_iter().map(|(at, claims)| self.claim_in(at, claims)).collect();
        // After a failure, all surviving nodes claim in the same rows. Each starts at a different one.
        let start = self.0.host.entropy().below(changes.len().max(1) as u64);
        changes.rotate_left(start as usize);
        Box::pin(async move {
            let results: Vec<_> =
                stream::iter(changes).buffer_unordered(CONCURRENT_PARTITIONS).collect().await;
            let mut outcomes = BTreeMap::new();
            for result in results {
                outcomes.extend(result.map_err(failed)?);
            }
            Ok(outcomes.into_values().collect())
        })
    }

    fn layout(&self) -> BoxFuture<'static, Result<LayoutRow, ClaimsError>> {
        let store = self.clone();
        Box::pin(async move {
            let (_, row) =
                store.register::<CellRow>(Register::Cell, CELL, ReadMode::Quorum).await.map_err(failed)?;
            Ok(row.layout.unwrap_or_default())
        })
    }

    fn replace_layout(&self, next: LayoutRow) -> BoxFuture<'static, Result<bool, ClaimsError>> {
        let store = self.clone();
        let replace = move |row: &mut CellRow, may_be_applied: bool| {
            let stored = row.layout.clone().unwrap_or_default();
            if follows(&stored, &next) {
                row.layout = Some(next.clone());
                return Ok(true);
            }
            // A later layout may have been built on this one.
            if may_be_applied && stored.version > next.version {
                return Err(StoreError::Unknown("the layout changed again".into()));
            }
            Ok(may_be_applied && stored == next)
        };
        Box::pin(async move { store.update(Register::Cell, CELL, replace).await.flatten().map_err(failed) })
    }

    fn enrol(&self, change: MembershipChange) -> BoxFuture<'static, Result<BTreeSet<NodeId>, ClaimsError>> {
        let store = self.clone();
        let enrol = move |row: &mut CellRow, _: bool| {
            let mut members = members(row)?;
            members.extend(change.joins.iter().cloned());
            members.retain(|member| !change.leaves.contains(member));
            row.members = members.iter().map(NodeId::to_string).collect();
            Ok(members)
        };
        Box::pin(async move { store.update(Register::Cell, CELL, enrol).await.flatten().map_err(failed) })
    }
}
