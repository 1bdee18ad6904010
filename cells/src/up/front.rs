//! The front of a cluster on one machine: one address and one operator's socket, passed on to nodes that are ready.

mod calls;
mod places;

use super::plan::host_and_port;
use crate::boot::NodeReady;
use cluster::host::Host;
use futures::future::{BoxFuture, FutureExt, join_all};
use places::{Balance, Open, Place};
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream, UnixListener, UnixStream},
    sync::{OwnedSemaphorePermit, Semaphore},
};

/// Connections passed on at the same time, each with two open files; one more is closed.
const CONNECTIONS_MAX: usize = 8192;
/// How often nodes are asked whether they are ready.
const LOOK: Duration = Duration::from_millis(250);
/// A node that does not answer within this long is not ready.
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// A node that did not answer this many times in a row is gone, or stands still: its calls are asked elsewhere.
const MISSES: u32 = 2;
/// Bytes of calls that are kept until they are answered; calls beyond it are passed on, and not asked again.
const KEPT_BYTES_MAX: usize = 64 * 1024 * 1024;
/// After a failed accept (no file descriptor left) the listener rests this long.
const ACCEPT_REST: Duration = Duration::from_millis(50);
/// What a node is asked. The connection stays: with it the node ends, or begins to leave.
const READY: &[u8] = b"GET /readyz HTTP/1.1\r\nhost: front\r\n\r\n";
/// What it answers.
const IS_READY: &[u8] = b"HTTP/1.1 200";

/// Who is behind the front, and whose turn it is.
pub(super) struct Front {
    host: Host,
    places: Vec<Place>,
    turn: AtomicUsize,
    room: Arc<Semaphore>,
    /// Bytes that calls may still be kept in.
    kept: Arc<Semaphore>,
}

impl Front {
    /// A front for these nodes.
    pub(super) fn new(host: &Host, nodes: &[NodeReady]) -> Self {
        let place = |node: &NodeReady| {
            Place::new(&node.node, host_and_port(&node.base_url).unwrap_or_default(), node.operator.as_ref())
        };
        let (turn, room) = (AtomicUsize::new(0), Arc::new(Semaphore::new(CONNECTIONS_MAX)));
        let kept = Arc::new(Semaphore::new(KEPT_BYTES_MAX));
        Self { host: host.clone(), places: nodes.iter().map(place).collect(), turn, room, kept }
    }

    /// The tasks of the front: who is ready, clients, operators.
    pub(super) fn serve(
        self: Arc<Self>,
        clients: TcpListener,
        operators: UnixListener,
    ) -> [(&'static str, BoxFuture<'static, ()>); 3] {
        let (looking, serving) = (self.clone(), self.clone());
        let look = async move {
            join_all(looking.places.iter().map(|place| looking.watch(place))).await;
        };
        let clients = async move {
            loop {
                match clients.accept().await {
                    Ok((client, _)) => serving.clone().admit(client),
                    Err(error) => serving.rest(&error).await,
                }
            }
        };
        let operators = async move {
            loop {
                match operators.accept().await {
                    Ok((operator, _)) => self.clone().pass_on(operator),
                    Err(error) => self.rest(&error).await,
                }
            }
        };
        [
            ("front look", look.boxed()),
            ("front clients", clients.boxed()),
            ("front operators", operators.boxed()),
        ]
    }

    /// Asks all nodes whether they are ready.
    pub(super) async fn look_around(&self) {
        join_all(self.places.iter().map(|place| self.look(place))).await;
    }

    /// Asks a node again and again. One that ends the connection on which it said that it is ready is not any more: its
    /// next life has its door open long before it takes work.
    async fn watch(&self, place: &Place) {
        loop {
            let Some(line) = self.look(place).await else {
                self.host.sleep(LOOK).await;
                continue;
            };
            if self.host.timeout(LOOK, ended(line)).await.is_ok() {
                place.is(false);
            }
        }
    }

    /// Asks a node; the connection to one that is ready.
    async fn look(&self, place: &Place) -> Option<TcpStream> {
        let line = self.host.timeout(ANSWER_WITHIN, ask(&place.address)).await;
        let answered = line.ok().and_then(Result::ok);
        place.misses.send_modify(|misses| *misses = if answered.is_some() { 0 } else { *misses + 1 });
        let line = answered.flatten();
        place.is(line.is_some());
        line
    }

    fn candidates(&self, balance: Balance) -> Vec<&Place> {
        balance.order(&self.places, self.turn.fetch_add(1, Ordering::Relaxed))
    }

    /// Completes when a node does not answer, and another one does: where none answers in time it is this machine that
    /// is busy, and asking elsewhere would make it busier.
    async fn left_behind(&self, place: &Place) {
        let mut misses = place.misses.subscribe();
        // The sender is the place's own, which stays.
        while misses.wait_for(|misses| *misses >= MISSES).await.is_ok() {
            if self.places.iter().any(|place| place.is_ready.load(Ordering::Relaxed)) {
                return;
            }
            self.host.sleep(LOOK).await;
        }
    }

    /// A connection to a node that takes one, and which node.
    async fn to_gateway(&self, balance: Balance) -> Option<(Open<'_>, TcpStream)> {
        for place in self.candidates(balance) {
            // Counted while it is made: a crowd that comes at once would all find the same node emptiest.
            let open = place.open();
            if let Ok(Ok(node)) = self.host.timeout(ANSWER_WITHIN, connect(&place.address)).await {
                return Some((open, node));
            }
        }
        None
    }

    async fn to_operator(&self) -> Option<UnixStream> {
        for place in self.candidates(Balance::RoundRobin) {
            if let Ok(node) = UnixStream::connect(&place.operator).await {
                return Some(node);
            }
        }
        None
    }

    fn place(&self) -> Option<OwnedSemaphorePermit> {
        let place = self.room.clone().try_acquire_owned().ok();
        if place.is_none() {
            tracing::warn!(CONNECTIONS_MAX, "front has no room for a connection");
        }
        place
    }

    /// Serves a client's connection to its end.
    fn admit(self: Arc<Self>, client: TcpStream) {
        let Some(place) = self.place() else { return };
        let host = self.host.clone();
        host.spawn("front", async move {
            calls::serve(self, client).await;
            drop(place);
        });
    }

    /// Passes an operator's connection on to a node, until one of them ends it.
    fn pass_on(self: Arc<Self>, mut operator: UnixStream) {
        let Some(place) = self.place() else { return };
        let host = self.host.clone();
        host.spawn("front operator", async move {
            match self.to_operator().await {
                Some(mut node) => drop(copy_bidirectional(&mut operator, &mut node).await),
                None => tracing::warn!("front found no node that takes an operator"),
            }
            drop(place);
        });
    }

    async fn rest(&self, error: &io::Error) {
        tracing::warn!(%error, "front could not accept a connection");
        self.host.sleep(ACCEPT_REST).await;
    }
}

async fn connect(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    // Who dials a port that nobody listens on, from the range that ports are picked from, can be given that port.
    if stream.local_addr()? == stream.peer_addr()? {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Asks a node whether it takes work; the connection, if it does.
async fn ask(address: &str) -> io::Result<Option<TcpStream>> {
    let mut stream = connect(address).await?;
    stream.write_all(READY).await?;
    let mut answer = [0; IS_READY.len()];
    stream.read_exact(&mut answer).await?;
    Ok((answer == IS_READY).then_some(stream))
}

/// Completes when the node ends the connection. What it still says there is of no matter.
async fn ended(mut line: TcpStream) {
    let _ = tokio::io::copy(&mut line, &mut tokio::io::sink()).await;
}
