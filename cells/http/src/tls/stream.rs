//! Moves a TLS connection to its shard. Only the socket belongs to a runtime, so it is taken out and put back.

use crate::movable_stream::MovableStream;
use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

/// A TLS connection. It is boxed, because its state is large.
pub(super) type MovableTls = Box<TlsStream<MovableTcp>>;

/// A socket that is absent while its connection moves.
pub(super) struct MovableTcp(Option<TcpStream>);

impl MovableTcp {
    pub(super) fn new(stream: TcpStream) -> Self {
        Self(Some(stream))
    }
    fn socket(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        self.0.as_mut().map(Pin::new).ok_or_else(|| io::ErrorKind::NotConnected.into())
    }
}

impl MovableStream for MovableTls {
    type Packed = (Self, std::net::TcpStream);
    fn pack(mut self) -> io::Result<Self::Packed> {
        let socket = self.get_mut().0.0.take().ok_or(io::ErrorKind::NotConnected)?;
        Ok((self, socket.pack()?))
    }
    fn unpack((mut stream, socket): Self::Packed) -> io::Result<Self> {
        *stream.get_mut().0 = MovableTcp::new(TcpStream::unpack(socket)?);
        Ok(stream)
    }
}

impl AsyncRead for MovableTcp {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.get_mut().socket()?.poll_read(cx, buffer)
    }
}

impl AsyncWrite for MovableTcp {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.get_mut().socket()?.poll_write(cx, bytes)
    }
    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.get_mut().socket()?.poll_write_vectored(cx, slices)
    }
    fn is_write_vectored(&self) -> bool {
        true
    }
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().socket()?.poll_flush(cx)
    }
    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().socket()?.poll_shutdown(cx)
    }
}
