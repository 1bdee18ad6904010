//! Limits the messages of a server before `ldap3` parses them. Its parser buffers a message of any size, and recurses
//! once for each level of nesting, so that a deep message would overflow the stack and end the process.

use ldap3::asn1::parse_tag;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Maximum size of a message, in bytes. It fits a group of 100,000 members.
const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// Maximum size of the response to StartTLS, in bytes.
const START_TLS_BYTES_MAX: usize = 4096;
/// Maximum nesting of a message. The values of an entry are at level 5.
const DEPTH_MAX: usize = 8;
/// Maximum number of elements in a message. Each takes far more memory when it is parsed than on the wire.
const ELEMENTS_MAX: usize = 200_000;
/// Maximum number of bytes in an element's length.
const LENGTH_BYTES_MAX: usize = 4;
const CONSTRUCTED: u8 = 0x20;
const LONG_LENGTH: u8 = 0x80;
const TAG_NUMBER: u8 = 0x1f;
/// The extended request for StartTLS, with the message id 1 (RFC 4511, 4.14.1).
const START_TLS: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";
/// The tag number of an extended response.
const EXTENDED_RESPONSE: u64 = 24;

/// The start of a BER element.
struct Header {
    is_constructed: bool,
    bytes: usize,
    content_bytes: usize,
}

impl Header {
    /// Refuses the forms that LDAP does not use: tags of several bytes, and indefinite lengths.
    fn parse(bytes: &[u8]) -> Option<Self> {
        let &[tag, first, ..] = bytes else { return None };
        let further = further_length_bytes(first);
        if tag & TAG_NUMBER == TAG_NUMBER || first == LONG_LENGTH || further > LENGTH_BYTES_MAX {
            return None;
        }
        let long =
            bytes.get(2..2 + further)?.iter().fold(0, |length, byte| (length << 8) | usize::from(*byte));
        let content_bytes = if further == 0 { usize::from(first) } else { long };
        Some(Self { is_constructed: tag & CONSTRUCTED != 0, bytes: 2 + further, content_bytes })
    }
}

fn further_length_bytes(first: u8) -> usize {
    usize::from(first.saturating_sub(LONG_LENGTH))
}

/// Returns whether these bytes are whole BER elements within the limits.
pub(super) fn is_bounded(bytes: &[u8]) -> bool {
    // The ends of the elements around the current position.
    let mut ends = vec![bytes.len()];
    let mut at = 0;
    for _ in 0..=ELEMENTS_MAX {
        while ends.last() == Some(&at) {
            ends.pop();
        }
        let Some(&outer_end) = ends.last() else { return true };
        let Some(header) = Header::parse(&bytes[at..outer_end]) else { return false };
        let end = at + header.bytes + header.content_bytes;
        if end > outer_end || ends.len() > DEPTH_MAX {
            return false;
        }
        at = if header.is_constructed { at + header.bytes } else { end };
        ends.push(end);
    }
    false
}

/// Reads exactly one message.
async fn read(from: &mut (impl AsyncRead + Unpin), bytes_max: usize) -> io::Result<Vec<u8>> {
    let malformed = || io::Error::other("the server's answer is not valid LDAP");
    let mut message = vec![0; 2];
    from.read_exact(&mut message).await?;
    message.resize(2 + further_length_bytes(message[1]).min(LENGTH_BYTES_MAX), 0);
    from.read_exact(&mut message[2..]).await?;
    let header = Header::parse(&message).ok_or_else(malformed)?;
    if header.bytes + header.content_bytes > bytes_max {
        return Err(io::Error::other("the server's answer is too large"));
    }
    message.resize(header.bytes + header.content_bytes, 0);
    from.read_exact(&mut message[header.bytes..]).await?;
    if is_bounded(&message) { Ok(message) } else { Err(malformed()) }
}

/// Passes messages on until one breaks a limit or the connection ends.
pub(super) async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut bytes_left: usize,
) -> io::Result<()> {
    loop {
        let message = read(&mut from, bytes_left.min(MESSAGE_BYTES_MAX)).await?;
        bytes_left -= message.len();
        to.write_all(&message).await?;
    }
}

/// Asks the server to start TLS. It reads nothing beyond the response, so no unencrypted byte counts as encrypted.
pub(super) async fn start_tls(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> io::Result<()> {
    stream.write_all(START_TLS).await?;
    let response = read(stream, START_TLS_BYTES_MAX).await?;
    match result_code(&response).as_deref() {
        Some([0]) => Ok(()),
        _ => Err(io::Error::other("the server does not offer it")),
    }
}

fn result_code(response: &[u8]) -> Option<Vec<u8>> {
    let operation = parse_tag(response).ok()?.1.expect_constructed()?.into_iter().nth(1)?;
    operation.match_id(EXTENDED_RESPONSE)?.expect_constructed()?.into_iter().next()?.expect_primitive()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_and_shallow_messages_pass() {
        let nested = |depth: u8| (0..depth).rev().flat_map(|inner| [0x30, inner * 2]).collect::<Vec<u8>>();
        assert!(is_bounded(START_TLS));
        assert!(is_bounded(b"\x30\x84\0\0\0\x03\x02\x01\x01"), "Active Directory pads its lengths");
        assert!(is_bounded(&nested(8)));
        assert!(!is_bounded(&nested(9)));
        assert!((1..START_TLS.len()).all(|end| !is_bounded(&START_TLS[..end])));
        assert!(!is_bounded(b"\x30\x02\x04\x01a"), "an element must end within its parent");
        assert!(!is_bounded(b"\x30\x80\0\0"));
    }
}
