//! Adapts an async stream to tungstenite's blocking I/O traits, and counts bytes to detect when tungstenite's buffer is
//! empty.

use bytes::{Buf, Bytes};
use std::{
    io,
    mem::MaybeUninit,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Size of each read, into a stack buffer. Bytes that tungstenite has not requested yet wait in
/// [`BufferedStream::rest`].
const READ_BYTES: usize = 4096;

/// A stream, the bytes read from it that tungstenite has not requested yet, and the byte counts.
pub(super) struct BufferedStream<S> {
    pub(super) stream: S,
    rest: Bytes,
    balance: ByteBalance,
}

/// Compares the bytes read from the stream with the bytes of the frames that tungstenite returned. When they are equal,
/// its buffer is empty.
///
/// Returned frames are counted with the shortest possible headers. A peer that uses longer headers or fragments never
/// balances, which only means that its buffer is not released.
#[derive(Default)]
struct ByteBalance {
    taken: u64,
    returned: u64,
}

impl<S> BufferedStream<S> {
    /// Wraps a stream from which `already_read` was read earlier.
    pub(super) fn new(stream: S, already_read: &[u8]) -> Self {
        let balance = ByteBalance { taken: already_read.len() as u64, ..Default::default() };
        Self { stream, rest: Bytes::copy_from_slice(already_read), balance }
    }
    /// Returns a blocking-style view of the stream for one poll.
    pub(super) fn adapter<'a, 'c>(&'a mut self, cx: &'a mut Context<'c>) -> SyncAdapter<'a, 'c, S> {
        SyncAdapter { stream: self, cx }
    }
    /// Records that tungstenite returned a frame with this payload size.
    pub(super) fn record_frame(&mut self, payload: usize) {
        let header = match payload {
            0..126 => 6,
            126..65_536 => 8,
            _ => 14,
        };
        self.balance.returned += (payload + header) as u64;
    }
    /// Returns whether tungstenite has returned everything that was read.
    pub(super) fn is_drained(&self) -> bool {
        self.balance.taken == self.balance.returned
    }
}

impl<S: AsyncRead + Unpin> BufferedStream<S> {
    /// Waits until `rest` has bytes, or the stream has ended.
    pub(super) fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.rest.is_empty() {
            let mut stack = [MaybeUninit::uninit(); READ_BYTES];
            let mut buffer = ReadBuf::uninit(&mut stack);
            ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer))?;
            self.balance.taken += buffer.filled().len() as u64;
            self.rest = Bytes::copy_from_slice(buffer.filled());
        }
        Poll::Ready(Ok(()))
    }
}

/// Implements `Read` and `Write` for tungstenite. A pending operation returns `WouldBlock` and registers the task's
/// waker.
pub(super) struct SyncAdapter<'a, 'c, S> {
    stream: &'a mut BufferedStream<S>,
    cx: &'a mut Context<'c>,
}

fn or_would_block<T>(poll: Poll<io::Result<T>>) -> io::Result<T> {
    match poll {
        Poll::Ready(result) => result,
        Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
    }
}

/// Copies as much as fits into `bytes` and returns the count.
fn fill(bytes: &mut [u8], from: &[u8]) -> usize {
    let count = bytes.len().min(from.len());
    bytes[..count].copy_from_slice(&from[..count]);
    count
}

impl<S: AsyncRead + Unpin> io::Read for SyncAdapter<'_, '_, S> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        or_would_block(self.stream.poll_fill(self.cx))?;
        let count = fill(bytes, &self.stream.rest);
        self.stream.rest.advance(count);
        if self.stream.rest.is_empty() {
            self.stream.rest = Bytes::new(); // an empty slice would keep the whole allocation alive
        }
        Ok(count)
    }
}

impl<S: AsyncWrite + Unpin> io::Write for SyncAdapter<'_, '_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        or_would_block(Pin::new(&mut self.stream.stream).poll_write(self.cx, bytes))
    }
    fn flush(&mut self) -> io::Result<()> {
        or_would_block(Pin::new(&mut self.stream.stream).poll_flush(self.cx))
    }
}
