//! The contract of a virus scanner.

use crate::blobs::BlobReader;
use futures::future::BoxFuture;

/// A scanner's verdict on complete content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The scanner has examined everything and found nothing.
    Clean,
    /// The content matches the signature with this name.
    Infected(String),
    /// The content is encrypted or exceeds a limit of the scanner, so a repeated scan would not help.
    Unscannable(String),
}

/// The reason a scan has no verdict. The scan can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScanError {
    /// The scan took longer than its queue allows.
    #[error("the virus scan timed out")]
    TimedOut,
    /// The scanner is down, or the content cannot be read.
    #[error("the virus scan failed: {0}")]
    Failed(String),
}

/// A virus scanner.
pub trait Scanner: Send + Sync + 'static {
    /// Scans content. Dropping the future cancels the scan.
    fn scan(&self, content: BlobReader) -> BoxFuture<'static, Result<Verdict, ScanError>>;
}
