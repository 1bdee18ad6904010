//! The `links` benchmark: the throughput of 128-byte envelopes over one link with production mutual TLS. The same run
//! measures a bare TCP stream and remote actors for comparison. It also measures call latency and the memory cost of a
//! peer that does not read.
//!
//! Run `cargo bench -p cells --bench links -- REPEATS`. It prints one JSON line per repeat, and a final one.

mod remote_actors;

use bytes::{Bytes, BytesMut};
use cells_machine::{Machine, Threads};
use cells_transport::credentials::{CertificateAuthority, Credentials};
use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::transport::link::roles::Roles;
use cluster::transport::link::{LinkConfig, LinkError, LinkEvent, Links, Priority};
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::BoxFuture;
use remote_actors::Remote;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// The number of envelopes per repeat.
const ENVELOPES: u64 = 3_000_000;
/// The size of an envelope.
const BYTES: usize = 128;
/// The number of envelopes per write on the bare stream, equal to a link's batch size.
const BATCH: usize = 256;
/// How long a sender waits when its queue is full.
const FULL_QUEUE_BACKOFF: Duration = Duration::from_micros(50);
/// The number of timed calls, and the timeout for each.
const CALLS: usize = 2000;
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// The timeout for each phase, which normally takes seconds.
const DONE_WITHIN: Duration = Duration::from_secs(120);
/// The maximum number of envelopes sent to a peer that does not read.
const UNREAD_MAX: u64 = 1_000_000;
/// The RPC service id of the echo service.
const ECHO: u32 = 99;
/// The size of a memory page.
const PAGE: u64 = 4096;

type Failure = Box<dyn Error + Send + Sync>;
type TlsLinks = Arc<StreamLinks<TlsTransport>>;

/// The median and 99th percentile latency, in microseconds.
pub struct Latencies {
    p50_us: u128,
    p99_us: u128,
}

impl Latencies {
    /// Measures the latency of sequential calls.
    pub async fn of(
        host: &Host,
        mut call: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<Self, Failure> {
        let mut times = Vec::with_capacity(CALLS);
        for _ in 0..CALLS {
            let began = host.monotonic();
            call().await?;
            times.push(host.monotonic() - began);
        }
        times.sort_unstable();
        let at = |share: usize| times[CALLS * share / 100].as_micros();
        Ok(Self { p50_us: at(50), p99_us: at(99) })
    }
}

/// Returns this process's resident memory, in bytes.
fn resident() -> Result<u64, Failure> {
    let statm = std::fs::read_to_string("/proc/self/statm")?;
    Ok(statm.split(' ').nth(1).ok_or("/proc/self/statm has no resident size")?.parse::<u64>()? * PAGE)
}

fn main() -> Result<(), Failure> {
    let mut words = std::env::args().skip_while(|word| word != remote_actors::PEER).skip(1);
    if let Some(port) = words.next() {
        return remote_actors::run_peer(port.parse()?);
    }
    let repeats = std::env::args().skip(1).find_map(|word| word.parse().ok()).unwrap_or(3);
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    machine.block_on(async {
        let (from, to, peer) = within(&host, linked(&host)).await?;
        let remote = within(&host, Remote::start(&host)).await?;
        for repeat in 0..repeats {
            let bare = within(&host, bare(&host)).await?;
            let link = within(&host, link(&host, &from, &to, &peer)).await?;
            println!(
                "{{\"benchmark\":\"links\",\"row\":\"P19\",\"repeat\":{repeat},\"link_per_s\":{:.0},\
                 \"bare_per_s\":{:.0},\"actors_per_s\":{:.0}}}",
                ENVELOPES as f64 / link.as_secs_f64(),
                ENVELOPES as f64 / bare.as_secs_f64(),
                within(&host, remote.per_s(&host)).await?
            );
        }
        let (taken, grown) = within(&host, unread(&host, &from, &peer)).await?;
        let ours = within(&host, calls(&host)).await?;
        let theirs = within(&host, remote.calls(&host)).await?;
        let (casts, swollen) = remote.frozen()?;
        println!(
            "{{\"row\":\"lanes\",\"link_call_p50_us\":{},\"link_call_p99_us\":{},\"actors_call_p50_us\":{},\
             \"actors_call_p99_us\":{},\"link_unread\":{taken},\"link_unread_bytes\":{grown},\
             \"actors_unread\":{casts},\"actors_unread_bytes\":{swollen}}}",
            ours.p50_us, ours.p99_us, theirs.p50_us, theirs.p99_us
        );
        Ok(())
    })
}

/// Runs a phase with a timeout.
async fn within<T>(host: &Host, part: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    host.timeout(DONE_WITHIN, part).await?
}

/// Sends to a peer that does not read, until the link refuses everything. Returns the number of accepted envelopes and
/// the memory growth in bytes.
async fn unread(host: &Host, from: &TlsLinks, peer: &NodeId) -> Result<(u64, u64), Failure> {
    let before = resident()?;
    let mut taken = 0;
    // A full queue may drain a moment later, so stop only after many consecutive refusals.
    let mut full = 0;
    while full < 1000 && taken < UNREAD_MAX {
        match from.send(peer, Priority::Normal, Bytes::from(vec![7; BYTES])) {
            Ok(()) => {
                taken += 1;
                full = 0;
            }
            Err(LinkError::Full) => {
                full += 1;
                host.sleep(FULL_QUEUE_BACKOFF).await;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok((taken, resident()?.saturating_sub(before)))
}

/// A service that returns each request's body.
struct Echo;

impl Service for Echo {
    fn call(&self, _: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        async { body }.boxed()
    }
    fn notice(&self, _: &NodeId, _: Bytes) {}
}

/// Measures the round-trip time of calls over a link.
async fn calls(host: &Host) -> Result<Latencies, Failure> {
    let (from, to, peer) = pair(host).await?;
    let asks = Rpc::start(host, from);
    let answers = Rpc::start(host, to);
    answers.register(ECHO, Roles::ALL, Arc::new(Echo));
    while !asks.peers().contains_key(&peer) || answers.peers().is_empty() {
        host.sleep(FULL_QUEUE_BACKOFF).await;
    }
    let call = async || {
        let body = Bytes::from(vec![7; BYTES]);
        asks.call(&peer, Priority::Urgent, ECHO, body, ANSWERED_WITHIN).await?;
        Ok(())
    };
    Latencies::of(host, call).await
}

/// Returns two nodes whose link is up, and the second node's name.
async fn linked(host: &Host) -> Result<(TlsLinks, TlsLinks, NodeId), Failure> {
    let (from, to, peer) = pair(host).await?;
    while !matches!(from.next().await, Some(LinkEvent::Up { .. })) {}
    while !matches!(to.next().await, Some(LinkEvent::Up { .. })) {}
    Ok((from, to, peer))
}

/// Returns two nodes, of which the first dials the second.
async fn pair(host: &Host) -> Result<(TlsLinks, TlsLinks, NodeId), Failure> {
    let (authority, issued_ca) = CertificateAuthority::generate(host.now_us())?;
    let mut nodes = Vec::new();
    for name in ["a", "b"] {
        let node = Node { id: NodeId::parse(name)?, boot: BootId(1), cell: CellId::parse("c")? };
        let shown = Credentials::from_pem(
            &issued_ca.certificate,
            &authority.issue(&node.id, &[], host.now_us(), 1)?,
        )?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let transport = TlsTransport::new(host, listener, &shown)?;
        let links = StreamLinks::start(host, node.clone(), LinkConfig::default(), transport);
        nodes.push((Arc::new(links), node.id, address));
    }
    let (to, peer, address) = nodes.pop().ok_or("two were made")?;
    let (from, ..) = nodes.pop().ok_or("two were made")?;
    from.meet(&peer, address);
    Ok((from, to, peer))
}

/// Returns the time until all envelopes have arrived over a link.
async fn link(host: &Host, from: &TlsLinks, to: &TlsLinks, peer: &NodeId) -> Result<Duration, Failure> {
    let began = host.monotonic();
    let payload = Bytes::from(vec![7; BYTES]);
    let sender = from.clone();
    let peer = peer.clone();
    let resting = host.clone();
    host.spawn("sender", async move {
        let mut sent = 0;
        while sent < ENVELOPES {
            match sender.send(&peer, Priority::Normal, payload.clone()) {
                Ok(()) => sent += 1,
                Err(LinkError::Full) => resting.sleep(FULL_QUEUE_BACKOFF).await,
                Err(error) => panic!("the link ended: {error}"),
            }
        }
    });
    let mut arrived = 0;
    while arrived < ENVELOPES {
        match to.next().await {
            Some(LinkEvent::Frame { payload, .. }) if payload.len() == BYTES => arrived += 1,
            other => return Err(format!("not an envelope: {other:?}").into()),
        }
    }
    Ok(host.monotonic() - began)
}

/// Sends the same payloads over plain TCP, length-prefixed and batched. Returns the elapsed time.
async fn bare(host: &Host) -> Result<Duration, Failure> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut writing = TcpStream::connect(listener.local_addr()?).await?;
    let (mut reading, _) = listener.accept().await?;
    let began = host.monotonic();
    host.spawn("bare sender", async move {
        let mut batch = BytesMut::new();
        for _ in 0..BATCH {
            batch.extend_from_slice(&(BYTES as u32).to_be_bytes());
            batch.extend_from_slice(&[7; BYTES]);
        }
        for _ in 0..ENVELOPES.div_ceil(BATCH as u64) {
            if writing.write_all(&batch).await.is_err() {
                return;
            }
        }
    });
    let mut buffer = vec![0; 64 * 1024];
    let mut left = ENVELOPES as usize * (BYTES + 4);
    while left > 0 {
        let read = reading.read(&mut buffer).await?;
        left = left.saturating_sub(read.max(1));
    }
    Ok(host.monotonic() - began)
}
