//! Names the backups in a folder by their time, and removes the oldest.

use anyhow::{Context, Result};
use jiff::Timestamp;
use jiff::civil::DateTime;
use std::fs;
use std::path::{Path, PathBuf};

/// A backup's name, with its time in UTC. Such names sort by age.
const NAME_FORMAT: &str = "waggle-%Y%m%dT%H%M%SZ.zip";

/// Returns the path of a backup that is taken now.
pub(super) fn new_path(folder: &Path) -> Result<PathBuf> {
    let now = Timestamp::from_microsecond(cells_machine::wall_clock_us().cast_signed())?;
    Ok(folder.join(now.strftime(NAME_FORMAT).to_string()))
}

fn is_backup(name: &str) -> bool {
    DateTime::strptime(NAME_FORMAT, name).is_ok()
}

/// Returns whether a file is what an interrupted backup has left.
fn is_partial(name: &str) -> bool {
    let without_pid = name.strip_suffix(".partial").and_then(|name| name.rsplit_once('.'));
    without_pid.is_some_and(|(name, _)| is_backup(name))
}

/// Returns the files to remove so that `keep` backups remain. `new` always remains, even if a wrong clock has dated it
/// before the others.
fn surplus<'a>(names: &'a [String], new: &str, keep: usize) -> Vec<&'a str> {
    let names = names.iter().map(String::as_str);
    let mut earlier: Vec<&str> = names.clone().filter(|name| is_backup(name) && *name != new).collect();
    earlier.sort_unstable();
    earlier.truncate(earlier.len().saturating_sub(keep.saturating_sub(1)));
    // A later partial file may belong to a backup that has just begun.
    earlier.extend(names.filter(|name| is_partial(name) && *name < new));
    earlier
}

/// Removes the surplus beside a new backup, which the caller has verified.
pub(super) fn remove_surplus(new: &Path, keep: usize) -> Result<()> {
    let folder = new.parent().context("the backup has no folder")?;
    let entries = fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?;
    let names: Vec<String> =
        entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).collect();
    for name in surplus(&names, &new.file_name().unwrap_or_default().to_string_lossy(), keep) {
        let path = folder.join(name);
        fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(day: u8) -> String {
        format!("waggle-202701{day:02}T030000Z.zip")
    }

    #[test]
    fn only_the_oldest_backups_and_earlier_partial_files_are_removed() {
        let others =
            ["notes.txt", "waggle-before-upgrade.zip", "waggle-20270101T030000Z.zip.gpg"].map(String::from);
        let partial = [day(3) + ".71.partial", day(5) + ".72.partial"];
        let names = [&[day(2), day(4), day(1), day(3)][..], &others, &partial].concat();
        assert_eq!(surplus(&names, &day(4), 2), [&day(1), &day(2), &partial[0]]);
        assert_eq!(surplus(&names, &day(4), 4), [&partial[0]]);
    }

    #[test]
    fn the_new_backup_remains_although_its_date_is_the_oldest() {
        assert_eq!(surplus(&[day(1), day(8), day(9)], &day(1), 2), [&day(8)]);
    }
}
