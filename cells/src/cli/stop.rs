//! Detects stop requests for long-running commands.

use std::{io, thread, time::Duration};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::oneshot,
};

/// How long threads may take to exit after the drain.
pub(super) const THREAD_STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// A source of stop requests: SIGTERM, Ctrl-C and, optionally, the end of stdin.
pub(super) struct StopSignal {
    terminate: Signal,
    interrupt: Signal,
    stdin: Option<oneshot::Receiver<()>>,
}

impl StopSignal {
    /// Installs the signal handlers.
    pub(super) fn new(with_stdin: bool) -> io::Result<Self> {
        let stdin = if with_stdin { Some(watch_stdin()?) } else { None };
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            stdin,
        })
    }
    /// Completes on the next stop request.
    pub(super) async fn requested(&mut self) {
        let Self { terminate, interrupt, stdin } = self;
        let ended = async {
            match stdin {
                Some(stdin) => drop(stdin.await),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            () = ended => self.stdin = None, // stdin closes only once
        }
    }
}

/// Signals the end of stdin. Uses a detached thread, because a read of stdin cannot be cancelled.
fn watch_stdin() -> io::Result<oneshot::Receiver<()>> {
    let (ended, end) = oneshot::channel();
    thread::Builder::new().name("waggle-stdin".into()).spawn(move || {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        drop(ended);
    })?;
    Ok(end)
}
