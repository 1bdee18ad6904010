//! Reads the text of uploaded files. A child process with limits on memory and time parses PDF and office files, so a
//! hostile one can harm only that process.

mod office;

use super::child::{self, unavailable};
use super::pdf;
use actors_files::blobs::BlobReader;
use actors_files::text::{
    DOCUMENT_BYTES_MAX, ExtractError, TEXT_BYTES_MAX, TextExtractor, TextFormat, decode,
};
use clap::{Args, ValueEnum};
use cluster::host::Host;
use cluster::memory::Need;
use futures::{FutureExt, StreamExt, future::BoxFuture};
use std::io::{self, Read, Write};
use std::process::{ExitCode, Stdio};
use tokio::io::AsyncWriteExt;
use tokio::process::ChildStdin;

/// The child's limit on memory, in bytes, is what the node has free between these. The first is beside the document.
const MEMORY_BYTES_MIN: u64 = 48 * 1024 * 1024;
const MEMORY_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// Maximum size of a decompressed part of a document, in bytes.
pub(super) const PART_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The node's side.
pub(super) struct Extractor {
    pub(super) host: Host,
}

impl TextExtractor for Extractor {
    fn extract(
        &self,
        format: TextFormat,
        content: BlobReader,
    ) -> BoxFuture<'static, Result<String, ExtractError>> {
        let host = self.host.clone();
        match format {
            TextFormat::Plain => read_plain(host, content).boxed(),
            TextFormat::Pdf => child::in_time(host.clone(), run_child(host, "--format=pdf", content).boxed()),
            TextFormat::Office => {
                child::in_time(host.clone(), run_child(host, "--format=office", content).boxed())
            }
        }
    }
}

async fn read_plain(host: Host, content: BlobReader) -> Result<String, ExtractError> {
    let size = content.size;
    let bytes = content.read_to_end().await.map_err(unavailable)?;
    let text = host.blocking(move || decode(&bytes, (bytes.len() as u64) < size)).await;
    text.ok_or_else(|| ExtractError::Unreadable("decoding it failed".into()))
}

async fn run_child(host: Host, format: &'static str, content: BlobReader) -> Result<String, ExtractError> {
    let mut lease =
        child::reserve(&host, Need::between(MEMORY_BYTES_MIN + content.size, MEMORY_BYTES_MAX)).await?;
    let mut child = child::spawn("extract-text", &mut lease, |command| {
        command.arg(format).stdin(Stdio::piped()).stdout(Stdio::piped())
    })?;

    let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
        return Err(unavailable("the child process has no pipes"));
    };
    let (fed, text, ended) = tokio::join!(
        feed(stdin, content),
        child::collect(stdout, TEXT_BYTES_MAX as u64),
        child::finish(child)
    );
    fed.and(ended).map(|()| text)
}

async fn feed(mut stdin: ChildStdin, mut content: BlobReader) -> Result<(), ExtractError> {
    while let Some(piece) = content.pieces.next().await {
        // A child that stops reading has failed, and its exit status says why.
        if stdin.write_all(&piece.map_err(unavailable)?).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// The child's command line.
#[derive(Debug, Args)]
pub struct ExtractText {
    /// The document's format.
    #[arg(long)]
    format: DocumentFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum DocumentFormat {
    Pdf,
    Office,
}

impl ExtractText {
    /// Prints the text, within limits on memory and CPU time.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        child::limit_self(MEMORY_BYTES_MAX)?;
        let mut document = Vec::new();
        Read::take(io::stdin().lock(), DOCUMENT_BYTES_MAX).read_to_end(&mut document)?;
        let text = match self.format {
            DocumentFormat::Pdf => pdf::text(&document)?,
            DocumentFormat::Office => office::text(&document)?,
        };
        io::stdout().write_all(&text.as_bytes()[..text.floor_char_boundary(TEXT_BYTES_MAX)])?;
        io::stdout().flush()?;
        Ok(ExitCode::SUCCESS)
    }
}
