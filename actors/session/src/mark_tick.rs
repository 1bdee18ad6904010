//! Lets the read marks of many connections start together.
//!
//! A lone mark wakes several threads, and has its own link writes and its own commit. Links and stores batch whatever
//! is ready, so marks that start together share all of these. Only the start waits: each mark is then validated, stored
//! and acknowledged as usual, and its client resends it if the node fails first.

use actors_channel::consumer::WRITE_TICK;
use cluster::host::Host;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

/// This many marks start without waiting for the tick. More would save little, and delay the posts behind them.
const WAITING_MAX: usize = 64;

#[derive(Default)]
struct Waiting {
    marks: Vec<BoxFuture<'static, ()>>,
    has_timer: bool,
}

/// The waiting marks of a gateway. Cheap to clone.
#[derive(Clone)]
pub(crate) struct MarkTick {
    host: Host,
    waiting: Arc<Mutex<Waiting>>,
}

impl MarkTick {
    pub(crate) fn new(host: Host) -> Self {
        Self { host, waiting: Arc::default() }
    }

    fn add(&self, mark: BoxFuture<'static, ()>) {
        let mut waiting = self.waiting.lock();
        waiting.marks.push(mark);
        let is_full = waiting.marks.len() >= WAITING_MAX;
        let has_timer = std::mem::replace(&mut waiting.has_timer, true);
        drop(waiting);
        if !has_timer {
            let this = self.clone();
            self.host.spawn("mark tick", async move {
                this.host.tick(WRITE_TICK).await;
                // The flag is cleared first. A mark that arrives just after `start_all` must start a new timer.
                this.waiting.lock().has_timer = false;
                this.start_all();
            });
        }
        if is_full {
            self.start_all();
        }
    }

    fn start_all(&self) {
        let host = self.host.clone();
        let marks = std::mem::take(&mut self.waiting.lock().marks);
        // A shard would wake a worker thread for each task that it starts.
        self.host.spawn("waiting marks", async move {
            marks.into_iter().for_each(|mark| host.spawn("session mark", mark));
        });
    }
}

/// The marks of one connection that lets them wait.
#[derive(Default)]
pub(crate) struct ConnectionMarks {
    /// Closes when the newest mark has ended.
    newest: Option<oneshot::Receiver<()>>,
}

impl ConnectionMarks {
    /// Runs a mark at the next tick, after the connection's earlier ones. One of those could otherwise end last, and
    /// move the read position back.
    pub(crate) fn add(&mut self, tick: &MarkTick, mark: impl Future<Output = ()> + Send + 'static) {
        let (running, ended) = oneshot::channel();
        let earlier = self.newest.replace(ended);
        let in_order = async move {
            if let Some(earlier) = earlier {
                let _ = earlier.await;
            }
            mark.await;
            drop(running);
        };
        tick.add(in_order.boxed());
    }

    /// Starts the marks of a connection that has ended, because its client may be about to load its counts again.
    pub(crate) fn close(&mut self, tick: &MarkTick) {
        if self.newest.take().is_some_and(|mut newest| newest.try_recv() == Err(TryRecvError::Empty)) {
            tick.start_all();
        }
    }
}
