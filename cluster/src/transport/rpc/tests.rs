//! Tests RPC between two or three nodes over in-process links.

use super::*;
use crate::host::paused;
use crate::node::{CellId, Node};
use crate::transport::link::LinkConfig;
use crate::transport::link::memory::MemoryNetwork;
use crate::transport::link::roles::Role;
use std::sync::atomic::AtomicBool;

const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const ECHO: u32 = 1;

/// Echoes each request, prefixed with its sender. Withholds responses while it is closed.
#[derive(Default)]
struct Echo {
    noticed: Mutex<Vec<(NodeId, Bytes)>>,
    peers: Mutex<Vec<(NodeId, Option<BootId>)>>,
    closed: AtomicBool,
    opened: tokio::sync::Notify,
}

struct Handle(Arc<Echo>);

impl Service for Handle {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let echo = self.0.clone();
        let from = from.clone();
        Box::pin(async move {
            let opened = echo.opened.notified();
            if echo.closed.load(Relaxed) {
                opened.await;
            }
            [format!("{from}:").as_bytes(), &body].concat().into()
        })
    }
    fn notice(&self, from: &NodeId, body: Bytes) {
        self.0.noticed.lock().push((from.clone(), body));
    }
    fn peer(&self, peer: &NodeId, up: Option<LinkedPeer>) {
        self.0.peers.lock().push((peer.clone(), up.map(|linked| linked.boot)));
    }
}

fn id(name: &str) -> NodeId {
    NodeId::parse(name).unwrap()
}

struct TestNode {
    rpc: Rpc,
    echo: Arc<Echo>,
}

/// Joins the network as the given node, and waits until its peers are connected.
async fn join(network: &MemoryNetwork, host: &Host, name: &str, boot: u64, peers: usize) -> TestNode {
    let node = Node { id: id(name), boot: BootId(boot), cell: CellId::parse("a").unwrap() };
    let rpc = Rpc::start(host, Arc::new(network.join(node)));
    let echo = Arc::new(Echo::default());
    rpc.register(ECHO, Roles::ALL, Arc::new(Handle(echo.clone())));
    while echo.peers.lock().len() < peers {
        host.sleep(Duration::from_millis(1)).await;
    }
    TestNode { rpc, echo }
}

impl TestNode {
    fn call_echo(&self, peer: &str, body: &[u8]) -> impl Future<Output = Result<Bytes, CallError>> + use<> {
        self.rpc.call(&id(peer), Priority::Urgent, ECHO, Bytes::copy_from_slice(body), CALL_TIMEOUT)
    }
}

#[tokio::test(start_paused = true)]
async fn delivers_calls_and_one_way_messages_of_any_size() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let b = join(&network, &host, "b", 1, 1).await;
    for size in [0, 1, 1000, 700_000, fragments::RPC_MESSAGE_BYTES_MAX - 1000] {
        let body = Bytes::from(vec![9; size]);
        let answer = a.call_echo("b", &body).await.unwrap();
        assert_eq!(answer, [&b"a:"[..], &body].concat());
        a.rpc.notify(&id("b"), Priority::Normal, ECHO, body.clone()).unwrap();
        while b.echo.noticed.lock().pop() != Some((id("a"), body.clone())) {
            host.sleep(Duration::from_millis(1)).await;
        }
    }
    assert!(a.rpc.waiting().is_empty());
}

#[tokio::test(start_paused = true)]
async fn error_says_whether_the_call_may_have_been_executed() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let b = join(&network, &host, "b", 1, 1).await;
    let unknown_peer = a.call_echo("c", b"x").await.unwrap_err();
    assert_eq!((&unknown_peer, unknown_peer.had_no_effect()), (&CallError::NotSent(LinkError::Down), true));
    let other = a.rpc.call(&id("b"), Priority::Urgent, 99, Bytes::new(), CALL_TIMEOUT).await.unwrap_err();
    assert_eq!((&other, other.had_no_effect()), (&CallError::NotServed, true));
    let large = a.call_echo("b", &vec![0; fragments::RPC_MESSAGE_BYTES_MAX]).await.unwrap_err();
    assert!(matches!(large, CallError::NotSent(LinkError::TooLarge { .. })), "{large}");

    // Find the largest request that can be sent. Its response is too large, because of the sender prefix.
    let too_large = |error: &CallError| matches!(error, CallError::NotSent(LinkError::TooLarge { .. }));
    let mut answer = large;
    let mut size = fragments::RPC_MESSAGE_BYTES_MAX;
    while too_large(&answer) {
        size -= 1;
        answer = a.call_echo("b", &vec![0; size]).await.unwrap_err();
    }
    assert_eq!(answer, CallError::Lost, "the caller is notified");

    b.echo.closed.store(true, Relaxed);
    let late = a.rpc.call(&id("b"), Priority::Urgent, ECHO, Bytes::new(), Duration::from_secs(1));
    let late = late.await.unwrap_err();
    assert_eq!((&late, late.had_no_effect()), (&CallError::TimedOut, false));
    let asking = a.call_echo("b", b"x");
    network.cut(&id("a"), &id("b"));
    let lost = asking.await.unwrap_err();
    assert_eq!((&lost, lost.had_no_effect()), (&CallError::Lost, false));
    assert!(a.rpc.waiting().is_empty());
}

#[tokio::test(start_paused = true)]
async fn caller_can_wait_for_a_link_lost_before_the_down_event() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let _b = join(&network, &host, "b", 1, 1).await;
    assert!(a.call_echo("b", b"x").await.is_ok());
    network.cut(&id("a"), &id("b"));
    assert_eq!(a.call_echo("b", b"x").await, Err(CallError::NotSent(LinkError::Down)));
    let mut back = a.rpc.reconnection(&id("b")).expect("it was lost just now");
    assert_eq!((&mut back).now_or_never(), None);
    network.heal(&id("a"), &id("b"));
    assert!(host.timeout(RECONNECT_WINDOW / 2, back).await.is_ok() && a.call_echo("b", b"x").await.is_ok());

    network.cut(&id("a"), &id("b"));
    host.sleep(RECONNECT_WINDOW * 2).await;
    assert!(a.call_echo("b", b"x").await.is_err());
    assert!(a.rpc.reconnection(&id("b")).is_none(), "no caller waits for a dead peer");
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_hanging_service_fail_fast_until_it_recovers() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let b = join(&network, &host, "b", 1, 1).await;
    let call = async || {
        a.rpc.call(&id("b"), Priority::Urgent, ECHO, Bytes::new(), breaker::PROBE_INTERVAL / 2).await
    };
    b.echo.closed.store(true, Relaxed);
    for _ in 0..breaker::MISSES_MAX {
        assert_eq!(call().await, Err(CallError::TimedOut));
    }
    assert_eq!(call().await, Err(CallError::TimedOut), "one call probes the service");
    let refused = a.call_echo("b", b"x").await.unwrap_err();
    assert_eq!((&refused, refused.had_no_effect()), (&CallError::Hangs, true));
    b.echo.closed.store(false, Relaxed);
    host.sleep(breaker::PROBE_INTERVAL).await;
    assert!(call().await.is_ok() && call().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn peer_at_its_call_limit_responds_busy() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let b = join(&network, &host, "b", 1, 1).await;
    b.echo.closed.store(true, Relaxed);
    let in_flight: Vec<_> = (0..CONCURRENT_CALLS_MAX).map(|_| a.call_echo("b", b"x")).collect();
    let in_flight = futures::future::join_all(in_flight);
    let one_more = a.call_echo("b", b"y");
    let opens = b.echo.clone();
    let busy = async {
        let busy = one_more.await;
        opens.closed.store(false, Relaxed);
        opens.opened.notify_waiters();
        busy
    };
    let (answers, busy) = futures::future::join(in_flight, busy).await;
    assert_eq!(busy, Err(CallError::Busy));
    assert!(answers.iter().all(|answer| answer.as_deref() == Ok(b"a:x")));
}

#[tokio::test(start_paused = true)]
async fn services_are_notified_of_peer_incarnations() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    let _first = join(&network, &host, "b", 1, 1).await;
    let _second = join(&network, &host, "b", 2, 1).await;
    while a.echo.peers.lock().len() < 3 {
        host.sleep(Duration::from_millis(1)).await;
    }
    let callers = a.echo.peers.lock().clone();
    assert_eq!(callers, [(id("b"), Some(BootId(1))), (id("b"), None), (id("b"), Some(BootId(2)))]);
}

#[tokio::test(start_paused = true)]
async fn ignores_responses_to_a_previous_incarnation() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let a = join(&network, &host, "a", 1, 0).await;
    a.echo.closed.store(true, Relaxed);
    let first = join(&network, &host, "b", 1, 1).await;
    let old = first.call_echo("a", b"old");
    host.sleep(Duration::from_secs(1)).await;
    let second = join(&network, &host, "b", 2, 1).await;
    let call = second.call_echo("a", b"new");
    host.sleep(Duration::from_secs(1)).await;
    a.echo.opened.notify_waiters();
    assert_eq!(call.await.unwrap(), b"b:new"[..]);
    assert_eq!(old.await, Err(CallError::Lost));
}

#[tokio::test(start_paused = true)]
async fn serves_only_peers_with_an_allowed_role() {
    let network = MemoryNetwork::new(LinkConfig::default());
    let host = paused::host();
    let node = |name: &str| Node { id: id(name), boot: BootId(1), cell: CellId::parse("a").unwrap() };
    let asks = network.join_with_roles(node("a"), Roles::of(&[Role::Gateway, Role::Store]));
    let asks = Rpc::start(&host, Arc::new(asks));
    let rpc = Rpc::start(&host, Arc::new(network.join(node("b"))));
    let echo = Arc::new(Echo::default());
    let takers = [Roles::of(&[Role::Channels]), Roles::of(&[Role::Channels, Role::Store]), Roles::ALL];
    for (number, takers) in (ECHO + 1..).zip(takers) {
        rpc.register(number, takers, Arc::new(Handle(echo.clone())));
    }
    while !asks.peers().contains_key(&id("b")) {
        host.sleep(Duration::from_millis(1)).await;
    }
    for (number, expected) in [(1, Err(CallError::NotServed)), (2, Ok("a:mine")), (3, Ok("a:mine"))] {
        let answer = asks
            .call(&id("b"), Priority::Normal, ECHO + number, Bytes::from_static(b"mine"), CALL_TIMEOUT)
            .await;
        assert_eq!(answer, expected.map(|text| Bytes::from_static(text.as_bytes())), "service {number}");
        asks.notify(&id("b"), Priority::Normal, ECHO + number, Bytes::from_static(b"note")).unwrap();
    }
    host.sleep(CALL_TIMEOUT).await;
    assert_eq!(echo.noticed.lock().len(), 2, "one-way messages follow the same rule");
}
