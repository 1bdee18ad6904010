//! Names the backups in a folder by their time, and removes the oldest of one store.

use anyhow::{Context, Result};
use cells_data::backup::{self, Summary};
use indicatif::ProgressBar;
use jiff::Timestamp;
use jiff::civil::DateTime;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A backup's name, with its time in UTC. Such names sort by age.
const NAME_FORMAT: &str = "waggle-%Y%m%dT%H%M%SZ.zip";

/// Waits until no other rotation uses the folder, and keeps it until the result is dropped. Some file systems have no
/// locks; a backup then fails if its name is taken.
pub(super) fn lock(folder: &Path) -> Option<File> {
    File::open(folder).ok().filter(|folder| folder.lock().is_ok())
}

/// Returns the path of a backup that is taken now. If this second has one already, it waits for the next.
#[allow(clippy::disallowed_methods, reason = "a CLI process has no `Host` to provide a clock")]
pub(super) fn new_path(folder: &Path) -> Result<PathBuf> {
    let of_now = || {
        let now = Timestamp::from_microsecond(cells_machine::wall_clock_us().cast_signed())?;
        anyhow::Ok(folder.join(now.strftime(NAME_FORMAT).to_string()))
    };
    if of_now()?.exists() {
        std::thread::sleep(Duration::from_secs(1));
    }
    of_now()
}

fn is_backup(name: &str) -> bool {
    DateTime::strptime(NAME_FORMAT, name).is_ok()
}

/// Returns whether a file is what an interrupted backup has left. A running backup holds a lock on its file.
fn is_abandoned(folder: &Path, name: &str) -> bool {
    let without_pid = name.strip_suffix(".partial").and_then(|name| name.rsplit_once('.'));
    without_pid.is_some_and(|(name, _)| is_backup(name))
        && File::open(folder.join(name)).is_ok_and(|file| file.try_lock().is_ok())
}

/// Returns the number of files and rows that a backup lacks. Version 0.4.0 only warns, and does not count them.
fn gaps(summary: &Summary) -> u64 {
    if summary.warnings.is_empty() { 0 } else { summary.gaps.max(1) }
}

/// Returns the backups that may have the last copy of something that the new one lacks: the newest complete one, and
/// each later one after which more went missing. `earlier` has those of the same store before the new one, oldest
/// first, each with its [`gaps`].
fn spared<'a>(earlier: &[(&'a str, u64)], new_gaps: u64) -> Vec<&'a str> {
    let mut spared = Vec::new();
    let mut next_gaps = new_gaps;
    for &(name, gaps) in earlier.iter().rev() {
        if next_gaps == 0 {
            break;
        }
        if gaps < next_gaps {
            spared.push(name);
        }
        next_gaps = gaps;
    }
    spared
}

/// Returns the backups to remove.
fn surplus<'a>(earlier: &[(&'a str, u64)], new_gaps: u64, keep: usize) -> Vec<&'a str> {
    let spared = spared(earlier, new_gaps);
    let old = earlier.iter().take(earlier.len().saturating_sub(keep.saturating_sub(1)));
    old.map(|(name, _)| *name).filter(|name| !spared.contains(name)).collect()
}

/// Removes the surplus beside a new backup, which the caller has verified. Returns a note on each kind of backup that
/// it has left alone.
pub(super) fn remove_surplus(new: &Path, keep: usize) -> Result<Vec<String>> {
    let folder = new.parent().context("the backup has no folder")?;
    let new_name = &*new.file_name().unwrap_or_default().to_string_lossy();
    let own = backup::describe(new)?;
    let entries = fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?;
    let mut names: Vec<String> =
        entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    names.sort_unstable();

    let mut earlier = Vec::new();
    let mut others = Vec::new();
    let mut later = Vec::new();
    for name in names.iter().map(String::as_str).filter(|name| is_backup(name) && *name != new_name) {
        let summary = backup::describe(&folder.join(name)).ok();
        match summary.filter(|summary| summary.store.is_some() && summary.store == own.store) {
            None => others.push(name),
            Some(_) if name > new_name => later.push(name),
            Some(summary) => earlier.push((name, gaps(&summary))),
        }
    }

    // A damaged backup holds no copy of anything, so an earlier one takes its place.
    let is_damaged = |name: &&str| backup::verify(&folder.join(name), &ProgressBar::hidden()).is_err();
    while let Some(damaged) = spared(&earlier, gaps(&own)).into_iter().find(is_damaged) {
        earlier.retain(|(name, _)| *name != damaged);
        others.push(damaged);
    }

    // A later partial file may belong to a backup that has not taken its lock yet.
    let partial =
        names.iter().map(String::as_str).filter(|name| *name < new_name && is_abandoned(folder, name));
    for name in surplus(&earlier, gaps(&own), keep).into_iter().chain(partial) {
        let path = folder.join(name);
        fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }

    let note = |names: &[&str], what: &str| {
        let first = names.first()?;
        Some(format!("backups that {what} are never removed: {first} ({} in all)", names.len()))
    };
    let others = note(&others, "are unreadable, of another store, or from before a restore of this one");
    Ok(others.into_iter().chain(note(&later, "are dated later than this one")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_complete_backup_and_the_last_before_each_loss_stay() {
        let earlier = [("a", 0), ("b", 0), ("c", 1), ("d", 1), ("e", 900), ("f", 900)];
        assert_eq!(surplus(&earlier, 0, 2), ["a", "b", "c", "d", "e"]);
        assert_eq!(surplus(&earlier, 902, 2), ["a", "c", "e"]);
        assert_eq!(surplus(&earlier[..4], 1, 1), ["a", "c", "d"]);
        assert_eq!(surplus(&earlier, 0, 7), [""; 0]);
    }

    #[test]
    fn only_the_names_of_the_rotation_count() {
        assert!(is_backup("waggle-20270101T030000Z.zip"));
        for other in ["notes.txt", "waggle-before-upgrade.zip", "waggle-20270101T030000Z.zip.gpg"] {
            assert!(!is_backup(other), "{other}");
        }
    }

    #[test]
    fn the_file_of_a_running_backup_is_not_abandoned() {
        let folder = tempfile::tempdir().unwrap();
        let name = "waggle-20270101T030000Z.zip.71.partial";
        let file = File::create(folder.path().join(name)).unwrap();
        assert!(is_abandoned(folder.path(), name));

        file.lock().unwrap();
        assert!(!is_abandoned(folder.path(), name));
    }
}
