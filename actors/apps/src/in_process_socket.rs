//! An in-process socket, through which a dispatcher subscribes with the same native protocol as any other client.

use actors_session::session::{FrameSocket, Incoming, SocketError};
use actors_slack::delivery::Delivery;
use bytes::Bytes;
use proto::frame::{self, WireForm};
use proto::id::ChannelId;
use proto::v1::{MessageRow, ServerFrame};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Capacity of the frame queue to the dispatcher. A session that cannot write times out, and is resumed from its
/// cursors.
const FRAMES_MAX: usize = 64;
/// Capacity of the queue of edits. Further ones reach the app without the previous version of their message.
const EDITS_MAX: usize = 256;

/// The session's end of the socket.
pub(super) struct InProcessSocket {
    hello: Option<Bytes>,
    pongs: usize,
    output: mpsc::Sender<SocketWrite>,
    edits: mpsc::Sender<Arc<Delivery>>,
}

/// A frame or close code written by the session.
enum SocketWrite {
    Frame(Bytes),
    Closed(u16),
}

/// The dispatcher's end of the socket.
pub(super) struct SessionReader {
    output: mpsc::Receiver<SocketWrite>,
    /// The deliveries of the edits and deletions among the frames, in the same order.
    edits: mpsc::Receiver<Arc<Delivery>>,
    next_edit: Option<Arc<Delivery>>,
}

/// The session's output, as the dispatcher reads it.
#[allow(clippy::large_enum_variant, reason = "all but the last value are frames")]
pub(super) enum SessionOutput {
    /// A frame from the session.
    Frame(ServerFrame),
    /// The session has ended. Holds the close code if the session sent one.
    End(Option<u16>),
}

/// Creates a socket whose client sends this hello frame and no other requests.
pub(super) fn socket_pair(hello: Vec<u8>) -> (InProcessSocket, SessionReader) {
    let (output, receiver) = mpsc::channel(FRAMES_MAX);
    let (edits, edit_receiver) = mpsc::channel(EDITS_MAX);
    let reader = SessionReader { output: receiver, edits: edit_receiver, next_edit: None };
    (InProcessSocket { hello: Some(hello.into()), pongs: 0, output, edits }, reader)
}

impl FrameSocket for InProcessSocket {
    async fn next(&mut self) -> Option<Result<Incoming, SocketError>> {
        if let Some(hello) = self.hello.take() {
            return Some(Ok(Incoming::Binary(hello)));
        }
        if self.pongs > 0 {
            self.pongs -= 1;
            return Some(Ok(Incoming::Pong));
        }
        self.output.closed().await;
        None
    }

    async fn send(&mut self, frames: &[Bytes]) -> Result<(), SocketError> {
        for frame in frames {
            match frame::binary_payload(frame) {
                Some(payload) => {
                    let gone = |_| SocketError::Io("the app dispatcher has stopped".to_owned());
                    self.output.send(SocketWrite::Frame(payload)).await.map_err(gone)?;
                }
                None => self.pongs += 1,
            }
        }
        Ok(())
    }

    async fn close(&mut self, code: u16, _: &str) {
        let _ = self.output.send(SocketWrite::Closed(code)).await; // a stopped dispatcher needs no code
    }

    fn edits(&self) -> Option<mpsc::Sender<Arc<Delivery>>> {
        Some(self.edits.clone())
    }
}

impl SessionReader {
    /// Returns a message as it was before this event, if that is a live edit or deletion. Call it for each event, in
    /// order.
    pub(super) fn before_edit(&mut self, channel: &ChannelId, seq: u64) -> Option<Arc<MessageRow>> {
        self.next_edit = self.next_edit.take().or_else(|| self.edits.try_recv().ok());
        self.next_edit
            .take_if(|edit| edit.event.seq == seq && edit.log.channel == *channel)?
            .aside
            .previous
            .clone()
    }

    /// Returns the session's next output.
    pub(super) async fn next(&mut self) -> SessionOutput {
        loop {
            match self.output.recv().await {
                None => return SessionOutput::End(None),
                Some(SocketWrite::Closed(code)) => return SessionOutput::End(Some(code)),
                Some(SocketWrite::Frame(bytes)) => match frame::decode_server(&bytes, WireForm::Proto) {
                    Ok(output) => return SessionOutput::Frame(output),
                    Err(error) => {
                        tracing::error!(%error, "failed to decode a frame from an app dispatcher's session")
                    }
                },
            }
        }
    }
}
