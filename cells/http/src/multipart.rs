//! Opens multipart bodies, including those whose last delimiter lacks the closing `--` (RFC 2046, 5.1.1).

use crate::api::RequestRefusal;
use actors_api::args;
use bytes::Bytes;
use futures::{Stream, StreamExt, future::ready, stream};
use hyper::header::{self, HeaderMap};
use multer::Multipart;
use proto::code;

/// Maximum length of the white space that is ignored after the last delimiter, in bytes.
const PADDING_BYTES_MAX: usize = 64;
const CLOSING_DASHES: Bytes = Bytes::from_static(b"--\r\n");

/// Returns a parser for a body, in which the closing dashes replace any trailing white space. The parser ignores them
/// after a complete delimiter. A part that no delimiter follows may be truncated, and remains an error.
pub(super) fn open(
    chunks: impl Stream<Item = hyper::Result<Bytes>> + Send + 'static,
    boundary: String,
) -> Multipart<'static> {
    let mut padding = Bytes::new();
    let trimmed = chunks.map(move |chunk| chunk.map(|chunk| hold_back_padding(&mut padding, chunk)));
    Multipart::new(trimmed.chain(stream::once(ready(Ok(CLOSING_DASHES)))), boundary)
}

/// Moves a chunk's trailing white space into `padding`, after prepending what was held back from the previous chunk.
fn hold_back_padding(padding: &mut Bytes, chunk: Bytes) -> Bytes {
    let mut chunk = if padding.is_empty() { chunk } else { [&padding[..], &chunk[..]].concat().into() };
    let spaces = chunk.iter().rev().take(PADDING_BYTES_MAX).take_while(|byte| byte.is_ascii_whitespace());
    let end = chunk.len() - spaces.count();
    *padding = chunk.split_off(end);
    chunk
}

/// Returns the content type in a part's headers.
pub(super) fn content_type(headers: &HeaderMap) -> Option<String> {
    headers.get(header::CONTENT_TYPE)?.to_str().ok().map(str::to_owned)
}

/// Returns the text fields of a whole body, skipping files.
pub(super) async fn text_fields(
    kind: &str,
    body: Bytes,
    max: usize,
) -> Result<Vec<(String, String)>, RequestRefusal> {
    let malformed = |_| RequestRefusal::named(code::INVALID_FORM_DATA);
    let boundary = multer::parse_boundary(kind).map_err(malformed)?;
    let mut parts = open(stream::iter([Ok(body)]), boundary);
    let mut fields = Vec::new();
    while let Some(part) = parts.next_field().await.map_err(malformed)? {
        if fields.len() == max {
            let message = format!("more than {max} parts");
            return Err(RequestRefusal::limit(code::INVALID_ARGUMENTS, "args_max", message));
        }
        let name = part.name().unwrap_or_default().to_owned();
        let is_file = part.file_name().is_some();
        let part_type = content_type(part.headers());
        let bytes = part.bytes().await.map_err(malformed)?;
        if !is_file {
            let text = args::part_text(kind, part_type.as_deref(), &bytes).map_err(RequestRefusal::named)?;
            fields.push((name, text));
        }
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn white_space_inside_a_part_survives_any_chunk_size() {
        let content = format!(" a\r\n\r\n{}b \r\n", " ".repeat(2 * PADDING_BYTES_MAX));
        let body = format!("--B\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n{content}\r\n--B\r\n");
        for size in 1..=body.len() {
            let chunks: Vec<_> = body.as_bytes().chunks(size).map(Bytes::copy_from_slice).map(Ok).collect();
            let mut parts = open(stream::iter(chunks), "B".to_owned());
            let read = async {
                let bytes = parts.next_field().await.unwrap().unwrap().bytes().await.unwrap();
                (bytes, parts.next_field().await.unwrap().is_none())
            };
            assert_eq!(read.now_or_never(), Some((Bytes::from(content.clone()), true)), "{size}");
        }
    }
}
