//! The slot table of a store that also serves other nodes.

use crate::RedbStore;
use cluster::node::NodeId;
use cluster::ownership::claims::{Claim, ClaimOutcome, Claims, ClaimsError, MembershipChange};
use cluster::ownership::slots::Slot;
use futures::future::BoxFuture;
use proto::v1::{LayoutRow, SlotRow};
use std::collections::BTreeSet;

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
        self.0.claim(claims)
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
