//! The WebSocket interface that a session needs. `cells-http` implements it over byte streams. Apps, tests and the
//! simulator also implement it in memory.

use actors_slack::delivery::Delivery;
use bytes::Bytes;
use std::future::Future;
use std::sync::Arc;
use tokio::sync::mpsc;

/// A data message from the peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Incoming {
    /// A text message, valid UTF-8.
    Text(Bytes),
    /// A binary message.
    Binary(Bytes),
    /// The response to a ping.
    Pong,
}

/// An error that ends a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SocketError {
    /// A frame or message exceeds the size limit.
    #[error("WebSocket frame exceeds the size limit")]
    TooLarge,
    /// A text message is not valid UTF-8.
    #[error("WebSocket text message is not valid UTF-8")]
    NotUtf8,
    /// The peer violated the WebSocket protocol (RFC 6455).
    #[error("protocol violation: {0}")]
    Protocol(String),
    /// The connection failed.
    #[error("connection lost: {0}")]
    Io(String),
}

/// A WebSocket that sends complete frames, as encoded by `proto::frame`.
pub trait FrameSocket: Send + 'static {
    /// Returns the next data message, or `None` once the peer has disconnected. Cancel-safe. Pings are answered
    /// internally.
    fn next(&mut self) -> impl Future<Output = Option<Result<Incoming, SocketError>>> + Send;
    /// Writes complete frames, batched into vectored writes. Returns once the kernel has accepted all of them.
    fn send(&mut self, frames: &[Bytes]) -> impl Future<Output = Result<(), SocketError>> + Send;
    /// Sends a close frame, waits a bounded time for the peer's close frame, and closes the socket.
    fn close(&mut self, code: u16, reason: &str) -> impl Future<Output = ()> + Send;
    /// Returns a queue for the delivery of each edit and deletion that the session sends, for a reader in this process.
    /// Only a live delivery has the previous version. The session skips a delivery while the queue is full.
    fn edits(&self) -> Option<mpsc::Sender<Arc<Delivery>>> {
        None
    }
}
