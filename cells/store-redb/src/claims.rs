//! The slot table of a store that is exclusive to its node, and of one that also serves other nodes.

use crate::writer::{WriteOp, WriteOutcome};
use crate::{RedbStore, slots};
use actors_store::{StoreError, StoreFuture};
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange, partition};
use cluster::ownership::slots::Slot;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use parking_lot::{Mutex, MutexGuard};
use proto::v1::{LayoutRow, SlotRow};
use std::collections::{BTreeMap, BTreeSet};

/// The claims that a full disk did not take, so that a standalone node starts even without a reserve.
///
/// They need never be stored. The file's lock excludes other owners, and the next start claims at least these epochs.
#[derive(Debug, Default)]
pub(crate) struct UnsavedClaims(Mutex<BTreeMap<Slot, SlotRow>>);

impl UnsavedClaims {
    fn rows(&self) -> MutexGuard<'_, BTreeMap<Slot, SlotRow>> {
        self.0.lock()
    }

    /// Returns a partition's stored claims, replaced by the unsaved ones.
    pub(crate) fn overlay(&self, of: u16, stored: Vec<(Slot, SlotRow)>) -> Vec<(Slot, SlotRow)> {
        let unsaved = self.rows();
        let own = unsaved
            .iter()
            .filter(|(slot, _)| partition(**slot) == of)
            .map(|(slot, row)| (*slot, row.clone()));
        stored.into_iter().chain(own).collect::<BTreeMap<_, _>>().into_iter().collect()
    }

    fn claim(&self, claim: &Claim, stored: SlotRow) -> ClaimOutcome {
        let mut unsaved = self.rows();
        let current = unsaved.get(&claim.slot).cloned().unwrap_or(stored);
        if current.epoch != claim.from_epoch {
            return ClaimOutcome::Refused(current);
        }
        unsaved.insert(claim.slot, claim.to.clone());
        ClaimOutcome::Applied
    }
}

pub(crate) fn claims_error(error: StoreError) -> ClaimsError {
    ClaimsError(error.to_string())
}

impl RedbStore {
    fn store_claims(&self, claims: Vec<Claim>) -> StoreFuture<Vec<ClaimOutcome>> {
        claims.iter().for_each(Claim::assert_rising);
        let outcomes = |done| match done {
            WriteOutcome::Claimed(outcomes) => outcomes,
            other => unreachable!("unexpected result for claims: {other:?}"),
        };
        self.submit("claim", WriteOp::Claim(claims)).map_ok(outcomes).boxed()
    }

    /// Stores claims. Once a file's disk has been too full for that, keeps them in memory.
    pub(crate) fn claim_exclusively(
        &self,
        claims: Vec<Claim>,
    ) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        let is_saved = self.unsaved.rows().is_empty();
        let store = self.clone();
        let stored = is_saved.then(|| self.store_claims(claims.clone()));
        let claimed = async move {
            if let Some(stored) = stored {
                match stored.await {
                    Err(StoreError::Full(_)) if store.engine.path.is_some() => {}
                    outcomes => return outcomes,
                }
            }
            let slots: Vec<Slot> = claims.iter().map(|claim| claim.slot).collect();
            let stored: Vec<SlotRow> = store
                .read("claims_read", move |snapshot| {
                    slots.iter().map(|slot| slots::read_slot(snapshot, *slot)).collect()
                })
                .await?;
            Ok(claims.iter().zip(stored).map(|(claim, stored)| store.unsaved.claim(claim, stored)).collect())
        };
        claimed.map_err(claims_error).boxed()
    }
}

/// The claims of a store that is not exclusive to this node. This process has locked the file, but other nodes write
/// rows through it.
pub struct SharedClaims(pub RedbStore);

impl Claims for SharedClaims {
    fn read(&self, partition: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        Claims::read(&self.0, partition)
    }
    fn is_exclusive(&self) -> bool {
        false
    }
    fn claim(&self, claims: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        self.0.store_claims(claims).map_err(claims_error).boxed()
    }
    fn layout(&self) -> BoxFuture<'static, Result<LayoutRow, ClaimsError>> {
        self.0.layout()
    }
    fn replace_layout(&self, row: LayoutRow) -> BoxFuture<'static, Result<bool, ClaimsError>> {
        self.0.replace_layout(row)
    }
    fn enrol(&self, change: MembershipChange) -> BoxFuture<'static, Result<BTreeSet<NodeId>, ClaimsError>> {
        self.0.enrol(change)
    }
}
