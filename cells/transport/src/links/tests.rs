//! Runs the link contract over TCP with mutual TLS on loopback, and tests which peers are rejected.

use super::{tls::TlsTransport, *};
use crate::credentials::{CertificateAuthority, Credentials};
use cells_machine::{Machine, Threads};
use cluster::node::{BootId, CellId};
use cluster::transport::link::contract;
use cluster::transport::link::contract::TestNetwork;
use cluster::transport::link::roles::Role;
use proto::ts::DAY_US;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

fn id(at: usize) -> NodeId {
    NodeId::parse(&format!("n{at}")).unwrap()
}

/// Builds the expected link-up event. The test certificates grant the gateway role and one unknown role.
fn up(at: usize, boot: u64) -> LinkEvent {
    LinkEvent::Up { peer: id(at), boot: BootId(boot), roles: Roles::of(&[Role::Gateway]) }
}
fn incarnation(at: usize, boot: u64) -> Node {
    Node { id: id(at), boot: BootId(boot), cell: CellId::parse("a").unwrap() }
}

/// A runtime and a CA for the test's nodes.
struct TestPki {
    host: Host,
    authority: CertificateAuthority,
    certificate: String,
}

impl TestPki {
    fn new(host: Host) -> Self {
        let (authority, issued_ca) = CertificateAuthority::generate(host.now_us()).unwrap();
        Self { host, authority, certificate: issued_ca.certificate }
    }
    /// Returns node credentials that were issued `days_ago` days ago and are valid for 90 days.
    fn credentials(&self, node: &NodeId, days_ago: u64) -> Credentials {
        let roles = ["gateway", "sorcerer"].map(str::to_owned);
        let issued =
            self.authority.issue(node, None, &roles, self.host.now_us() - days_ago * DAY_US, 90).unwrap();
        Credentials::from_pem(&self.certificate, &issued).unwrap()
    }
    /// Starts a node on a free port.
    async fn start(&self, node: Node, presented: &Credentials, config: LinkConfig) -> TestNode {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let transport = TlsTransport::new(&self.host, listener, presented).unwrap();
        let links = Arc::new(StreamLinks::start(&self.host, node.clone(), None, config, transport));
        TestNode { node, links, address }
    }
    /// Starts a node that presents its own credentials.
    async fn honest(&self, node: Node) -> TestNode {
        let presented = self.credentials(&node.id, 0);
        self.start(node, &presented, config()).await
    }
}

/// Runs a test case on its own runtime.
fn with_runtime<F: Future<Output = ()>>(case: impl FnOnce(TestPki) -> F) {
    let machine = Machine::start(Threads { shards: 1, workers: 2, blocking_max: 1 }).unwrap();
    machine.block_on(case(TestPki::new(machine.host())));
}

#[derive(Clone)]
struct TestNode {
    node: Node,
    links: Arc<StreamLinks<TlsTransport>>,
    address: String,
}

/// Three nodes for the link contract.
struct ContractCluster {
    pki: TestPki,
    config: LinkConfig,
    nodes: Mutex<Vec<TestNode>>,
}

impl ContractCluster {
    async fn new(pki: TestPki, config: LinkConfig) -> Self {
        let rig = Self { pki, config, nodes: Mutex::default() };
        for at in 0..3 {
            rig.boot(at, 1).await;
        }
        rig
    }
    async fn boot(&self, at: usize, boot: u64) {
        let presented = self.pki.credentials(&id(at), 0);
        let test_node = self.pki.start(incarnation(at, boot), &presented, self.config).await;
        let mut nodes = self.nodes.lock();
        if at < nodes.len() {
            nodes[at].links.0.close();
            nodes[at] = test_node.clone();
        } else {
            nodes.push(test_node.clone());
        }
        for other in nodes.iter() {
            other.links.meet(&test_node.node.id, test_node.address.clone());
            test_node.links.meet(&other.node.id, other.address.clone());
        }
    }
    fn place(&self, at: usize) -> TestNode {
        self.nodes.lock()[at].clone()
    }
}

impl TestNetwork for ContractCluster {
    fn config(&self) -> LinkConfig {
        self.config
    }
    fn host(&self) -> Host {
        self.pki.host.clone()
    }
    fn node(&self, node: usize) -> Node {
        self.place(node).node
    }
    fn links(&self, node: usize) -> Arc<dyn Links> {
        self.place(node).links
    }
    fn cut(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        self.place(a).links.forget(&id(b));
        self.place(b).links.forget(&id(a));
        Box::pin(async {})
    }
    fn heal(&self, a: usize, b: usize) -> BoxFuture<'_, ()> {
        let a = self.place(a);
        let b = self.place(b);
        a.links.meet(&b.node.id, b.address.clone());
        b.links.meet(&a.node.id, a.address.clone());
        Box::pin(async {})
    }
    fn reboot(&self, node: usize) -> BoxFuture<'_, ()> {
        Box::pin(self.boot(node, self.node(node).boot.0 + 1))
    }
}

/// Returns limits large enough that socket buffers do not mask them, with timeouts that tolerate a busy test machine.
fn config() -> LinkConfig {
    LinkConfig {
        queue_credits_max: 2 * 1024 * 1024,
        window_credits: 1024 * 1024 + 256,
        misses_max: 50,
        ..LinkConfig::default()
    }
}

fn with_cluster(case: impl AsyncFnOnce(&ContractCluster)) {
    with_runtime(async |pki| case(&ContractCluster::new(pki, config()).await).await);
}

#[test]
fn frames_arrive_in_order() {
    with_cluster(async |cluster| contract::frames_arrive_in_order(cluster).await);
}

#[test]
fn full_queue_rejects_and_loses_no_accepted_frame() {
    with_cluster(async |cluster| contract::full_queue_rejects_and_loses_no_accepted_frame(cluster).await);
}

#[test]
fn an_urgent_frame_overtakes_a_backlog() {
    with_cluster(async |cluster| contract::an_urgent_frame_overtakes_a_backlog(cluster).await);
}

#[test]
fn oversized_frame_is_rejected_and_link_stays_up() {
    with_cluster(async |cluster| contract::oversized_frame_is_rejected_and_link_stays_up(cluster).await);
}

#[test]
fn cut_notifies_both_sides_and_drops_old_frames() {
    with_cluster(async |cluster| contract::cut_notifies_both_sides_and_drops_old_frames(cluster).await);
}

#[test]
fn restarted_peer_comes_up_with_new_incarnation() {
    with_cluster(async |cluster| contract::restarted_peer_comes_up_with_new_incarnation(cluster).await);
}

#[test]
fn slow_reader_delays_no_other_peer() {
    with_cluster(async |cluster| contract::slow_reader_delays_no_other_peer(cluster).await);
}

#[test]
fn sending_to_unknown_node_fails() {
    with_cluster(async |cluster| contract::sending_to_unknown_node_fails(cluster).await);
}

impl TestNode {
    /// Dials another node and exchanges hellos.
    async fn dial(&self, there: &TestNode, expected: Option<&NodeId>) -> Result<(), HandshakeError> {
        let met = self.links.0.transport.connect(&there.address).await?;
        exchange_hellos(&self.links.0, met, expected).await.map(drop)
    }
}

#[test]
fn rejects_foreign_and_expired_certificates() {
    with_runtime(async |pki| {
        let there = pki.honest(incarnation(1, 1)).await;
        let other_pki = TestPki::new(pki.host.clone());
        let mut untrusted = vec![(other_pki.credentials(&id(0), 0), "from another cluster")];
        let foreign = other_pki.authority.issue(&id(0), None, &[], pki.host.now_us(), 90).unwrap();
        untrusted.push((
            Credentials::from_pem(&pki.certificate, &foreign).unwrap(),
            "that trusts our CA but has a foreign certificate",
        ));
        untrusted.push((pki.credentials(&id(0), 91), "whose certificate expired yesterday"));
        for (presented, what) in untrusted {
            let bad_peer = pki.start(incarnation(0, 1), &presented, config()).await;
            let refused = bad_peer.dial(&there, None).await;
            assert!(matches!(refused, Err(HandshakeError::Unproved(_))), "a node {what}: {refused:?}");
        }
        assert!(pki.honest(incarnation(0, 1)).await.dial(&there, Some(&id(1))).await.is_ok());
    });
}

#[test]
fn ca_rotation_keeps_links_and_rejects_the_old_ca() {
    with_runtime(async |old| {
        let new = TestPki::new(old.host.clone());
        let here = old.honest(incarnation(0, 1)).await;
        let there = old.honest(incarnation(1, 1)).await;
        here.links.meet(&id(1), there.address.clone());
        assert_eq!((here.links.next().await, there.links.next().await), (Some(up(1, 1)), Some(up(0, 1))));
        let presented = |authorities: &str, issuer: &TestPki, node: &NodeId| {
            let issued = issuer.authority.issue(node, None, &[], old.host.now_us(), 90).unwrap();
            Credentials::from_pem(authorities, &issued).unwrap()
        };
        let both = format!("{}{}", old.certificate, new.certificate);
        let early = there.links.renew(&presented(&old.certificate, &new, &id(1)));
        assert!(early.is_err(), "a certificate must be issued by a CA that the node itself trusts");
        assert!(there.links.renew(&old.credentials(&id(1), 91)).is_err(), "the certificate has expired");
        for (authorities, issuer) in [(&both, &old), (&both, &new), (&new.certificate, &new)] {
            for test_node in [&here, &there] {
                test_node.links.renew(&presented(authorities, issuer, &test_node.node.id)).unwrap();
                let met = (here.links.ask_holder(&there.address), there.links.ask_holder(&here.address));
                assert!(
                    matches!(futures::join!(met.0, met.1), (Ok(_), Ok(_))),
                    "both nodes can connect at every step of the rotation"
                );
            }
        }
        let late = old.start(incarnation(2, 1), &presented(&both, &old, &id(2)), config()).await;
        let refused = late.links.ask_holder(&there.address).await;
        assert!(matches!(refused, Err(HandshakeError::Unproved(_))), "{refused:?}");
        here.links.send(&id(1), Priority::Urgent, Bytes::from_static(b"still here")).unwrap();
        let received = there.links.next().await;
        assert!(
            matches!(received, Some(LinkEvent::Frame { .. })),
            "the existing link stays up: {received:?}"
        );
    });
}

/// Builds the ClientHello of a client that supports only TLS 1.2 (RFC 5246, 7.4.1.2).
fn hello_of_tls_1_2() -> Vec<u8> {
    let mut hello = vec![3, 3];
    hello.extend([7; 32]); // random
    hello.extend([0]); // no session
    hello.extend([0, 2, 0xc0, 0x2f]); // ECDHE-RSA-AES128-GCM-SHA256
    hello.extend([1, 0]); // not compressed
    let length = u8::try_from(hello.len()).unwrap();
    let message = [&[1, 0, 0, length], &hello[..]].concat();
    [&[22, 3, 1, 0, length + 4], &message[..]].concat()
}

#[test]
fn each_authentication_failure_has_its_own_label() {
    with_runtime(async |pki| {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let transport = TlsTransport::new(&pki.host, listener, &pki.credentials(&id(1), 0)).unwrap();
        // Returns the label under which the listener classifies the next failure.
        let refused = async || transport.accept().await.unwrap().await.map(drop).unwrap_err().metric_label();
        let other_pki = TestPki::new(pki.host.clone());
        let foreign = other_pki.authority.issue(&id(0), None, &[], pki.host.now_us(), 90).unwrap();
        let believer = Credentials::from_pem(&pki.certificate, &foreign).unwrap();
        let untrusted = [
            (pki.credentials(&id(0), 91), "expired"),
            (believer, "other_authority"),
            (other_pki.credentials(&id(0), 0), "other_authority"),
        ];
        for (presented, word) in untrusted {
            let bad_peer = pki.start(incarnation(0, 1), &presented, config()).await;
            let (_, found) = tokio::join!(bad_peer.links.0.transport.connect(&address), refused());
            assert_eq!(found, word);
        }
        for (bytes, word) in
            [(hello_of_tls_1_2(), "downgraded"), (b"GET / HTTP/1.1\r\n\r\n".to_vec(), "unproved")]
        {
            let mut bad_peer = TcpStream::connect(&address).await.unwrap();
            bad_peer.write_all(&bytes).await.unwrap();
            assert_eq!(refused().await, word);
            let mut alert = [0; 7];
            bad_peer.read_exact(&mut alert).await.unwrap();
            assert_eq!(alert[..6], [21, 3, 3, 0, 2, 2], "a fatal alert");
        }
    });
}

#[test]
fn rejects_impostors_and_unexpected_nodes() {
    with_runtime(async |pki| {
        let here = pki.honest(incarnation(0, 1)).await;
        let impostor = pki.start(incarnation(2, 1), &pki.credentials(&id(1), 0), config()).await;
        let refused = here.dial(&impostor, None).await.unwrap_err().to_string();
        assert_eq!(refused, "the peer's certificate names n1, but its hello names n2");
        let other = pki.honest(incarnation(2, 1)).await;
        let refused = here.dial(&other, Some(&id(1))).await.unwrap_err().to_string();
        assert_eq!(refused, "expected node n1 at this address, but found n2");
        let duplicate = pki.honest(incarnation(0, 2)).await;
        let refused = here.dial(&duplicate, None).await.unwrap_err().to_string();
        assert_eq!(refused, "the peer has this node's own name n0; node names must be unique");
    });
}

#[test]
fn name_is_taken_while_its_holder_is_linked() {
    with_runtime(async |pki| {
        let here = pki.honest(incarnation(0, 1)).await;
        let there = pki.honest(incarnation(1, 1)).await;
        here.links.meet(&id(1), there.address.clone());
        assert_eq!(there.links.next().await, Some(up(0, 1)));
        let asks = async |asker: Node, at: &TestNode| {
            let asker = pki.honest(asker).await;
            let holder = asker.links.ask_holder(&at.address).await.unwrap();
            assert!(
                holder.is_none_or(|holder_incarnation| asker.links.outlives(&holder_incarnation)),
                "the querying node is newer"
            );
            holder.map(|holder_incarnation| holder_incarnation.boot)
        };
        assert_eq!(
            asks(incarnation(0, 2), &there).await,
            Some(BootId(1)),
            "a linked peer reports the holder"
        );
        assert_eq!(asks(incarnation(0, 2), &here).await, Some(BootId(1)), "the holder reports itself");
        assert_eq!(asks(incarnation(0, 1), &there).await, None, "an incarnation is not its own duplicate");
        assert_eq!(asks(incarnation(2, 1), &there).await, None, "the name is unused");
        let later = pki.honest(incarnation(0, 2)).await;
        later.links.meet(&id(1), there.address.clone());
        while there.links.next().await != Some(up(0, 2)) {}
        let received = here.dial(&there, None).await;
        assert!(received.is_ok(), "the older incarnation receives a hello but gets no link: {received:?}");
        let expected = "rejected n0 (incarnation 0000000000000001): already connected to newer incarnation \
                        0000000000000002";
        assert_eq!(there.dial(&here, None).await.unwrap_err().to_string(), expected);
        let holder = here.links.ask_holder(&there.address).await.unwrap().unwrap();
        assert!(holder.boot == BootId(2) && !here.links.outlives(&holder), "{holder:?}");
        let met = here.links.meet_namesake(&later.address).await.unwrap();
        assert_eq!(met, Some(holder), "the newer incarnation identifies itself");
        assert_eq!(
            here.links.meet_namesake(&here.address).await.unwrap(),
            None,
            "an incarnation is not its own duplicate"
        );
        let liar = here.links.meet_namesake(&there.address).await.unwrap_err().to_string();
        assert_eq!(liar, "expected node n0 at this address, but found n1");
        let impostor = pki.start(incarnation(0, 9), &pki.credentials(&id(1), 0), config()).await;
        let liar = here.links.meet_namesake(&impostor.address).await.unwrap_err().to_string();
        assert_eq!(
            liar, "expected node n0 at this address, but found n1",
            "the certificate decides, not the name in the hello"
        );
        here.links.close();
        later.links.close();
        while !matches!(there.links.next().await, Some(LinkEvent::Down { .. })) {}
        assert_eq!(asks(incarnation(0, 2), &there).await, None, "the name is free");
    });
}

#[test]
fn silent_or_malformed_clients_do_not_block_peers() {
    with_runtime(async |pki| {
        let here = pki.honest(incarnation(0, 1)).await;
        let there = pki.honest(incarnation(1, 1)).await;
        let mut silent = Vec::new();
        for number in 0..PENDING_ACCEPTS_MAX + 10 {
            let mut bad_peer = TcpStream::connect(&there.address).await.unwrap();
            if number % 2 == 0 {
                bad_peer.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
            }
            silent.push(bad_peer);
        }
        here.links.meet(&id(1), there.address.clone());
        assert_eq!(here.links.next().await, Some(up(1, 1)));
    });
}

#[test]
fn cells_link_if_a_certificate_names_one_and_none_names_another() {
    with_runtime(async |pki| {
        let cell = |name: &str| CellId::parse(name).ok();
        let start = async |at, configured, certified| {
            let node = Node { cell: cell(configured).unwrap(), ..incarnation(at, 1) };
            let now = pki.host.now_us();
            let issued = pki.authority.issue(&node.id, cell(certified).as_ref(), &[], now, 90).unwrap();
            pki.start(node, &Credentials::from_pem(&pki.certificate, &issued).unwrap(), config()).await
        };
        for (ours, (configured, theirs), refusal) in [
            ("a", ("b", "b"), ""),
            ("", ("b", "b"), ""),
            ("a", ("b", ""), ""),
            ("", ("a", ""), ""),
            ("", ("b", ""), "n1 is in cell b, but this node is in a"),
            ("a", ("a", "b"), "the certificate of n1 names cell b, but its hello names a"),
        ] {
            let here = start(0, "a", ours).await;
            let there = start(1, configured, theirs).await;
            let said = here.dial(&there, None).await.err().map_or_default(|error| error.to_string());
            assert!(
                said.starts_with(refusal) && said.is_empty() == refusal.is_empty(),
                "{refusal:?}: {said:?}"
            );
        }
    });
}
