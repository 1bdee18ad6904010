//! Checks the last backup: its age, what it lacks, and that its archive is still there.

use actors::node::doctor::Finding;
use cells_data::backup::SOCKET_FILE;
use cells_data::backup::last::{self, Archive, LastBackup};
use indicatif::HumanDuration;
use proto::ts::Micros;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

const CHECK: &str = "backup";
/// A nightly backup is overdue after this time.
const AGE_MAX: Duration = Duration::from_secs(36 * 3600);
/// A backup may seem this much later than now, because a clock was corrected.
const AHEAD_MAX_US: Micros = 10 * 60_000_000;
const NIGHTLY: &str =
    "Run `waggle admin backup` every night. With the package: systemctl enable --now waggle-backup.timer";
const REPEAT: &str = "Take a new backup";

pub(super) fn check(data: &Path, has_database: bool, store_id: Option<u64>, now_us: Micros) -> Finding {
    // The backup of `waggle up` is recorded in the directory that holds those of its nodes.
    let of_up = data.parent().filter(|parent| parent.join(cells_operator::SOCKET_FILE).exists());
    let record = [data].into_iter().chain(of_up).find_map(|directory| last::read(directory).transpose());

    match record {
        Some(Ok(last)) if is_of_another_store(&last, store_id) => Finding::warning(
            CHECK,
            "the last backup is of another store, or from before a restore of this one",
            format!("If there was no restore, check that the data volume is mounted. {REPEAT}"),
        ),
        Some(Ok(last)) => judge(&last, now_us),
        Some(Err(error)) => Finding::warning(CHECK, format!("its record cannot be read: {error}"), REPEAT),
        None if has_database => {
            Finding::skipped(CHECK, "this node has served none, and cannot see the database's own")
        }
        None if !data.join(SOCKET_FILE).exists() && of_up.is_none() => {
            Finding::skipped(CHECK, "backups are taken on the node that has the store")
        }
        None => Finding::warning(CHECK, "no backup of this data directory is known", NIGHTLY),
    }
}

fn is_of_another_store(last: &LastBackup, store_id: Option<u64>) -> bool {
    let recorded = last.store.as_deref().and_then(|store| u64::from_str_radix(store, 16).ok());
    recorded.zip(store_id).is_some_and(|(recorded, own)| recorded != own)
}

fn judge(last: &LastBackup, now_us: Micros) -> Finding {
    if last.created_us > now_us + AHEAD_MAX_US {
        let ahead = HumanDuration(Duration::from_micros(last.created_us - now_us));
        let detail = format!("the last backup is dated {ahead} in the future, so its age is unknown");
        return Finding::problem(CHECK, detail, format!("Check the clock. {REPEAT}"));
    }

    let age = Duration::from_micros(now_us.saturating_sub(last.created_us));
    let aged = format!("the last backup is {} old", HumanDuration(age));
    if age > AGE_MAX {
        return Finding::problem(
            CHECK,
            aged,
            format!("{NIGHTLY}. If it is enabled, read: journalctl -u waggle-backup"),
        );
    }
    if !last.warnings.is_empty() {
        return Finding::problem(
            CHECK,
            format!("{aged}, and has warned: {}", last.warnings.join("; ")),
            "Keep the older backups. Copy missing files back from one, or delete them in Waggle. Then take a new one",
        );
    }

    match &last.archive {
        Some(archive) => judge_archive(archive, &aged),
        None => Finding::skipped(CHECK, format!("{aged}, but the node does not know where it was kept")),
    }
}

fn judge_archive(archive: &Archive, aged: &str) -> Finding {
    let path = archive.path.display();
    match archive.path.metadata() {
        Ok(file) if file.len() != archive.bytes => {
            Finding::problem(CHECK, format!("{aged}, but the size of {path} has changed"), REPEAT)
        }
        Ok(file) if archive.modified.is_some() && archive.modified != file.modified().ok() => {
            Finding::warning(
                CHECK,
                format!("{aged}, but {path} was written to afterwards"),
                "Check it with `waggle admin restore --dry-run`, or take a new backup",
            )
        }
        Ok(_) => Finding::ok(CHECK, format!("{aged}, was complete when it was saved, and is at {path}")),
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Finding::skipped(CHECK, format!("{aged}, but the node cannot look for it at {path}: {error}"))
        }
        Err(_) if archive.is_rotated && archive.path.parent().is_some_and(Path::is_dir) => {
            Finding::problem(CHECK, format!("{aged}, but {path} was deleted or moved"), REPEAT)
        }
        // The node may run in a container or a sandbox, and see other folders than the command did.
        Err(_) => Finding::warning(
            CHECK,
            format!("{aged}, but the node does not find it at {path}"),
            "Check that it was moved to a safe place, or else take a new backup",
        ),
    }
}
