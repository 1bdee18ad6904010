//! Converts HEIC and AVIF images with the programs of libheif or libavif, in a limited child process.

use super::child::{self, unavailable};
use actors_files::heif::{HeifImage, ImageConverter};
use actors_files::text::ExtractError;
use anyhow::Context;
use clap::Args;
use cluster::host::Host;
use cluster::memory::Need;
use futures::{FutureExt, future::BoxFuture};
use rlimit::Resource;
use std::io;
use std::os::unix::{fs::PermissionsExt, process::CommandExt};
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::Arc;

/// The converter's limit on memory, in bytes, is what the node has free between these.
const MEMORY_BYTES_MIN: u64 = 96 * 1024 * 1024;
const MEMORY_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Maximum size of a file that it writes, in bytes.
const OUTPUT_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// The present and the former name of libheif's program, which reads both formats.
const HEIF_PROGRAMS: [&str; 2] = ["heif-dec", "heif-convert"];
const MISSING: &str = "neither heif-dec nor heif-convert is on the PATH; install libheif's programs (Debian: \
                       libheif-examples)";

/// Returns a node's converter. It looks for the programs for each image, so installing them needs no restart.
pub fn converter(host: &Host) -> Arc<dyn ImageConverter> {
    if find(&HEIF_PROGRAMS).is_none() {
        tracing::info!("HEIC photos get no thumbnails: {MISSING}");
    }
    Arc::new(Converter(host.clone()))
}

fn find(names: &[&str]) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/local/bin:/usr/bin".into());
    let folders = std::env::split_paths(&path).filter(|folder| folder.is_absolute());
    folders.flat_map(|folder| names.iter().map(move |name| folder.join(name))).find(|file| file.is_file())
}

struct Converter(Host);

impl ImageConverter for Converter {
    fn convert(&self, image: HeifImage) -> BoxFuture<'static, Result<Vec<u8>, ExtractError>> {
        child::in_time(self.0.clone(), convert(self.0.clone(), image).boxed())
    }
}

async fn convert(host: Host, image: HeifImage) -> Result<Vec<u8>, ExtractError> {
    // Only some versions of avifdec turn an image.
    let fallback = if image.is_avif && !image.is_turned { find(&["avifdec"]) } else { None };
    let mut failure = None;
    for program in [find(&HEIF_PROGRAMS), fallback].into_iter().flatten() {
        match run_child(&host, program, image.clone()).await {
            Ok(converted) => return Ok(converted),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    Err(failure.unwrap_or_else(|| unavailable(MISSING)))
}

/// Runs a program in a private temporary folder, because the programs cannot use pipes.
async fn run_child(host: &Host, program: PathBuf, image: HeifImage) -> Result<Vec<u8>, ExtractError> {
    let mut lease = child::reserve(host, Need::between(MEMORY_BYTES_MIN, MEMORY_BYTES_MAX)).await?;

    let input = if image.is_avif { "in.avif" } else { "in.heic" };
    // Compressing a photo as PNG would take most of the CPU time.
    let format = if image.has_alpha { "png" } else { "jpg" };
    let write = move || {
        let private = std::fs::Permissions::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("waggle-image-").permissions(private).tempdir()?;
        std::fs::write(folder.path().join(input), image.bytes)?;
        io::Result::Ok(folder)
    };
    let interrupted = || unavailable("the conversion was interrupted");
    let folder = host.blocking(write).await.ok_or_else(interrupted)?.map_err(unavailable)?;

    let converter = child::spawn("convert-image", &mut lease, |command| {
        command.current_dir(folder.path()).arg(program).arg(input).arg(format!("out.{format}"))
    });
    child::finish(converter?).await?;

    // libheif numbers its outputs if the file has several images.
    let read = move |name| std::fs::read(folder.path().join(format!("{name}.{format}")));
    let output =
        host.blocking(move || read("out").or_else(|_| read("out-1"))).await.ok_or_else(interrupted)?;
    output.map_err(|error| ExtractError::Unreadable(format!("the converter wrote no image: {error}")))
}

/// The child's command line.
#[derive(Debug, Args)]
pub struct ConvertImage {
    /// The converter.
    program: PathBuf,
    /// The file to read.
    input: PathBuf,
    /// The file to write.
    output: PathBuf,
}

impl ConvertImage {
    /// Sets the limits, and replaces this process with the converter.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        child::limit_self(MEMORY_BYTES_MAX)?;
        cells_machine::child::lower_limit(Resource::FSIZE, OUTPUT_BYTES_MAX)?;
        let error = Command::new(&self.program).args([self.input, self.output]).exec();
        Err(error).with_context(|| format!("cannot run {}", self.program.display()))
    }
}
