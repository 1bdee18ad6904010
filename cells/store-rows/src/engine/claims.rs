//! The slots' claims, and the cluster's members and layout.

use super::rows::{Kind, SlotsRecord, single, stored_bytes};
use super::{ATTEMPTS_MAX, Result, RowStore};
use crate::{Change, Range};
use actors_store::StoreError;
use actors_store::keys::Key;
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange, partition};
use cluster::ownership::layout::follows;
use cluster::ownership::slots::Slot;
use futures::TryFutureExt;
use futures::future::{BoxFuture, try_join_all};
use proto::record::{Record, seal_at};
use proto::v1::{CellRow, LayoutRow, SlotRow};
use std::collections::{BTreeMap, BTreeSet};

type ClaimsFuture<T> = BoxFuture<'static, std::result::Result<T, ClaimsError>>;

fn boxed<T>(work: impl Future<Output = Result<T>> + Send + 'static) -> ClaimsFuture<T> {
    Box::pin(work.map_err(|error| ClaimsError(error.to_string())))
}

impl SlotsRecord {
    pub(super) fn into_rows(self) -> impl Iterator<Item = (Slot, SlotRow)> {
        self.slots.into_iter().filter_map(|(number, row)| Some((Slot::new(number.try_into().ok()?)?, row)))
    }

    fn claim(&mut self, claim: &Claim) -> ClaimOutcome {
        let number = claim.slot.number().into();
        let there = self.slots.get(&number).cloned().unwrap_or_default();
        if there.epoch != claim.from_epoch {
            return ClaimOutcome::Refused(there);
        }
        self.slots.insert(number, claim.to.clone());
        ClaimOutcome::Applied
    }
}

impl RowStore {
    /// Changes a row of `head` by compare-and-set. Writes nothing if `change` leaves it as it is.
    pub(super) async fn update<R: Record + Clone + PartialEq, T>(
        self,
        key: Key,
        change: impl Fn(&mut R) -> T,
    ) -> Result<T> {
        for _ in 0..ATTEMPTS_MAX {
            let [found] = self.fetch([Range::single(&key)]).await?;
            let old: R = single(&found)?.unwrap_or_default();
            let mut new = old.clone();
            let outcome = change(&mut new);
            let swap = Change::swap(&key, stored_bytes(&found), seal_at(key.bytes(), &new));
            if new == old || self.rows.write(swap).await? {
                return Ok(outcome);
            }
        }
        Err(StoreError::Busy)
    }
}

impl Claims for RowStore {
    fn read(&self, partition: u16) -> ClaimsFuture<Vec<(Slot, SlotRow)>> {
        let found = self.get::<SlotsRecord>(&Kind::Slots.all().u16(partition));
        boxed(found.map_ok(|record| record.unwrap_or_default().into_rows().collect()))
    }

    fn claim(&self, claims: Vec<Claim>) -> ClaimsFuture<Vec<ClaimOutcome>> {
        let mut outcomes = vec![ClaimOutcome::Applied; claims.len()];
        let mut partitions = BTreeMap::new();
        for (index, claim) in claims.into_iter().enumerate() {
            claim.assert_rising();
            partitions.entry(partition(claim.slot)).or_insert_with(Vec::new).push((index, claim));
        }
        let updates = partitions.into_iter().map(|(partition, claims)| {
            self.clone().update(Kind::Slots.all().u16(partition), move |record: &mut SlotsRecord| {
                Vec::from_iter(claims.iter().map(|(index, claim)| (*index, record.claim(claim))))
            })
        });
        boxed(try_join_all(updates).map_ok(|all| {
            all.into_iter().flatten().for_each(|(index, outcome)| outcomes[index] = outcome);
            outcomes
        }))
    }

    fn enrol(&self, change: MembershipChange) -> ClaimsFuture<BTreeSet<NodeId>> {
        let updated = self.clone().update(Kind::Cell.all(), move |row: &mut CellRow| {
            let mut members = change.joins.clone();
            for name in &row.members {
                members.insert(NodeId::parse(name).map_err(|why| StoreError::Damaged(why.to_string()))?);
            }
            members.retain(|member| !change.leaves.contains(member));
            row.members = members.iter().map(NodeId::to_string).collect();
            Ok(members)
        });
        boxed(async { updated.await? })
    }

    fn layout(&self) -> ClaimsFuture<LayoutRow> {
        boxed(
            self.get::<CellRow>(&Kind::Cell.all())
                .map_ok(|row| row.and_then(|row| row.layout).unwrap_or_default()),
        )
    }

    fn replace_layout(&self, next: LayoutRow) -> ClaimsFuture<bool> {
        boxed(self.clone().update(Kind::Cell.all(), move |row: &mut CellRow| {
            let is_next = follows(&row.layout.clone().unwrap_or_default(), &next);
            if is_next {
                row.layout = Some(next.clone());
            }
            is_next
        }))
    }
}
