//! Stored records. Every value in the store is `{version, kind, checksum, protobuf}`.
//!
//! Byte 0 is the envelope version and byte 1 the kind. Bytes 2-5 are the low half of XXH3 over the kind and payload
//! (little-endian). The rest is the protobuf message. A damaged or misplaced record yields a specific error and never
//! decodes as a different record.

use crate::v1;
use prost::Message;

/// The envelope version that this build writes.
pub const VERSION: u8 = 1;
/// Length of the header before the protobuf message, in bytes.
pub const HEADER: usize = 6;

/// An error in decoding a record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The record is shorter than a header.
    #[error("the record is truncated: it has only {0} bytes")]
    Short(usize),
    /// The record has an envelope version that this build does not know.
    #[error("the record has version {0}, this build reads version {VERSION}")]
    Version(u8),
    /// The record belongs to another table.
    #[error("the record is of kind {found}, expected {expected}")]
    Kind {
        /// The kind byte that was found.
        found: u8,
        /// The kind byte of the table.
        expected: u8,
    },
    /// The bytes have changed since they were written.
    #[error("the record's checksum does not match: it is damaged")]
    Checksum,
    /// The checksum is valid but the message does not parse, which indicates a faulty writer.
    #[error("the record does not parse: {0}")]
    Message(String),
}

/// A message that is stored, with the kind byte that identifies its table.
pub trait Record: Message + Default {
    /// The kind byte. Values are never reused.
    const KIND: u8;
}

macro_rules! kinds {
    ($($name:ident = $kind:literal),+ $(,)?) => {
        $(impl Record for v1::$name { const KIND: u8 = $kind; })+
        /// All kind bytes with their message names, for tools and tests.
        pub const KINDS: &[(u8, &str)] = &[$(($kind, stringify!($name))),+];
        /// Calls `visit` with every record type, so that the schema tests (`schema_tests.rs`) cover all of them.
        #[cfg(test)]
        pub(crate) fn for_each(visit: &mut impl crate::schema_tests::Visit) {
            $(visit.kind::<v1::$name>(stringify!($name));)+
        }
    };
}
kinds! {
    LogRow = 1, Head = 2, BucketRow = 3, MessageRow = 4, ReactionRow = 5, MemberRow = 6, JoinedRow = 7,
    MarkRow = 8, UserRow = 9, ConversationRow = 10, WorkspaceRow = 11, TokenRow = 12, SlotRow = 13,
    BodyRow = 14, ReplyOfRow = 15, ActiveRow = 16, PartitionRow = 17, ItemRow = 18, DueRow = 19,
    CellRow = 20, JournalRow = 21,
}

fn checksum(kind: u8, key: &[u8], payload: &[u8]) -> [u8; 4] {
    let key = if key.is_empty() { 0 } else { xxhash_rust::xxh3::xxh3_64(key) };
    let sum = xxhash_rust::xxh3::xxh3_64_with_seed(payload, key ^ u64::from(kind));
    (sum as u32).to_le_bytes()
}

/// Encodes a message with its header.
pub fn seal<R: Record>(record: &R) -> Vec<u8> {
    seal_at(&[], record)
}

/// Encodes a message and binds it to its storage key. It fails to open under any other key, so a damaged key is
/// detected as reliably as a damaged value.
pub fn seal_at<R: Record>(key: &[u8], record: &R) -> Vec<u8> {
    seal_with::<R>(key, record.encoded_len(), |bytes| record.encode_raw(bytes))
}

/// Like [`seal_at`], for a record of about `len` bytes whose encoding `encode` appends.
pub fn seal_with<R: Record>(key: &[u8], len: usize, encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER + len);
    bytes.extend_from_slice(&[VERSION, R::KIND, 0, 0, 0, 0]);
    encode(&mut bytes);
    let sum = checksum(R::KIND, key, &bytes[HEADER..]);
    bytes[2..HEADER].copy_from_slice(&sum);
    bytes
}

/// Checks the header and decodes the message.
pub fn open<R: Record>(bytes: &[u8]) -> Result<R, RecordError> {
    open_at(&[], bytes)
}

/// Checks and decodes a record that [`seal_at`] bound to this key.
pub fn open_at<R: Record>(key: &[u8], bytes: &[u8]) -> Result<R, RecordError> {
    if bytes.len() < HEADER {
        return Err(RecordError::Short(bytes.len()));
    }
    let (header, payload) = bytes.split_at(HEADER);
    if header[0] != VERSION {
        return Err(RecordError::Version(header[0]));
    }
    if header[1] != R::KIND {
        return Err(RecordError::Kind { found: header[1], expected: R::KIND });
    }
    if header[2..] != checksum(header[1], key, payload) {
        return Err(RecordError::Checksum);
    }
    R::decode(payload).map_err(|e| RecordError::Message(e.to_string()))
}

#[cfg(test)]
mod tests;
