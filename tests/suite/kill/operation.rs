//! A sender's operation, both as a native protocol command and as a record for the simulator's oracle.

use crate::prelude::*;
use proto::v1::client_frame::Frame;
use proto::v1::server_frame::Frame as Answer;
use proto::v1::{Ack, Content, Post};
use simulations::oracle::history::Command;
use simulations::oracle::logs::text_hash;
use tests::client::ClientError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum LoadOp {
    Join,
    Post { text: String, thread_us: u64, broadcast: bool },
    Edit { target_us: u64, text: String },
    Delete { target_us: u64 },
    React { target_us: u64, name: String },
    Unreact { target_us: u64, name: String },
}

impl LoadOp {
    /// Builds a post to the channel itself, outside any thread.
    pub(super) fn post(text: impl Into<String>) -> Self {
        Self::Post { text: text.into(), thread_us: 0, broadcast: false }
    }

    /// Sends the operation. The ack arrives once it is durable.
    pub(super) async fn send(&self, client: &Client, channel: &str, key: &str) -> Result<Ack, ClientError> {
        match self {
            Self::Join => client.join(channel, key).await,
            Self::Post { text, thread_us, broadcast } => {
                let post = Post {
                    channel: channel.to_owned(),
                    key: key.to_owned(),
                    content: Some(Content { text: text.clone(), ..Content::default() }),
                    thread_us: *thread_us,
                    reply_broadcast: *broadcast,
                };
                match client.call(Frame::Post(post)).await? {
                    Answer::Ack(ack) => Ok(ack),
                    other => Err(ClientError::Unexpected(Box::new(other))),
                }
            }
            Self::Edit { target_us, text } => client.edit(channel, *target_us, text, key).await,
            Self::Delete { target_us } => client.delete(channel, *target_us, key).await,
            Self::React { target_us, name } => client.react(channel, *target_us, name, key).await,
            Self::Unreact { target_us, name } => client.unreact(channel, *target_us, name, key).await,
        }
    }

    /// Builds the oracle's record of the operation. `channel` includes the workspace id.
    pub(super) fn to_record(&self, channel: String, sender: String, sent: Duration) -> Command {
        let (kind, text, deletes) = match self {
            Self::Join => ("join", None, None),
            Self::Post { text, .. } => ("post", Some(text), None),
            Self::Edit { text, .. } => ("edit", Some(text), None),
            Self::Delete { target_us } => ("delete", None, Some(*target_us)),
            Self::React { .. } => ("react", None, None),
            Self::Unreact { .. } => ("unreact", None, None),
        };
        let text = text.map(|text| text_hash(text));
        Command { channel, sender, kind, text, deletes, sent, acked: None, given_up: None }
    }
}
