//! Identifies local callers for the audit log, by the credentials that the operating system reports.

use actors_admin::audit::Caller;
use cluster::host::Host;
use std::{fs, io, os::unix::fs::MetadataExt};
use tokio::net::UnixStream;

/// Returns the process at the other end of an operator connection.
pub async fn of_socket(host: &Host, stream: &UnixStream) -> io::Result<Caller> {
    let peer = stream.peer_cred()?;
    let pid = peer.pid().map_or(0, i32::unsigned_abs);
    host.blocking(move || process("socket", peer.uid(), pid)).await.ok_or(io::ErrorKind::Interrupted.into())
}

/// Returns the caller for a command that opens a store itself.
pub fn this_process() -> Caller {
    let pid = std::process::id();
    match fs::metadata("/proc/self") {
        Ok(own) => process("command", own.uid(), pid),
        Err(_) => Caller { who: "unknown".to_owned(), via: "command", from: format!("pid {pid}") },
    }
}

fn process(via: &'static str, uid: u32, pid: u32) -> Caller {
    let users = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let who = user_name(&users, uid).map_or_else(|| format!("uid {uid}"), str::to_owned);
    Caller { who, via, from: format!("uid {uid}, pid {pid}") }
}

/// Finds a user's name in the text of `/etc/passwd`.
fn user_name(users: &str, uid: u32) -> Option<&str> {
    let has_uid = |line: &&str| line.split(':').nth(2).is_some_and(|field| field.parse() == Ok(uid));
    users.lines().find(has_uid)?.split(':').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_user_by_uid_and_not_by_group() {
        let users = "root:x:0:0::/:/bin/sh\nbroken\nada:x:1000:7::/srv/ada:/bin/sh\n";
        assert_eq!([0, 1000, 7].map(|uid| user_name(users, uid)), [Some("root"), Some("ada"), None]);
    }
}
