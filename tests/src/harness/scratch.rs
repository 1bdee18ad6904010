//! A temporary folder for one test, removed when its last user drops it.

use anyhow::{Context, Result};
use std::fs::{self, File, OpenOptions};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

static NEXT: AtomicU32 = AtomicU32::new(0);

/// A new, unique temporary folder.
#[derive(Debug)]
pub struct ScratchDir {
    root: PathBuf,
}

impl ScratchDir {
    /// Creates the folder.
    pub fn new() -> Result<Self> {
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let root = std::env::temp_dir().join(format!("waggle-test-{}-{number}", std::process::id()));
        // A killed test leaves its folder behind, and its process id is used again.
        if root.exists() {
            return Self::new();
        }
        fs::create_dir_all(root.join("data")).with_context(|| format!("creating {}", root.display()))?;
        Ok(Self { root })
    }
    /// Returns the data directory inside the folder.
    pub fn path(&self) -> PathBuf {
        self.root.join("data")
    }
    /// Returns the folder itself, for files that belong next to the data directory.
    pub fn root(&self) -> &Path {
        &self.root
    }
    /// Returns the path of a file next to the data directory, as a command's argument.
    pub fn file(&self, name: &str) -> String {
        self.root.join(name).display().to_string()
    }

    /// Writes such a file, and returns its path.
    pub fn write(&self, name: &str, content: &str) -> Result<String> {
        fs::create_dir_all(self.root.join(name).parent().context("a folder")?)?;
        fs::write(self.root.join(name), content)?;
        Ok(self.file(name))
    }

    /// Writes an unpacked Slack export from its files' contents by path, and returns its folder.
    pub fn write_export(&self, files: serde_json::Value) -> Result<String> {
        for (name, content) in files.as_object().context("files by path")? {
            self.write(&format!("export/{name}"), &content.to_string())?;
        }
        Ok(self.file("export"))
    }

    /// Opens the log file of the nodes that use this folder, in append mode.
    pub fn log(&self) -> Result<File> {
        let path = self.root.join("stderr.log");
        OpenOptions::new()
            .create(true)
            .append(true)
            .open(&path)
            .with_context(|| format!("opening {}", path.display()))
    }
    /// Returns the last `bytes` bytes of the log.
    pub fn log_tail(&self, bytes: usize) -> String {
        let log = fs::read(self.root.join("stderr.log")).unwrap_or_default();
        String::from_utf8_lossy(&log[log.len().saturating_sub(bytes)..]).into_owned()
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        // A failed removal must not fail the test. The system cleans up its temporary folders.
        let _ = fs::remove_dir_all(&self.root);
    }
}
