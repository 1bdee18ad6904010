//! Stops a backup before it fills a disk, which may be the store's.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};

/// A backup leaves this much of a disk free, or a tenth of a smaller one.
const FREE_BYTES_MIN: u64 = 256 * 1024 * 1024;

/// A file that refuses a write which would leave too little free space.
pub struct SparingFile {
    pub(super) file: File,
    /// A pipe or a device takes no space here.
    is_on_disk: bool,
}

impl SparingFile {
    /// Wraps a file.
    pub fn new(file: File) -> Self {
        Self { is_on_disk: file.metadata().is_ok_and(|metadata| metadata.is_file()), file }
    }

    fn check(&self, more: u64) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.file).ok().filter(|disk| self.is_on_disk && disk.f_blocks > 0);
        let Some(disk) = disk else { return Ok(()) };

        let spared = FREE_BYTES_MIN.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 10);
        if disk.f_bavail.saturating_mul(disk.f_frsize) >= spared + more {
            return Ok(());
        }
        let why = format!(
            "it was stopped before it left less than {} free, because the store may share that disk. Remove older \
             backups, or write to another disk",
            indicatif::HumanBytes(spared)
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, why))
    }
}

impl Write for SparingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.check(bytes.len() as u64)?;
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for SparingFile {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}
