//! Scans content with ClamAV's daemon, through its `INSTREAM` command.
//!
//! The daemon replies and closes the connection as soon as a stream exceeds its limit. The reply is therefore read
//! while the content is sent, which the existing client libraries do not do.

use super::encrypted_zip::EncryptedZip;
use actors_files::blobs::BlobReader;
use actors_files::scan::{ScanError, Scanner, Verdict};
use cluster::breaker::ServiceBreaker;
use futures::{FutureExt, StreamExt, future::BoxFuture};
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UnixStream};

/// Maximum size of a chunk of the stream, and of a reply, in bytes.
const CHUNK_BYTES_MAX: usize = 256 * 1024;
const REPLY_BYTES_MAX: u64 = 1024;
/// The prefixes of the alerts which mean that the daemon has not examined all of the content.
const UNSCANNABLE_ALERTS: [&str; 2] = ["Heuristics.Limits.Exceeded", "Heuristics.Encrypted"];

/// A client of one daemon. Each scan has its own connection.
pub(super) struct Clamd {
    /// `HOST:PORT`, or the path of a socket.
    pub(super) address: String,
    pub(super) breaker: ServiceBreaker,
}

impl Scanner for Clamd {
    fn scan(&self, content: BlobReader) -> BoxFuture<'static, Result<Verdict, ScanError>> {
        let address = self.address.clone();
        let breaker = self.breaker.clone();
        async move {
            let scanned = connect_and_scan(&address, &breaker, content).await;
            scanned.map_err(|error| ScanError::Failed(format!("clamd at {address} (files.scanner): {error}")))
        }
        .boxed()
    }
}

/// Only connecting passes the breaker, because a later failure may be due to the file or its storage.
async fn connect_and_scan(
    address: &str,
    breaker: &ServiceBreaker,
    content: BlobReader,
) -> io::Result<Verdict> {
    let down = || io::Error::other("it is unreachable, and scans resume when it responds");
    if address.starts_with('/') {
        return scan(breaker.call(UnixStream::connect(address), |_| true).await.ok_or_else(down)??, content)
            .await;
    }
    let stream = breaker.call(TcpStream::connect(address), |_| true).await.ok_or_else(down)??;
    stream.set_nodelay(true)?;
    scan(stream, content).await
}

async fn scan(stream: impl AsyncRead + AsyncWrite, content: BlobReader) -> io::Result<Verdict> {
    let (reader, mut writer) = tokio::io::split(stream);
    let mut reply = Vec::new();
    let mut zip = EncryptedZip::default();
    let mut reader = BufReader::new(reader.take(REPLY_BYTES_MAX));
    let (is_sent, _) =
        futures::future::try_join(send(&mut writer, content, &mut zip), reader.read_until(0, &mut reply))
            .await?;
    let reply = String::from_utf8_lossy(&reply);
    match verdict(&reply) {
        Some(Verdict::Clean) if zip.is_found() => Ok(Verdict::Unscannable(
            "clamd did not report this encrypted ZIP archive; set `AlertEncrypted yes` in clamd.conf"
                .to_owned(),
        )),
        Some(verdict) if is_sent || verdict != Verdict::Clean => Ok(verdict),
        _ => Err(io::Error::other(format!("unexpected reply {reply:?}"))),
    }
}

/// Sends the command and the content. Returns false if the daemon stopped reading. The end of the stream is sent only
/// after all of the content.
async fn send(
    writer: &mut (impl AsyncWrite + Unpin),
    mut content: BlobReader,
    zip: &mut EncryptedZip,
) -> io::Result<bool> {
    writer.write_all(b"zINSTREAM\0").await?;

    let mut sent = 0;
    while let Some(piece) = content.pieces.next().await {
        let piece = piece.map_err(io::Error::other)?;
        for chunk in piece.chunks(CHUNK_BYTES_MAX) {
            zip.read(chunk);
            let framed = [&(chunk.len() as u32).to_be_bytes()[..], chunk].concat();
            if writer.write_all(&framed).await.is_err() {
                return Ok(false);
            }
        }
        sent += piece.len() as u64;
    }

    if sent != content.size {
        return Err(io::Error::other(format!(
            "only {sent} of the file's {} bytes could be read",
            content.size
        )));
    }
    Ok(writer.write_all(&[0; 4]).await.is_ok())
}

/// Interprets a reply. Only the exact reply for clean content counts as clean.
fn verdict(reply: &str) -> Option<Verdict> {
    let reply = reply.strip_suffix('\0')?;
    if reply.starts_with("INSTREAM size limit exceeded") {
        return Some(Verdict::Unscannable("it exceeds clamd's StreamMaxLength".to_owned()));
    }
    match reply.strip_prefix("stream: ")? {
        "OK" => Some(Verdict::Clean),
        result => result.strip_suffix(" FOUND").map(|signature| {
            if UNSCANNABLE_ALERTS.iter().any(|prefix| signature.starts_with(prefix)) {
                Verdict::Unscannable(signature.to_owned())
            } else {
                Verdict::Infected(signature.to_owned())
            }
        }),
    }
}
