//! Reaches a Unix socket whose path is too long for a socket address.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

/// Maximum length of the path in a socket address on Linux, in bytes.
const ADDRESS_BYTES_MAX: usize = 107;

/// A socket's path that fits into a socket address for as long as this value exists.
#[derive(Debug)]
pub struct SocketPath {
    path: PathBuf,
    /// The open folder through which a long path is reached.
    _folder: Option<File>,
}

impl SocketPath {
    /// Fails if the path is too long and its folder cannot be opened.
    pub fn of(path: &Path) -> io::Result<Self> {
        let is_long = path.as_os_str().len() > ADDRESS_BYTES_MAX;
        if is_long && let Some((folder, name)) = path.parent().zip(path.file_name()) {
            let folder = File::open(folder)?;
            let path = Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(name);
            return Ok(Self { path, _folder: Some(folder) });
        }
        Ok(Self { path: path.to_owned(), _folder: None })
    }
}

impl AsRef<Path> for SocketPath {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

/// Connects to a socket whose path may have any length.
pub fn connect(path: &Path) -> io::Result<UnixStream> {
    let short = SocketPath::of(path)?;
    UnixStream::connect(&short.path)
}
