//! Child processes with limits on memory and time, so that a hostile file can harm only its reader.

use actors_files::text::ExtractError;
use cluster::host::Host;
use cluster::memory::{Lease, Need, Patience};
use futures::{FutureExt, future::BoxFuture};
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};

/// A child's limits on CPU time in seconds, and on elapsed time.
const CPU_SECONDS_MAX: u64 = 20;
const TIME_MAX: Duration = Duration::from_secs(120);
/// How long a child waits for memory. That is a part of [`TIME_MAX`].
const PATIENCE: Patience = Patience::in_background(Duration::from_secs(60));
/// Maximum size of a child's error message, in bytes.
const ERROR_BYTES_MAX: u64 = 500;

/// Starts a child that is held to the lease. The caller keeps that until the child has ended.
pub(super) fn spawn(
    name: &str,
    lease: &mut Lease,
    prepare: impl FnOnce(&mut Command) -> &mut Command,
) -> Result<Child, ExtractError> {
    let mut command = cells_machine::child::command(name).map_err(unavailable)?;
    cells_machine::child::spawn(prepare(&mut command).stderr(Stdio::piped()), lease).map_err(unavailable)
}

/// Waits for the memory of a child. Without room, the file goes without what the child would make.
pub(super) async fn reserve(host: &Host, need: Need) -> Result<Lease, ExtractError> {
    Lease::take(host, need, PATIENCE).await.map_err(|no_room| ExtractError::Unreadable(no_room.to_string()))
}

/// Limits the calling process. A child calls this before it reads its file.
pub(super) fn limit_self(memory_bytes_max: u64) -> io::Result<()> {
    cells_machine::child::limit_self(memory_bytes_max, CPU_SECONDS_MAX)
}

/// Drops the work, and with it the child, after [`TIME_MAX`].
pub(super) fn in_time<T: Send + 'static>(
    host: Host,
    work: BoxFuture<'static, Result<T, ExtractError>>,
) -> BoxFuture<'static, Result<T, ExtractError>> {
    let late = |_| Err(ExtractError::Unreadable(format!("reading it took longer than {TIME_MAX:?}")));
    async move { host.timeout(TIME_MAX, work).await.unwrap_or_else(late) }.boxed()
}

/// Waits until a child ends. A failure has the start of its error message.
pub(super) async fn finish(mut child: Child) -> Result<(), ExtractError> {
    let error = match child.stderr.take() {
        Some(stderr) => collect(stderr, ERROR_BYTES_MAX).await,
        None => String::new(),
    };
    match child.wait().await.map_err(unavailable)? {
        status if status.success() => Ok(()),
        status => Err(ExtractError::Unreadable(format!("{status}: {}", error.trim()))),
    }
}

/// Reads the start of a child's output, and discards the rest. The exit status shows a failure.
pub(super) async fn collect(mut pipe: impl AsyncRead + Unpin, bytes_max: u64) -> String {
    let mut bytes = Vec::new();
    let _ = (&mut pipe).take(bytes_max).read_to_end(&mut bytes).await;
    let _ = tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await;
    String::from_utf8_lossy(&bytes).into_owned()
}

pub(super) fn unavailable(error: impl std::fmt::Display) -> ExtractError {
    ExtractError::Unavailable(format!("cannot read the file: {error}"))
}
