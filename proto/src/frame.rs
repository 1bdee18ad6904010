//! Encodes session messages as WebSocket frames that are ready to write.
//!
//! A message for many sockets is encoded once per [`WireForm`]. The result is one complete, unmasked, final frame (RFC
//! 6455, section 5.2), so fan-out costs one reference count and one write per socket.

use crate::{close::Close, v1};
use bytes::Bytes;
use prost::{Message, encoding};
use serde::{Serialize, de::DeserializeOwned};

/// Maximum payload of a client message, in bytes (256 KiB).
pub const FRAME_BYTES_MAX: usize = 256 * 1024;
/// Maximum payload of a server message, in bytes (2 MiB). Clients must accept this size. It fits one event of
/// [`FRAME_BYTES_MAX`] in JSON, where a one-byte control character becomes six bytes.
pub const SERVER_FRAME_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum payload of a control frame (ping, pong, close), in bytes. See RFC 6455, section 5.5.
pub const CONTROL_BYTES_MAX: usize = 125;

const TEXT: u8 = 1;
const BINARY: u8 = 2;
const CLOSE: u8 = 8;
const PING: u8 = 9;
const FIN: u8 = 0x80;
/// Maximum header length of an unmasked frame: two bytes and a 64-bit length.
const HEADER_BYTES_MAX: usize = 10;

/// The message encoding of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WireForm {
    /// Subprotocol `waggle.v1.proto`: protobuf in binary frames.
    Proto,
    /// Subprotocol `waggle.v1.json`: proto3 JSON in text frames.
    Json,
    /// Slack's RTM: JSON events in text frames. RTM has its own event formats and no session frames.
    Rtm,
}

/// The native protocol's WebSocket subprotocols, in order of preference.
pub const SUBPROTOCOLS: [(&str, WireForm); 2] =
    [("waggle.v1.proto", WireForm::Proto), ("waggle.v1.json", WireForm::Json)];

impl WireForm {
    /// Picks the first supported subprotocol in the client's `Sec-WebSocket-Protocol` header(s). Returns its name for
    /// the response, and its wire form.
    pub fn negotiate(offered: &str) -> Option<(&'static str, Self)> {
        let known = |name: &str| SUBPROTOCOLS.into_iter().find(|(known, _)| *known == name);
        offered.split(',').find_map(|name| known(name.trim()))
    }
    /// Wraps a payload of this wire form in a frame that is ready to write.
    pub fn frame(self, payload: &[u8]) -> Bytes {
        match self {
            Self::Proto => binary(payload),
            Self::Json | Self::Rtm => text(payload),
        }
    }
}

/// An error in decoding a session message. The session's state is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The payload exceeds [`FRAME_BYTES_MAX`] (or [`SERVER_FRAME_BYTES_MAX`]) and was not parsed.
    #[error("the frame has {bytes} bytes, which exceeds the limit of {max}")]
    TooLarge {
        /// The payload size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The payload is not a valid protobuf encoding of the message.
    #[error("failed to decode the frame as protobuf: {0}")]
    Proto(String),
    /// The payload is not a valid JSON encoding of the message.
    #[error("the frame is not valid JSON for the expected message: {0}")]
    Json(String),
    /// RTM sockets carry no session messages.
    #[error("session frames are not supported on an RTM socket")]
    Rtm,
}

/// Frames a text message. `payload` must be UTF-8; all callers get it from a `String` or a JSON encoder.
pub fn text(payload: &[u8]) -> Bytes {
    framed(TEXT, payload)
}

/// Frames a binary message.
pub fn binary(payload: &[u8]) -> Bytes {
    framed(BINARY, payload)
}

/// Frames a ping. The payload is truncated to [`CONTROL_BYTES_MAX`].
pub fn ping(payload: &[u8]) -> Bytes {
    framed(PING, &payload[..payload.len().min(CONTROL_BYTES_MAX)])
}

/// Frames a close with its number and its reason (`name delay_ms [address]`).
pub fn close(close: &Close) -> Bytes {
    let mut payload = close.code.number().to_be_bytes().to_vec();
    payload.extend_from_slice(close.reason().as_bytes());
    framed(CLOSE, &payload)
}

/// Encodes a server message as one frame. The result is empty for RTM, which has no session messages.
pub fn encode_server(message: &v1::ServerFrame, form: WireForm) -> Bytes {
    let payload_bytes = if form == WireForm::Proto { message.encoded_len() } else { 0 };
    let mut buffer = Vec::with_capacity(HEADER_BYTES_MAX + payload_bytes);
    buffer.resize(HEADER_BYTES_MAX, 0);
    match form {
        WireForm::Proto => {
            message.encode_raw(&mut buffer);
            finish(BINARY, buffer)
        }
        WireForm::Json => {
            json_into(&mut buffer, message);
            finish(TEXT, buffer)
        }
        WireForm::Rtm => Bytes::new(),
    }
}

/// Encodes the `deliver` frame of one event in protobuf, without the copy that a [`v1::ServerFrame`] would own.
pub fn encode_delivery(channel: String, event: &v1::Event) -> Bytes {
    /// The field numbers of `ServerFrame.deliver` and `Deliver.events`.
    const DELIVER: u32 = 5;
    const EVENTS: u32 = 2;
    let start = v1::Deliver { channel, events: Vec::new() };
    let len = start.encoded_len() + encoding::message::encoded_len(EVENTS, event);
    let prefix_len = encoding::key_len(DELIVER) + prost::length_delimiter_len(len);
    let mut buffer = Vec::with_capacity(HEADER_BYTES_MAX + prefix_len + len);
    buffer.resize(HEADER_BYTES_MAX, 0);
    encoding::encode_key(DELIVER, encoding::WireType::LengthDelimited, &mut buffer);
    encoding::encode_varint(len as u64, &mut buffer);
    start.encode_raw(&mut buffer);
    encoding::message::encode(EVENTS, event, &mut buffer);
    finish(BINARY, buffer)
}

/// Encodes a client message as a bare payload. The client's WebSocket library masks and frames it.
pub fn encode_client(message: &v1::ClientFrame, form: WireForm) -> Vec<u8> {
    match form {
        WireForm::Proto => message.encode_to_vec(),
        WireForm::Json => serde_json::to_vec(message)
            .expect("a client message has only strings and numbers, which always serialize to JSON"),
        WireForm::Rtm => Vec::new(),
    }
}

/// Decodes a client message from the payload of a complete WebSocket message.
pub fn decode_client(payload: &[u8], form: WireForm) -> Result<v1::ClientFrame, FrameError> {
    decode(payload, form, FRAME_BYTES_MAX)
}

/// Decodes a server message from the payload of a complete WebSocket message.
pub fn decode_server(payload: &[u8], form: WireForm) -> Result<v1::ServerFrame, FrameError> {
    decode(payload, form, SERVER_FRAME_BYTES_MAX)
}

fn decode<M: Message + Default + DeserializeOwned>(
    payload: &[u8],
    form: WireForm,
    max: usize,
) -> Result<M, FrameError> {
    if payload.len() > max {
        return Err(FrameError::TooLarge { bytes: payload.len(), max });
    }
    match form {
        WireForm::Proto => M::decode(payload).map_err(|e| FrameError::Proto(e.to_string())),
        WireForm::Json => serde_json::from_slice(payload).map_err(|e| FrameError::Json(e.to_string())),
        WireForm::Rtm => Err(FrameError::Rtm),
    }
}

/// Returns the payload of a binary frame that this module encoded, or `None` for text and control frames. It is used by
/// in-process clients, which have no real socket.
pub fn binary_payload(frame: &Bytes) -> Option<Bytes> {
    let [first, length, ..] = frame.as_ref() else { return None };
    let header = match length {
        126 => 4,
        127 => HEADER_BYTES_MAX,
        _ => 2,
    };
    (*first == FIN | BINARY && frame.len() >= header).then(|| frame.slice(header..))
}

fn framed(opcode: u8, payload: &[u8]) -> Bytes {
    let mut buffer = Vec::with_capacity(HEADER_BYTES_MAX + payload.len());
    buffer.resize(HEADER_BYTES_MAX, 0);
    buffer.extend_from_slice(payload);
    finish(opcode, buffer)
}

/// Writes the header right-aligned into the space reserved before the payload, and trims the unused part of that space.
fn finish(opcode: u8, mut buffer: Vec<u8>) -> Bytes {
    let length = buffer.len() - HEADER_BYTES_MAX;
    let mut header = [0; HEADER_BYTES_MAX];
    header[0] = FIN | opcode;
    let used = match (u8::try_from(length), u16::try_from(length)) {
        (Ok(short @ 0..=125), _) => {
            header[1] = short;
            2
        }
        (_, Ok(medium)) => {
            header[1] = 126;
            header[2..4].copy_from_slice(&medium.to_be_bytes());
            4
        }
        _ => {
            header[1] = 127;
            header[2..].copy_from_slice(&(length as u64).to_be_bytes());
            HEADER_BYTES_MAX
        }
    };
    let start = HEADER_BYTES_MAX - used;
    buffer[start..HEADER_BYTES_MAX].copy_from_slice(&header[..used]);
    Bytes::from(buffer).slice(start..)
}

/// Appends the JSON form. The generated encoder rejects unknown enum numbers, which occur in rows written by a newer
/// build. Such a number is sent as 0, the enum's unknown value.
fn json_into(buffer: &mut Vec<u8>, message: &v1::ServerFrame) {
    if serde_json::to_writer(&mut *buffer, message).is_ok() {
        return;
    }
    let mut known = message.clone();
    known.forget_unknown_kinds();
    buffer.truncate(HEADER_BYTES_MAX);
    serde_json::to_writer(buffer, &known).expect("strings, numbers and named enums always have a JSON form");
}

impl v1::ServerFrame {
    fn forget_unknown_kinds(&mut self) {
        use v1::{event::Body, server_frame::Frame};
        let events = match &mut self.frame {
            Some(Frame::Deliver(deliver)) => &mut deliver.events,
            Some(Frame::Page(page)) => &mut page.events,
            Some(Frame::Results(results)) => return results.channels.iter_mut().for_each(forget_in_channel),
            Some(Frame::FirstScreen(screen)) => {
                return screen
                    .conversations
                    .iter_mut()
                    .flat_map(|own| &mut own.channel)
                    .for_each(forget_in_channel);
            }
            _ => return,
        };

        for body in events.iter_mut().filter_map(|event| event.body.as_mut()) {
            match body {
                Body::Created(e) => e.kind = e.kind() as i32,
                Body::ConversationAdded(e) => e.kind = e.kind() as i32,
                Body::ConversationJoined(e) => e.kind = e.kind() as i32,
                Body::ConversationRenamed(e) => e.kind = e.kind() as i32,
                Body::TokenIssued(e) => e.kind = e.kind() as i32,
                Body::UserChanged(e) => e.role = e.role() as i32,
                Body::Posted(e) => {
                    e.kind = e.kind() as i32;
                    forget_in_content(&mut e.content);
                }
                Body::Edited(e) => forget_in_content(&mut e.content),
                Body::Whispered(e) => forget_in_content(&mut e.content),
                Body::Settled(e) => forget_in_content(&mut e.content),
                Body::Asked(e) => e.kind = e.kind() as i32,
                Body::ItemDropped(e) => e.kind = e.kind() as i32,
                Body::ItemKept(e) => e.item.iter_mut().for_each(forget_in_item),
                Body::FellDue(e) => e.item.iter_mut().chain(&mut e.left).for_each(forget_in_item),
                _ => {}
            }
        }
    }
}

fn forget_in_item(item: &mut v1::ItemRow) {
    use v1::item_row::What;
    match &mut item.what {
        Some(What::Thread(thread)) => thread.step = thread.step() as i32,
        Some(What::Scheduled(scheduled)) => forget_in_content(&mut scheduled.content),
        Some(What::SharedFile(shared)) => shared.file.iter_mut().for_each(forget_in_file),
        Some(What::KeptFile(kept)) => kept.file.iter_mut().for_each(forget_in_file),
        _ => {}
    }
}

fn forget_in_content(content: &mut Option<v1::Content>) {
    content.iter_mut().flat_map(|content| &mut content.files).for_each(forget_in_file);
}

fn forget_in_file(file: &mut v1::File) {
    file.scan = file.scan() as i32;
}

fn forget_in_channel(channel: &mut v1::DirectoryChannel) {
    channel.kind = channel.kind() as i32;
    channel.posting.iter_mut().for_each(|rule| rule.role = rule.role() as i32);
}

/// Returns the JSON text of any schema message, for logs, tools and golden samples.
pub fn json<M: Serialize>(message: &M) -> Result<String, FrameError> {
    serde_json::to_string(message).map_err(|e| FrameError::Json(e.to_string()))
}

#[cfg(test)]
mod tests;
