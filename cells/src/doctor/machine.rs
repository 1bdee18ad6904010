//! Checks the node's machine: its clock, disk, memory and file limit, and the age of the last backup.

use super::size;
use actors::node::doctor::Finding;
use cells_config::Settings;
use cells_data::backup::{SOCKET_FILE, last};
use cluster::host::Host;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

const MIB: u64 = 1024 * 1024;
/// With less free space, posts are about to be refused.
const FREE_BYTES_MIN: u64 = 256 * MIB;
/// A disk is nearly full if less than a tenth of it is free, and also less than this.
const FREE_BYTES_AMPLE: u64 = 20 * 1024 * MIB;
/// The limit on open files that serves a few thousand people. Each connection takes one.
const OPEN_FILES_MIN: u64 = 16_384;
/// A nightly backup is overdue after this time.
const BACKUP_AGE_MAX: Duration = Duration::from_secs(36 * 3600);
/// Maximum time for which systemd is asked about the clock.
const SYSTEMD_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn check(host: &Host, config: &Settings, data: &Path) -> Vec<Finding> {
    let mut findings = vec![Box::pin(check_clock(host)).await];
    let mut folders = vec![data.to_owned()];
    folders.extend(
        config.files_folder(data).filter(|files| config.files.store.is_empty() && !files.starts_with(data)),
    );
    let has_database = config.database().is_some();
    let inside = host.clone();
    let read_files = move || {
        let mut findings: Vec<Finding> = folders.iter().map(|folder| check_disk(folder)).collect();
        findings.push(check_memory(&inside));
        findings.push(check_file_limit());
        findings.push(check_backup(&folders[0], has_database, inside.now_us()));
        findings
    };
    findings.extend(host.blocking(read_files).await.unwrap_or_default());
    findings
}

async fn check_clock(host: &Host) -> Finding {
    const CHECK: &str = "clock";
    let mut command = Command::new("timedatectl");
    command.args(["show", "--property=NTPSynchronized", "--value"]).kill_on_drop(true);
    let output = host.timeout(SYSTEMD_TIMEOUT, command.output()).await.ok().and_then(Result::ok);
    match output.as_ref().map(|output| output.stdout.trim_ascii()) {
        Some(b"yes") => Finding::ok(CHECK, "it is synchronized, and has not jumped"),
        Some(b"no") => Finding::warning(
            CHECK,
            "it is not synchronized, so it will drift; the codes of two-factor sign-in fail at about a minute",
            "Turn on NTP: timedatectl set-ntp true",
        ),
        _ => Finding::ok(CHECK, "it has not jumped; without timedatectl, its synchronization is unknown"),
    }
}

fn check_disk(folder: &Path) -> Finding {
    match rustix::fs::statvfs(folder) {
        Ok(disk) => judge_disk(
            folder,
            disk.f_bavail.saturating_mul(disk.f_frsize),
            disk.f_blocks.saturating_mul(disk.f_frsize),
        ),
        Err(error) => Finding::problem(
            "disk",
            format!("cannot examine {}: {error}", folder.display()),
            "Check that the folder exists and that its disk is mounted",
        ),
    }
}

fn judge_disk(folder: &Path, free: u64, total: u64) -> Finding {
    const CHECK: &str = "disk";
    let detail = format!("{} of {} are free at {}", size(free), size(total), folder.display());
    let remedy =
        "Enlarge the disk or delete other files from it. Posts and uploads are refused while it is full";
    if free < FREE_BYTES_MIN {
        Finding::problem(CHECK, detail, remedy)
    } else if free < FREE_BYTES_AMPLE.min(total / 10) {
        Finding::warning(CHECK, detail, remedy)
    } else {
        Finding::ok(CHECK, detail)
    }
}

fn check_memory(host: &Host) -> Finding {
    const CHECK: &str = "memory";
    let Some(memory) = host.memory().report(host.resident_bytes()) else {
        return Finding::skipped(CHECK, "the system reports no limit, and node.memory_bytes is not set");
    };
    let budget = size(memory.budget_bytes);
    let used = format!("the node uses {} of its budget of {budget}", size(memory.resident_bytes));
    match cells_machine::memory::available_bytes() {
        Some(available) if available < memory.budget_bytes => Finding::problem(
            CHECK,
            format!(
                "the budget of {budget} exceeds the system's {}, so the kernel may kill the node",
                size(available)
            ),
            "Lower node.memory_bytes, or give the machine or the container more memory",
        ),
        _ if memory.is_full => {
            Finding::problem(CHECK, format!("{used}, and sheds load"), "Raise node.memory_bytes")
        }
        _ => Finding::ok(CHECK, used),
    }
}

fn check_file_limit() -> Finding {
    const CHECK: &str = "file_limit";
    let Ok((limit, _)) = rlimit::Resource::NOFILE.get() else {
        return Finding::skipped(CHECK, "the system does not report it");
    };
    let detail = format!("the node may open {limit} files, and each connection takes one");
    let remedy =
        "Raise the hard limit: LimitNOFILE= in the systemd unit, or --ulimit nofile= for a container";
    if limit < OPEN_FILES_MIN { Finding::warning(CHECK, detail, remedy) } else { Finding::ok(CHECK, detail) }
}

fn check_backup(data: &Path, has_database: bool, now_us: u64) -> Finding {
    const CHECK: &str = "backup";
    // The backup of `waggle up` is recorded in the directory that holds those of its nodes.
    let of_up = || data.parent().filter(|parent| parent.join(cells_operator::SOCKET_FILE).exists());
    let saved_us = last::read(data).or_else(|| last::read(of_up()?));
    let remedy =
        "Run `waggle admin backup` every night. With the package: systemctl enable --now waggle-backup.timer";
    match saved_us.map(|saved_us| Duration::from_micros(now_us.saturating_sub(saved_us))) {
        Some(age) if age > BACKUP_AGE_MAX => Finding::problem(
            CHECK,
            format!("the last backup is {} old", indicatif::HumanDuration(age)),
            format!("{remedy}. If it is enabled, read: journalctl -u waggle-backup"),
        ),
        Some(age) => Finding::ok(CHECK, format!("the last backup is {} old", indicatif::HumanDuration(age))),
        None if has_database => {
            Finding::skipped(CHECK, "this node has served none, and cannot see the database's own")
        }
        None if !data.join(SOCKET_FILE).exists() && of_up().is_none() => {
            Finding::skipped(CHECK, "backups are taken on the node that has the store")
        }
        None => Finding::warning(CHECK, "no backup of this data directory is known", remedy),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::node::doctor::Status;

    #[test]
    fn a_disk_is_judged_by_its_free_share_and_its_free_bytes() {
        let status = |free_mib: u64, total_mib: u64| {
            judge_disk(Path::new("/"), free_mib * MIB, total_mib * MIB).status
        };
        assert_eq!(status(100, 500), Status::Problem);
        assert_eq!(status(1_000, 20_000), Status::Warning);
        assert_eq!(status(3_000, 20_000), Status::Ok);
        assert_eq!(status(50_000, 4_000_000), Status::Ok);
    }
}
