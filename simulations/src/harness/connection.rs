//! A native session over in-memory queues, for scenarios that need no HTTP.

use actors::node::Node;
use actors_model::login::Login;
use actors_session::gateway::SessionPermit;
use actors_session::session::{self, FrameSocket, Incoming, SocketError};
use bytes::Bytes;
use proto::frame::{self, WireForm};
use proto::v1::{ClientFrame, client_frame::Frame};
use tokio::sync::mpsc::{self, Receiver, Sender};

/// Maximum number of frames queued in each direction.
const FRAMES_MAX: usize = 64;
/// First byte of a WebSocket ping frame.
const PING: u8 = 0x89;

/// The server's end of a connection.
struct ChannelSocket {
    incoming: Receiver<Incoming>,
    out: Sender<Bytes>,
}

impl FrameSocket for ChannelSocket {
    async fn next(&mut self) -> Option<Result<Incoming, SocketError>> {
        self.incoming.recv().await.map(Ok)
    }
    async fn send(&mut self, frames: &[Bytes]) -> Result<(), SocketError> {
        for frame in frames {
            let gone = |_| SocketError::Io("the subscriber disconnected".into());
            self.out.send(frame.clone()).await.map_err(gone)?;
        }
        Ok(())
    }
    async fn close(&mut self, _: u16, _: &str) {
        self.incoming.close();
    }
}

/// The queues to and from the server.
type ClientEnd = (Sender<Incoming>, Receiver<Bytes>);

/// Starts a session at a node.
pub(crate) fn open(node: &Node, permit: SessionPermit, login: Option<Login>) -> ClientEnd {
    let (to_server, incoming) = mpsc::channel(FRAMES_MAX);
    let (out, from_server) = mpsc::channel(FRAMES_MAX);
    let shard = permit.shard();
    let socket = ChannelSocket { incoming, out };
    node.context.host.spawn_on(shard, "session", session::run(permit, socket, WireForm::Proto, login));
    (to_server, from_server)
}

pub(crate) fn encode(id: u64, frame: Frame) -> Incoming {
    Incoming::Binary(frame::encode_client(&ClientFrame { id, frame: Some(frame) }, WireForm::Proto).into())
}

pub(crate) fn is_ping(bytes: &[u8]) -> bool {
    bytes.first() == Some(&PING)
}
