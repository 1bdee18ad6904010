//! Delays the links between the regions of a local cluster, so that they behave like links between distant machines.

use cluster::host::Host;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::{CancellationToken, DropGuard};

/// The maximum number of bytes that are read at a time.
const CHUNK_BYTES: usize = 16 * 1024;
/// The maximum number of chunks in flight in one direction. The sender then has to wait.
const CHUNKS_MAX: usize = 1024;
/// The maximum number of connections to one node. Further ones are closed.
const CONNECTIONS_MAX: usize = 256;
/// Backoff after a failed accept.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// A proxy on loopback in front of one node. Dropping it closes its connections.
pub(super) struct DelayProxy {
    /// The address at which other regions reach the node.
    pub(super) address: String,
    target: Arc<OnceLock<String>>,
    _stop: DropGuard,
}

impl DelayProxy {
    /// Starts a proxy that adds half of `round_trip` in each direction. It closes connections until it has a target.
    pub(super) async fn start(host: &Host, round_trip: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        let target = Arc::new(OnceLock::new());
        let stop = CancellationToken::new();
        let serving = accept(host.clone(), listener, target.clone(), round_trip / 2, stop.clone());
        let stopped = stop.clone();
        host.spawn("delay proxy", async move {
            stopped.run_until_cancelled(serving).await;
        });
        Ok(Self { address, target, _stop: stop.drop_guard() })
    }

    /// Sets the node's own address, once it is known.
    pub(super) fn set_target(&self, address: &str) {
        self.target.get_or_init(|| address.to_owned());
    }
}

async fn accept(
    host: Host,
    listener: TcpListener,
    target: Arc<OnceLock<String>>,
    delay: Duration,
    stop: CancellationToken,
) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok((peer, _)) = listener.accept().await else {
            host.sleep(ACCEPT_BACKOFF).await;
            continue;
        };
        let (Some(target), Ok(permit)) = (target.get().cloned(), permits.clone().try_acquire_owned()) else {
            continue;
        };
        let serving = serve(host.clone(), peer, target, delay);
        let stop = stop.clone();
        host.spawn("delayed link", async move {
            stop.run_until_cancelled(serving).await;
            drop(permit);
        });
    }
}

/// Passes bytes both ways, until one side closes the connection.
async fn serve(host: Host, peer: TcpStream, target: String, delay: Duration) -> io::Result<()> {
    let node = TcpStream::connect(target).await?;
    peer.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let (from_peer, to_peer) = peer.into_split();
    let (from_node, to_node) = node.into_split();
    tokio::select! {
        ended = pass(&host, from_peer, to_node, delay) => ended,
        ended = pass(&host, from_node, to_peer, delay) => ended,
    }
}

/// Writes each chunk `delay` after it was read. Reading continues meanwhile, so delays do not add up.
async fn pass(
    host: &Host,
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    delay: Duration,
) -> io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel::<(Duration, Vec<u8>)>(CHUNKS_MAX);
    let reading = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            if sender.send((host.monotonic() + delay, buffer[..count].to_vec())).await.is_err() {
                break;
            }
        }
        io::Result::Ok(())
    };

    let writing = async move {
        while let Some((due, chunk)) = in_flight.recv().await {
            let wait = due.saturating_sub(host.monotonic());
            if !wait.is_zero() {
                host.sleep(wait).await;
            }
            to.write_all(&chunk).await?;
        }
        io::Result::Ok(())
    };

    futures::future::try_join(reading, writing).await.map(|_| ())
}
