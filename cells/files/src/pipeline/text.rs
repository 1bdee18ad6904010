//! Reads the text of uploaded files. A child process with limits on memory and time parses PDF and office files, so a
//! hostile one can harm only that process.

mod office;
mod pdf;

use actors_files::blobs::BlobReader;
use actors_files::text::{DOCUMENT_BYTES_MAX, ExtractError, TEXT_BYTES_MAX, TextExtractor, TextFormat};
use clap::{Args, ValueEnum};
use cluster::host::Host;
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use futures::{FutureExt, StreamExt, future::BoxFuture};
use rlimit::Resource;
use std::io::{self, Read, Write};
use std::process::{ExitCode, Stdio};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStdin, Command};

/// The child's limits on memory in bytes, on CPU time in seconds, and on elapsed time.
const MEMORY_BYTES_MAX: u64 = 512 * 1024 * 1024;
const CPU_SECONDS_MAX: u64 = 20;
const TIME_MAX: Duration = Duration::from_secs(120);
/// Maximum size of a decompressed part of a document, in bytes.
const PART_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Maximum size of the child's error message, in bytes.
const ERROR_BYTES_MAX: u64 = 500;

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
        let format = match format {
            TextFormat::Plain => {
                return async { Ok(decode(&content.read_to_end().await.map_err(unavailable)?)) }.boxed();
            }
            TextFormat::Pdf => "--format=pdf",
            TextFormat::Office => "--format=office",
        };
        let host = self.host.clone();
        async move {
            let late = |_| Err(ExtractError::Unreadable(format!("reading it took longer than {TIME_MAX:?}")));
            host.timeout(TIME_MAX, Box::pin(run_child(format, content))).await.unwrap_or_else(late)
        }
        .boxed()
    }
}

fn unavailable(error: impl std::fmt::Display) -> ExtractError {
    ExtractError::Unavailable(format!("cannot read the file's text: {error}"))
}

/// Decodes the start of a text file: by its byte order mark, or else as UTF-16, UTF-8 or Windows-1252.
fn decode(bytes: &[u8]) -> String {
    let zeros = |start: usize| bytes.iter().skip(start).step_by(2).filter(|byte| **byte == 0).count();
    let encoding = match Encoding::for_bom(bytes) {
        Some((encoding, _)) => encoding,
        None if zeros(1) > bytes.len() / 4 => UTF_16LE,
        None if zeros(0) > bytes.len() / 4 => UTF_16BE,
        // The last character may be cut. Text with only a few invalid bytes is damaged UTF-8.
        None => {
            let count = |(valid, invalid): (usize, usize), chunk: std::str::Utf8Chunk<'_>| {
                let wide = chunk.valid().chars().filter(|c| !c.is_ascii()).count();
                (valid + wide, invalid + chunk.invalid().len().min(1))
            };
            let (valid, invalid) = bytes.utf8_chunks().fold((0, 0), count);
            if valid >= invalid { UTF_8 } else { WINDOWS_1252 }
        }
    };
    encoding.decode(bytes).0.into_owned()
}

async fn run_child(format: &'static str, content: BlobReader) -> Result<String, ExtractError> {
    // On Linux, this path stays valid when an upgrade replaces the binary.
    let program =
        if cfg!(target_os = "linux") { Ok("/proc/self/exe".into()) } else { std::env::current_exe() };
    let mut command = Command::new(program.map_err(unavailable)?);
    // The allocator's default reservation would exceed the memory limit.
    command.args(["extract-text", format]).env_clear().env("MIMALLOC_ARENA_RESERVE", "32MiB");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().map_err(unavailable)?;
    let (Some(stdin), Some(stdout), Some(stderr)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        return Err(unavailable("the child process has no pipes"));
    };
    let (fed, text, error) = tokio::join!(
        feed(stdin, content),
        collect(stdout, TEXT_BYTES_MAX as u64),
        collect(stderr, ERROR_BYTES_MAX)
    );
    fed?;
    match child.wait().await.map_err(unavailable)? {
        status if status.success() => Ok(text),
        status => Err(ExtractError::Unreadable(format!("{status}: {}", error.trim()))),
    }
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

/// Reads the start of a child's output, and closes the pipe.
async fn collect(pipe: impl tokio::io::AsyncRead + Unpin, bytes_max: u64) -> String {
    let mut bytes = Vec::new();
    let _ = AsyncReadExt::take(pipe, bytes_max).read_to_end(&mut bytes).await; // the exit status shows a failure
    String::from_utf8_lossy(&bytes).into_owned()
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
        let limits =
            [(Resource::DATA, MEMORY_BYTES_MAX), (Resource::CPU, CPU_SECONDS_MAX), (Resource::CORE, 0)];
        for (resource, limit) in limits {
            let limit = limit.min(resource.get()?.1);
            resource.set(limit, limit)?;
        }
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
