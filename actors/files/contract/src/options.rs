//! The optional steps of the file pipeline.

use crate::cdn::Cdn;
use crate::scan::Scanner;
use crate::text::TextExtractor;
use std::sync::Arc;
use std::time::Duration;

/// The optional steps of the pipeline, and their limits. By default all of them are off.
#[derive(Clone)]
pub struct PipelineOptions {
    /// The virus scanner. With one, a new file is served only after its scan.
    pub scanner: Option<Arc<dyn Scanner>>,
    /// Number of concurrent scans.
    pub scan_workers: usize,
    /// A scan that takes longer moves to the slow queue.
    pub scan_timeout: Duration,
    /// A scan in the slow queue that takes longer is repeated later.
    pub slow_scan_timeout: Duration,
    /// Number of images that are decoded concurrently.
    pub thumbnail_workers: usize,
    /// Reads the text of files, for search.
    pub extractor: Option<Arc<dyn TextExtractor>>,
    /// Whether identical content is stored once.
    pub deduplicate: bool,
    /// The CDN to which downloads are redirected.
    pub cdn: Option<Cdn>,
}

impl Default for PipelineOptions {
    fn default() -> Self {
        Self {
            scanner: None,
            scan_workers: 4,
            scan_timeout: Duration::from_secs(30),
            slow_scan_timeout: Duration::from_secs(600),
            thumbnail_workers: 2,
            extractor: None,
            deduplicate: false,
            cdn: None,
        }
    }
}
