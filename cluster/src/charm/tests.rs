//! Tests the manager's view of gateways that own no slots, over in-memory links.

use super::*;
use crate::host::paused;
use crate::membership::gossip::Datagrams;
use crate::membership::swim::{Address, Identity, Swim, SwimConfig};
use crate::node::{BootId, CellId};
use crate::ownership::claims::ClaimsError;
use crate::ownership::table::Table;
use crate::transport::link::LinkConfig;
use crate::transport::link::memory::{MemoryLinks, MemoryNetwork};
use crate::transport::link::roles::{Role, Roles};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use proto::v1::SlotRow;

fn id(name: &str) -> NodeId {
    NodeId::parse(name).unwrap()
}

/// A datagram socket that sends and receives nothing.
struct NoDatagrams;

impl Datagrams for NoDatagrams {
    fn send(&self, _: &Address, _: Vec<u8>) {}
    fn next(&self) -> BoxFuture<'_, Option<(Address, Bytes)>> {
        std::future::pending().boxed()
    }
}

/// A slot table that must never be used.
struct NoRows;

impl Claims for NoRows {
    fn read(&self, _: u16) -> BoxFuture<'static, Result<Vec<(Slot, SlotRow)>, ClaimsError>> {
        unreachable!("observing reads no rows")
    }
    fn claim(&self, _: Vec<Claim>) -> BoxFuture<'static, Result<Vec<ClaimOutcome>, ClaimsError>> {
        unreachable!("observing makes no claims")
    }
}

/// A cluster whose members are `a` to `d`.
struct Cell {
    host: Host,
    network: MemoryNetwork,
}

impl Cell {
    fn new() -> Self {
        Self { host: paused::host(), network: MemoryNetwork::new(LinkConfig::default()) }
    }
    fn join(&self, name: &str, role: Role) -> (Node, MemoryLinks) {
        let node = Node { id: id(name), boot: BootId(1), cell: CellId::parse("c").unwrap() };
        (node.clone(), self.network.join_with_roles(node, Roles::of(&[role])))
    }
    /// Adds a peer whose reports the test sends by hand.
    fn peer(&self, name: &str, role: Role) -> Rpc {
        Rpc::start(&self.host, Arc::new(self.join(name, role).1))
    }
    /// Adds a manager whose endpoint is open.
    fn charm(&self, name: &str, role: Role) -> Charm {
        let (me, links) = self.join(name, role);
        let me = Arc::new(me);
        let host = self.host.clone();
        let rpc = Rpc::start(&host, Arc::new(links));
        let address = Address::parse("x").unwrap();
        let node = me.id.clone();
        let boot = me.boot;
        let cell = me.cell.clone();
        let identity = Identity { node, boot, cell, gossip: address.clone(), link: address, rank: 1 };
        let swim = Swim::new(identity, Vec::new(), SwimConfig::default(), host.entropy());
        let gossip = Gossip::start(&host, swim, &[[0; 32]], Arc::new(NoDatagrams));
        let routes = Router::new(me.clone(), Arc::new(Table::new()));
        let members = ["a", "b", "c", "d"].map(id).into();
        let endpoint = AdvertisedEndpoint::new(&url(name));
        endpoint.open();
        let claims = Arc::new(NoRows);
        let charm =
            Charm::new(CharmArgs { host, me, members, claims, routes, gossip, board: rpc, door: endpoint });
        charm.rpc.register(CELL_SERVICE, Roles::ALL, Arc::new(charm.report_service()));
        charm
    }
    /// Returns the manager's view after unreachable nodes have timed out.
    async fn observe_after_timeout(&self, charm: &mut Charm) -> CellView {
        for _ in 0..health::UNREACHABLE_MAX.as_millis() / TICK.as_millis() {
            self.observe(charm).await;
        }
        self.observe(charm).await
    }
    /// Returns the manager's view after the reports sent so far have arrived.
    async fn observe(&self, charm: &mut Charm) -> CellView {
        self.host.sleep(TICK).await;
        CellView::clone(charm.observe(Duration::ZERO).0.nodes())
    }
}

fn url(name: &str) -> String {
    format!("http://{name}/")
}
fn send_report(peer: &Rpc, report: &PeerReport) {
    peer.peers()
        .keys()
        .for_each(|to| peer.notify(to, Priority::Urgent, CELL_SERVICE, report.encode()).unwrap());
}
fn preferred_gateways(view: &CellView) -> Vec<&str> {
    view.gateways.keys().map(NodeId::as_str).collect()
}

#[tokio::test(start_paused = true)]
async fn gateway_is_advertised_only_while_open_healthy_and_not_leaving() {
    let cell = Cell::new();
    let mut charm = cell.charm("a", Role::Gateway);
    let gateway = cell.peer("gate", Role::Gateway);
    let owner = cell.peer("b", Role::Channels);
    cell.host.sleep(TICK).await;
    let open = PeerReport { gateway: url("gate").into(), ..PeerReport::default() };
    send_report(&owner, &PeerReport { gateway: url("b").into(), ..PeerReport::default() });
    assert_eq!(
        preferred_gateways(&cell.observe(&mut charm).await),
        ["a"],
        "gate sent no report, and b is not a gateway"
    );
    send_report(&gateway, &open);
    let view = cell.observe(&mut charm).await;
    assert_eq!((preferred_gateways(&view), &*view.gateways[&id("gate")]), (vec!["a", "gate"], &*url("gate")));
    send_report(&gateway, &PeerReport { gateway: "".into(), ..open.clone() });
    assert_eq!(preferred_gateways(&cell.observe(&mut charm).await), ["a"], "its endpoint is closed");
    send_report(&gateway, &PeerReport { is_leaving: true, ..open.clone() });
    assert_eq!(preferred_gateways(&cell.observe(&mut charm).await), ["a"], "it is leaving");
    send_report(&gateway, &PeerReport { ailing: [(id("gate"), "late".into())].into(), ..open.clone() });
    let view = cell.observe(&mut charm).await;
    let degraded = [(id("gate"), "late".to_owned())].into();
    assert_eq!((preferred_gateways(&view), &view.gray), (vec!["a"], &degraded));
    send_report(&gateway, &PeerReport { ailing: [(id("a"), "late".into())].into(), ..open });
    let view = cell.observe(&mut charm).await;
    assert_eq!(
        (preferred_gateways(&view), view.gray.len()),
        (vec!["a", "gate"], 0),
        "it may report only on itself"
    );
    charm.endpoint.close();
    assert_eq!(preferred_gateways(&cell.observe(&mut charm).await), ["gate"]);
}

#[tokio::test(start_paused = true)]
async fn cut_off_gateway_drains_only_if_another_gateway_is_open() {
    let cell = Cell::new();
    let mut charm = cell.charm("gate", Role::Gateway);
    let owner = cell.peer("a", Role::Channels);
    cell.host.sleep(TICK).await;
    send_report(&owner, &PeerReport { reaches: ["d", "gate"].map(id).into(), ..PeerReport::default() });
    let view = cell.observe_after_timeout(&mut charm).await;
    assert!(view.gray.is_empty(), "there is no other gateway, so d steps back");
    let other = cell.peer("gate-2", Role::Gateway);
    cell.host.sleep(TICK).await;
    let closed = PeerReport { reaches: ["a", "d"].map(id).into(), ..PeerReport::default() };
    send_report(&other, &closed);
    let view = cell.observe(&mut charm).await;
    assert!(view.gray.is_empty(), "a link may take time to come up");
    let view = cell.observe_after_timeout(&mut charm).await;
    let why = [(id("gate"), "it has no healthy link to d, but other nodes do".to_owned())].into();
    assert_eq!((view.gray, view.is_cut_off), (why, false), "the other gateway accepts no clients yet");
    send_report(&other, &PeerReport { gateway: url("gate-2").into(), ..closed });
    let view = cell.observe(&mut charm).await;
    assert_eq!((view.is_cut_off, preferred_gateways(&view)), (true, vec!["gate-2"]));
}
