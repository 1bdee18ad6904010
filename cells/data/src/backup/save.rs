//! Receives a backup from a node and writes it as a ZIP archive, to a file or a stream.

use super::free_space::SparingFile;
use super::{FILES_PREFIX, FRAME_BYTES_MAX, LAYOUT, MANIFEST_ENTRY, Manifest, STALL_TIMEOUT, Summary, frame};
use anyhow::{Context, Result, bail, ensure};
use indicatif::ProgressBar;
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};
use std::mem::ManuallyDrop;
use std::os::unix::{fs::OpenOptionsExt, net::UnixStream};
use std::path::{Path, PathBuf};
use zip::{CompressionMethod, ZipWriter, result::ZipResult, write::SimpleFileOptions};

const UNWRITTEN: &str = "cannot write the archive; check the free space, or the program that reads it";

/// Saves the backup that a node sends. The file appears only when it is complete and synced, and never replaces one.
pub fn save(
    connect: impl FnOnce() -> Result<UnixStream>,
    path: &Path,
    progress: &ProgressBar,
) -> Result<Summary> {
    let shown = path.display();
    let is_free = || {
        ensure!(path.symlink_metadata().is_err(), "{shown} already exists; choose another name");
        Ok(())
    };
    ensure!(!path.is_dir(), "{shown} already exists, as a folder; name a file, or add --keep");
    is_free()?;
    let mut partial = path.as_os_str().to_owned();
    partial.push(format!(".{}.partial", std::process::id()));
    let partial = PathBuf::from(partial);
    let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&partial);
    let file =
        file.with_context(|| format!("cannot create {shown}; choose a folder that you can write to"))?;
    // The lock tells a rotation in the same folder that the file is in use. Some file systems have no locks.
    let _ = file.try_lock();

    let saved =
        connect().and_then(|node| write_file(node, file.try_clone()?, progress)).and_then(|mut summary| {
            is_free()?;
            fs::rename(&partial, path)?;
            let sync =
                || File::open(std::path::absolute(path)?.parent().unwrap_or(Path::new("/")))?.sync_all();
            if let Err(error) = sync() {
                summary
                    .warnings
                    .push(format!("{shown} is complete, but a power failure could still lose it: {error}"));
            }
            Ok(summary)
        });
    if saved.is_err() {
        let _ = fs::remove_file(&partial); // the error that is returned matters more
    }
    saved
}

fn write_file(node: UnixStream, file: File, progress: &ProgressBar) -> Result<Summary> {
    let mut zip = ZipWriter::new(BufWriter::new(SparingFile::new(file)));
    let summary = receive(node, &mut zip, ZipWriter::abort_file, progress)?;
    let finished = (|| {
        let mut file = zip.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?.file;
        // An abandoned entry may have reached beyond the end of the archive.
        let end = file.stream_position()?;
        file.set_len(end)?;
        anyhow::Ok(file.sync_all()?)
    })();
    finished.context(UNWRITTEN)?;
    Ok(summary)
}

/// Writes the backup that a node sends to a stream. After a failure the archive lacks its manifest, so a restore
/// rejects it.
pub fn stream(node: UnixStream, output: impl Write, progress: &ProgressBar) -> Result<Summary> {
    let mut output = BufWriter::new(output);
    // Dropping the writer after a failure would complete the ZIP format, and make the archive look whole.
    let mut zip = ManuallyDrop::new(ZipWriter::new_stream(&mut output));
    // A stream cannot take an entry back. A restore ignores it, because the manifest does not list it.
    let summary = receive(node, &mut *zip, |_| Ok(()), progress)?;
    ManuallyDrop::into_inner(zip).finish().context(UNWRITTEN)?;
    output.flush().context(UNWRITTEN)?;
    Ok(summary)
}

/// Writes all entries, and the manifest last.
fn receive<W: Write + Seek>(
    node: UnixStream,
    zip: &mut ZipWriter<W>,
    abandon_entry: fn(&mut ZipWriter<W>) -> ZipResult<()>,
    progress: &ProgressBar,
) -> Result<Summary> {
    node.set_read_timeout(Some(STALL_TIMEOUT))?;
    let mut node = BufReader::new(node);
    let mut blobs = BTreeSet::new();
    let mut current = String::new();
    let options = SimpleFileOptions::default().large_file(true).unix_permissions(0o600);

    let summary: Summary = loop {
        let (tag, payload) =
            read_frame(&mut node).context("the node stopped sending; check it and try again")?;
        let text = || String::from_utf8_lossy(&payload).into_owned();
        match tag {
            frame::ENTRY => {
                current = text();
                // Most uploads are compressed already.
                let options = match current.strip_prefix(FILES_PREFIX) {
                    Some(name) => {
                        blobs.insert(name.to_owned());
                        options.compression_method(CompressionMethod::Stored)
                    }
                    None => options.compression_level(Some(1)),
                };
                zip.start_file(&current, options).context(UNWRITTEN)?;
            }
            frame::DATA => {
                zip.write_all(&payload).context(UNWRITTEN)?;
                progress.inc(payload.len() as u64);
            }
            frame::ABANDON => {
                abandon_entry(zip).context(UNWRITTEN)?;
                blobs.remove(current.trim_start_matches(FILES_PREFIX));
            }
            frame::OBSOLETE => _ = blobs.remove(text().trim_start_matches(FILES_PREFIX)),
            frame::WORKING => progress.tick(),
            frame::DONE => break serde_json::from_slice(&payload)?,
            frame::FAILED => bail!("{}", text()),
            _ => bail!("the node runs another version of Waggle; use the same binary for the backup"),
        }
    };

    let manifest = Manifest { layout: LAYOUT, summary, blobs };
    zip.start_file(MANIFEST_ENTRY, options).context(UNWRITTEN)?;
    zip.write_all(&serde_json::to_vec_pretty(&manifest)?).context(UNWRITTEN)?;
    Ok(manifest.summary)
}

fn read_frame(node: &mut impl Read) -> io::Result<(u8, Vec<u8>)> {
    let mut header = [0; 5];
    node.read_exact(&mut header)?;
    let [tag, length @ ..] = header;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut payload = vec![0; length];
    node.read_exact(&mut payload).map(|()| (tag, payload))
}
