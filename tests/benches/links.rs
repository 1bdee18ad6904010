//! The `links` benchmark: the throughput of 128-byte envelopes over one link with production mutual TLS.
//!
//! Run `cargo bench -p cells --bench links -- REPEATS`. It prints one JSON line per repeat.

use bytes::Bytes;
use cells_machine::{Machine, Threads};
use cells_transport::credentials::{CertificateAuthority, Credentials};
use cells_transport::links::StreamLinks;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::transport::link::{LinkConfig, LinkError, LinkEvent, Links, Priority};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// The number of envelopes per repeat.
const ENVELOPES: u64 = 3_000_000;
/// The size of an envelope.
const BYTES: usize = 128;
/// How long a sender waits when its queue is full.
const FULL_QUEUE_BACKOFF: Duration = Duration::from_micros(50);
/// The timeout for each phase, which normally takes seconds.
const DONE_WITHIN: Duration = Duration::from_secs(120);

type Failure = Box<dyn Error + Send + Sync>;
type TlsLinks = Arc<StreamLinks<TlsTransport>>;

fn main() -> Result<(), Failure> {
    let repeats = std::env::args().skip(1).find_map(|word| word.parse().ok()).unwrap_or(3);
    let machine = Machine::start(Threads::default())?;
    let host = machine.host();
    machine.block_on(async {
        let (from, to, peer) = within(&host, linked(&host)).await?;
        for _ in 0..repeats {
            let link = within(&host, link(&host, &from, &to, &peer)).await?;
            println!("{{\"link_per_s\":{:.0}}}", ENVELOPES as f64 / link.as_secs_f64());
        }
        Ok(())
    })
}

/// Runs a phase with a timeout.
async fn within<T>(host: &Host, part: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    host.timeout(DONE_WITHIN, part).await?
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
