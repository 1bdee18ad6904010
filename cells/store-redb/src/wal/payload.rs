//! The payload of a record in the write-ahead log: length-delimited `StoreAppend` messages.

use super::damaged;
use crate::engine::EngineError;
use actors_store::{Append, ViewWrite};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint, message};
use proto::v1::{StoreAppend, StoreView};

/// The field numbers of `StoreAppend.events`, `StoreAppend.views` and `StoreView.message`.
const EVENTS: u32 = 8;
const VIEWS: u32 = 9;
const MESSAGE: u32 = 1;

/// Adds an append to a payload. It is the encoding of `StoreAppend::from`, but events and messages are not cloned.
pub fn encode(append: &Append, payload: &mut Vec<u8>) {
    let start = payload.len();
    let header = Append { log: append.log.clone(), events: Vec::new(), views: Vec::new(), ..*append };
    StoreAppend::from(header).encode_raw(payload);
    message::encode_repeated(EVENTS, &append.events, payload);
    for view in &append.views {
        let ViewWrite::Message(row) = view else {
            message::encode(VIEWS, &StoreView::from(view.clone()), payload);
            continue;
        };
        encode_key(VIEWS, WireType::LengthDelimited, payload);
        encode_varint(message::encoded_len(MESSAGE, row) as u64, payload);
        message::encode(MESSAGE, row, payload);
    }
    let end = payload.len();
    encode_varint((end - start) as u64, payload);
    let prefix_len = payload.len() - end;
    payload[start..].rotate_right(prefix_len);
}

/// Decodes the appends of a payload. The caller must stop at the first error.
pub fn decode(mut payload: &[u8]) -> impl Iterator<Item = Result<Append, EngineError>> {
    std::iter::from_fn(move || {
        let append = (!payload.is_empty()).then(|| StoreAppend::decode_length_delimited(&mut payload))?;
        Some(append.map_err(damaged).and_then(|append| Append::try_from(append).map_err(damaged)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_store::{BatchId, LogId};
    use cluster::ownership::slots::Slot;
    use proto::id::{ConversationId, WorkspaceId};
    use proto::v1::{Event, MessageRow};

    fn append(size: usize) -> Append {
        let event = |seq| Event { seq, us: seq, epoch: 2, key: "k".repeat(size), ..Event::default() };
        let row = MessageRow { us: 4, sender: "U".repeat(size), ..MessageRow::default() };
        Append {
            log: LogId::new(WorkspaceId::parse("T1").unwrap(), ConversationId::parse("C1").unwrap()),
            slot: Slot::new(1).unwrap(),
            bucket: 0,
            tail: 3,
            epoch: 2,
            batch: BatchId([7; 16]),
            followed: 1,
            events: vec![event(4), event(5)],
            views: vec![ViewWrite::Message(row), ViewWrite::MessageGone { bucket: 0, us: 1 }],
        }
    }

    #[test]
    fn encoding_is_that_of_the_schema() {
        let (mut payload, mut expected) = (Vec::new(), Vec::new());
        for append in [0, 200, 20_000].map(append) {
            encode(&append, &mut payload);
            StoreAppend::from(append).encode_length_delimited(&mut expected).unwrap();
        }
        assert_eq!(payload, expected);
    }
}
