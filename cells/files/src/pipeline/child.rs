//! Child processes with limits on memory and time, so that a hostile file can harm only its reader.

use actors_files::text::ExtractError;
use cluster::host::Host;
use futures::{FutureExt, future::BoxFuture};
use rlimit::Resource;
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{Child, Command};

/// A child's limits on CPU time in seconds, and on elapsed time.
const CPU_SECONDS_MAX: u64 = 20;
const TIME_MAX: Duration = Duration::from_secs(120);
/// Maximum size of a child's error message, in bytes.
const ERROR_BYTES_MAX: u64 = 500;

/// Returns a subcommand of this binary, without the node's environment. Dropping the child ends it.
pub(super) fn command(name: &str) -> Result<Command, ExtractError> {
    // On Linux, this path stays valid when an upgrade replaces the binary.
    let program =
        if cfg!(target_os = "linux") { Ok("/proc/self/exe".into()) } else { std::env::current_exe() };
    let mut command = Command::new(program.map_err(unavailable)?);
    // The allocator's default reservation would exceed the memory limit.
    command.arg(name).env_clear().env("MIMALLOC_ARENA_RESERVE", "32MiB");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true);
    Ok(command)
}

/// Limits the calling process. A child calls this before it reads its file.
pub(super) fn limit_self(memory_bytes: u64) -> io::Result<()> {
    lower_limit(Resource::DATA, memory_bytes)?;
    lower_limit(Resource::CPU, CPU_SECONDS_MAX)?;
    lower_limit(Resource::CORE, 0)
}

pub(super) fn lower_limit(resource: Resource, limit: u64) -> io::Result<()> {
    let limit = limit.min(resource.get()?.1);
    resource.set(limit, limit)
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
