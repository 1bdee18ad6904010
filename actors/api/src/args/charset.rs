//! Decodes request bodies in the charset that they declare. The default is UTF-8.

use super::media_type;
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use proto::code;
use std::borrow::Cow;

/// Returns the encoding with this name. As in browsers, ISO-8859-1 stands for its superset Windows-1252. ASCII stands
/// for its superset UTF-8, which is what senders that declare it by default really send.
pub(super) fn named(label: Option<&str>) -> Option<&'static Encoding> {
    match label {
        None | Some("us-ascii" | "ascii") => Some(UTF_8),
        Some(label) => Encoding::for_label(label.as_bytes()),
    }
}

/// Like [`named`], for the two charsets that Slack's Web API accepts.
pub(super) fn for_web_api(label: Option<&str>) -> Option<&'static Encoding> {
    named(label).filter(|encoding| [UTF_8, WINDOWS_1252].contains(encoding))
}

/// Returns `None` if the bytes are invalid in this encoding.
pub(super) fn decode<'a>(bytes: &'a [u8], encoding: &'static Encoding) -> Option<Cow<'a, str>> {
    encoding.decode_without_bom_handling_and_without_replacement(bytes)
}

/// Like [`decode`], for a body that may be a file's content. A byte order mark overrides the declared encoding.
pub(super) fn decode_document<'a>(bytes: &'a [u8], declared: &'static Encoding) -> Option<Cow<'a, str>> {
    let (encoding, mark_length) = Encoding::for_bom(bytes).unwrap_or((declared, 0));
    decode(&bytes[mark_length..], encoding)
}

/// Decodes a text part of a multipart body, in the charset of the part's content type or else of the request's.
pub fn part_text(request_type: &str, part_type: Option<&str>, bytes: &[u8]) -> Result<String, &'static str> {
    let label = part_type.and_then(|kind| media_type(kind).1).or_else(|| media_type(request_type).1);
    let encoding = named(label.as_deref()).ok_or(code::INVALID_CHARSET)?;
    decode(bytes, encoding).map(Cow::into_owned).ok_or(code::INVALID_FORM_DATA)
}
