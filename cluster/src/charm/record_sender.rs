//! Sends this node's record to its connected peers. A member also forwards other records and slot owners to its
//! followers. This does not wait for the manager's tick, because a failover waits for several hops.
//!
//! Owns: the version of this node's record.
//! Promises: a follower whose link stays up gets the newest record of each node, and the newest owner of each slot.
//! May lose: versions that were replaced before they were sent.
//! Never does: send anything while nothing changes.

use super::SLOTS_PER_UPDATE;
use super::peer_report::{CELL_SERVICE, encode_slot_updates, encoded, names};
use super::records::{Exchange, Record, RecordState, Records};
use crate::host::Host;
use crate::node::NodeId;
use crate::ownership::router::Router;
use crate::ownership::slots::Slot;
use crate::transport::link::on_demand::OnDemand;
use crate::transport::link::{LinkError, Priority};
use crate::transport::rpc::Rpc;
use proto::v1::{MeshUpdate, NodeRecord, cell_notice::What};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The pause after each round, in which further changes accumulate.
const ROUND_PAUSE: Duration = Duration::from_millis(10);
/// The maximum number of records in one message. That many of the largest size fit an RPC message.
const RECORDS_PER_UPDATE: usize = 16;

/// The sending task.
pub(super) struct RecordSender {
    pub(super) host: Host,
    pub(super) rpc: Rpc,
    pub(super) routes: Router,
    pub(super) records: Records,
}

impl RecordSender {
    /// Sends what has changed whenever it is woken. Never returns.
    pub(super) async fn run(self) {
        let mut published = NodeRecord::default();
        loop {
            self.records.woken().await;
            if let Some(links) = self.rpc.on_demand() {
                self.round(links, &mut published);
            }
            self.host.sleep(ROUND_PAUSE).await;
        }
    }

    /// Runs one round. What cannot be sent now is sent in a later one.
    fn round(&self, links: &dyn OnDemand, published: &mut NodeRecord) {
        let connected = links.connected();
        let state = &mut *self.records.state();
        state.doubted(&self.routes.me().id).iter().for_each(|peer| _ = links.connect(peer));
        let Some(own) = state.own.clone() else { return };
        let own = NodeRecord { version: published.version, lost: names(&state.lost), ..own };
        if own != *published {
            *published = NodeRecord { version: own.version + 1, ..own };
        }
        let RecordState { records, changes, exchanges, neighbours, .. } = state;
        for peer in connected {
            let follows = neighbours.contains(&peer);
            let exchange = exchanges.entry(peer.clone()).or_default();
            let due = (published.version, follows);
            if exchange.sent_own != due && self.send(&peer, vec![published.clone()], follows).is_ok() {
                exchange.sent_own = due;
            }
            if exchange.is_follower {
                if exchange.sent_changes < *changes {
                    let _ = self.forward_records(&peer, exchange, records, follows);
                }
                let _ = self.forward_slots(&peer, exchange);
            }
        }
    }

    fn send(&self, peer: &NodeId, records: Vec<NodeRecord>, follows: bool) -> Result<(), LinkError> {
        self.rpc.notify(
            peer,
            Priority::Urgent,
            CELL_SERVICE,
            encoded(What::Mesh(MeshUpdate { records, follows })),
        )
    }

    fn forward_records(
        &self,
        peer: &NodeId,
        exchange: &mut Exchange,
        records: &BTreeMap<NodeId, Record>,
        follows: bool,
    ) -> Result<(), LinkError> {
        let mut due: Vec<&Record> =
            records.values().filter(|record| record.change > exchange.sent_changes).collect();
        due.retain(|record| record.identity.node != *peer && record.absent_since.is_none());
        due.sort_unstable_by_key(|record| record.change);
        for some in due.chunks(RECORDS_PER_UPDATE) {
            self.send(peer, some.iter().map(|record| record.message.clone()).collect(), follows)?;
            exchange.sent_changes = some[some.len() - 1].change;
        }
        Ok(())
    }

    fn forward_slots(&self, peer: &NodeId, exchange: &mut Exchange) -> Result<(), LinkError> {
        let table = self.routes.table().now().clone();
        let sent = exchange.sent_table.as_ref();
        if sent.is_some_and(|sent| Arc::ptr_eq(sent, &table)) {
            return Ok(());
        }
        let changed = |slot| {
            let owner = table.owner(slot)?;
            let before = sent.and_then(|sent| sent.owner(slot));
            before.is_none_or(|before| before.epoch != owner.epoch).then(|| (slot, owner.clone()))
        };
        let updates: Vec<_> = Slot::all().filter_map(changed).collect();
        for some in updates.chunks(SLOTS_PER_UPDATE) {
            self.rpc.notify(peer, Priority::Urgent, CELL_SERVICE, encode_slot_updates(some))?;
        }
        exchange.sent_table = Some(table);
        Ok(())
    }
}
