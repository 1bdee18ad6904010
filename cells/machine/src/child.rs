//! Child processes that read untrusted input. Each is held to its lease on the node's memory, so that an allocation
//! fails in the child before the kernel has to kill anything. If the kernel still has to, it chooses the child.

use cluster::memory::Lease;
use rlimit::Resource;
use std::io;
use std::process::Stdio;
use tokio::process::{Child, Command};

/// The variable that tells a child the size of its lease.
const LEASE_VARIABLE: &str = "WAGGLE_CHILD_MEMORY_BYTES";
/// The highest value of `oom_score_adj`. Raising one's own needs no privilege.
const FIRST_VICTIM: &str = "1000";

/// Returns a subcommand of this binary, without the node's environment. Dropping the child ends it.
pub fn command(name: &str) -> io::Result<Command> {
    // On Linux, this path stays valid when an upgrade replaces the binary.
    let program = if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { std::env::current_exe()? };
    let mut command = Command::new(program);
    // The allocator's default reservation would exceed the memory limit.
    command.arg(name).env_clear().env("MIMALLOC_ARENA_RESERVE", "32MiB").env("MIMALLOC_ALLOW_THP", "0");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

/// Starts a child. The caller keeps the lease until the child has ended.
pub fn spawn(command: &mut Command, lease: &mut Lease) -> io::Result<Child> {
    let child = command.env(LEASE_VARIABLE, lease.bytes().to_string()).spawn()?;
    if let Some(process) = child.id() {
        lease.count_child(move || crate::memory::resident_bytes_of(process));
    }
    Ok(child)
}

/// Limits the calling process to its lease, or to `memory_bytes_max` if that is less. A child calls this before it
/// reads its input.
pub fn limit_self(memory_bytes_max: u64, cpu_seconds: u64) -> io::Result<()> {
    // Other systems have no such file, and a sandbox may hide it.
    let _ = std::fs::write("/proc/self/oom_score_adj", FIRST_VICTIM);

    let leased = std::env::var(LEASE_VARIABLE).ok().and_then(|bytes| bytes.parse().ok());
    lower_limit(Resource::DATA, memory_bytes_max.min(leased.unwrap_or(u64::MAX)))?;
    lower_limit(Resource::CPU, cpu_seconds)?;
    lower_limit(Resource::CORE, 0)
}

/// Sets one of the calling process's limits, unless it is lower already.
pub fn lower_limit(resource: Resource, limit: u64) -> io::Result<()> {
    let limit = limit.min(resource.get()?.1);
    resource.set(limit, limit)
}
