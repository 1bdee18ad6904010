//! The time of a data directory's last backup, for `waggle doctor`. The command that saves a backup writes it, because
//! only that command knows that the archive is complete.

use proto::ts::Micros;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Name of the file in the data directory.
const FILE: &str = "last-backup.json";

#[derive(Serialize, Deserialize)]
struct LastBackup {
    /// The time of its snapshot.
    created_us: Micros,
}

/// Records a backup. Root may do so for a node that runs as another user.
pub fn record(data: &Path, created_us: Micros) -> io::Result<()> {
    // A new file and a rename follow no link that the directory's owner has put there.
    let partial = data.join(format!("{FILE}.{}.partial", std::process::id()));
    let mut file = File::create_new(&partial)?;
    let written = file
        .set_permissions(Permissions::from_mode(0o644))
        .and_then(|()| file.write_all(&serde_json::to_vec(&LastBackup { created_us })?))
        .and_then(|()| fs::rename(&partial, data.join(FILE)));
    if written.is_err() {
        let _ = fs::remove_file(&partial); // the error that is returned matters more
    }
    written
}

/// Returns the time of the last backup, if one is recorded.
pub fn read(data: &Path) -> Option<Micros> {
    let last: LastBackup = serde_json::from_slice(&fs::read(data.join(FILE)).ok()?).ok()?;
    Some(last.created_us)
}
