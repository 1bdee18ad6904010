//! Passes a client's WebSocket on to its workspace's home, byte for byte.

use super::{Duplex, Forwarder, LocalRoutes};
use crate::linger::linger;
use crate::request_body::RequestBody;
use crate::write_timeout::WriteTimeout;
use crate::{HttpResponse, page, proxy};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::ready;
use hyper::{Request, StatusCode, http::request::Parts, upgrade::OnUpgrade};
use hyper_util::rt::TokioIo;
use proto::close::CloseCode;
use proto::frame::{self, WireForm};
use proto::v1::client_frame::Frame;
use std::{io, time::Duration};
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};
use tokio_util::sync::CancellationToken;
use tungstenite::Message;

/// The home's end of a socket.
pub(crate) struct Tunnel {
    upgrade: OnUpgrade,
    node_lost: CancellationToken,
}

impl Tunnel {
    /// Takes the socket out of another region's response, if that has accepted one.
    pub(crate) fn of(response: &mut HttpResponse) -> Option<Self> {
        Some(Self { node_lost: response.extensions_mut().remove()?, upgrade: hyper::upgrade::on(response) })
    }
}

/// A socket that may belong to another region.
pub(crate) enum ForwardedSocket {
    /// The home has accepted it.
    Accepted(Tunnel),
    /// A native socket whose token is in its first frame, and its request.
    Unidentified(WireForm, Box<Parts>),
}

/// Lets tungstenite parse bytes that the session will read again. The session also answers any ping among them.
struct Preview<'a>(&'a [u8]);

impl io::Read for Preview<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.0.is_empty() {
            Err(io::ErrorKind::WouldBlock.into())
        } else {
            io::Read::read(&mut self.0, buffer)
        }
    }
}

impl io::Write for Preview<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Forwarder<'_> {
    /// Forwards a socket until it ends. If it belongs to this region, returns its form and the bytes read from it.
    pub(crate) async fn pass_on(
        self,
        socket: ForwardedSocket,
        mut client: &mut (dyn Duplex + 'static),
        mut read: Vec<u8>,
    ) -> Option<(WireForm, Bytes)> {
        let host = &self.context.host;
        let tunnel = match socket {
            ForwardedSocket::Accepted(tunnel) => Ok(tunnel),
            ForwardedSocket::Unidentified(form, head) => {
                let limit = Duration::from_millis(self.context.config.hello_timeout_ms);
                let token = host.timeout(limit, self.read_token(client, form, &mut read)).await;
                match token.map(|token| self.token_key(&token?)) {
                    Ok(Some(key)) => {
                        let here: &LocalRoutes<'_> = &|_: Request<RequestBody>| ready(page::health()).boxed();
                        let mut response =
                            Box::pin(self.deliver(&key, &head, RequestBody::default(), here)).await;
                        if response.status() == StatusCode::OK {
                            return Some((form, read.into()));
                        }
                        Tunnel::of(&mut response).ok_or(CloseCode::Restarting)
                    }
                    Ok(None) => return Some((form, read.into())),
                    Err(_) => Err(CloseCode::HelloTimeout),
                }
            }
        };

        let last = match tunnel {
            Ok(tunnel) => {
                Box::pin(self.copy(tunnel, client, read)).await;
                Bytes::new()
            }
            Err(code) => frame::close(&code.into()),
        };

        let closing = async {
            if client.write_all(&last).await.is_ok() {
                linger(&mut client).await;
            }
        };
        let _ = host.timeout(self.gateway.0.socket_limits.close_timeout, closing).await;
        None
    }

    /// Reads until `read` holds the first message. Returns its token, if it is a valid `hello`.
    async fn read_token(
        self,
        client: &mut (dyn Duplex + 'static),
        form: WireForm,
        read: &mut Vec<u8>,
    ) -> Option<String> {
        let limits = &self.gateway.0.socket_limits;
        let mut parser = limits.context();
        let mut parsed = 0;

        while read.len() <= 2 * limits.frame_bytes_max {
            let mut unparsed = Preview(&read[parsed..]);
            let message = parser.read(&mut unparsed);
            parsed = read.len() - unparsed.0.len();
            match message {
                Ok(Message::Ping(_) | Message::Pong(_)) => continue,
                Ok(message) => {
                    let first = frame::decode_client(&message.into_data(), form).ok()?.frame?;
                    return if let Frame::Hello(hello) = first { Some(hello.token) } else { None };
                }
                Err(tungstenite::Error::Io(_)) => {}
                Err(_) => return None,
            }
            client.read_buf(read).await.ok().filter(|count| *count > 0)?;
        }
        None
    }

    /// Copies both ways until one side closes. The home's pings and timeouts detect a dead client.
    async fn copy(self, tunnel: Tunnel, client: &mut (dyn Duplex + 'static), read: Vec<u8>) {
        let Ok(home) = tunnel.upgrade.await else { return };
        let shared = &self.gateway.0;
        let stalled = Duration::from_millis(shared.config.write_timeout_ms);
        let client = (WriteTimeout::new(client, shared.host.clone(), stalled), &read[..]);
        // The caller gives the client its time to close.
        tokio::select! {
            () = proxy::tunnel(&shared.host, client, split(TokioIo::new(home)), Duration::ZERO) => {}
            () = tunnel.node_lost.cancelled() => {}
            () = shared.draining.cancelled() => {}
        }
    }
}
