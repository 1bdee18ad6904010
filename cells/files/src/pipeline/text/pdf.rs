//! Reads the text of a PDF file, in the order in which its pages draw it.
//!
//! A PDF has positions instead of spaces and line ends. lopdf's own extraction ignores most of them, and so joins the
//! last word of a line with the first of the next.

use super::PART_BYTES_MAX;
use actors_files::text::TEXT_BYTES_MAX;
use lopdf::content::Content;
use lopdf::{Document, Encoding, LoadOptions, Object, ObjectId};
use std::collections::BTreeMap;

/// A gap within a string of at least this many thousandths of the font size separates words.
const WORD_GAP: f32 = 150.0;

pub(super) fn text(bytes: &[u8]) -> anyhow::Result<String> {
    let options = LoadOptions { max_decompressed_size: Some(PART_BYTES_MAX), ..LoadOptions::default() };
    let document = Document::load_mem_with_options(bytes, options)?;
    let (mut text, mut failure) = (String::new(), None);
    for page in document.page_iter() {
        if text.len() >= TEXT_BYTES_MAX {
            break;
        }
        failure = failure.or(add_page(&document, page, &mut text).err());
    }
    match failure {
        Some(error) if text.is_empty() => Err(error.into()),
        _ => Ok(text),
    }
}

fn add_page(document: &Document, page: ObjectId, text: &mut String) -> lopdf::Result<()> {
    let mut encodings = BTreeMap::new();
    for (name, font) in document.get_page_fonts(page)? {
        if let Ok(encoding) = font.get_font_encoding(document) {
            encodings.insert(name, encoding);
        }
    }
    let content = Content::decode(&document.get_page_content_with_limit(page, PART_BYTES_MAX)?)?;
    // `shown` counts the characters since the last move.
    let (mut encoding, mut size, mut line, mut shown) = (None, 0.0, 0.0, 0);
    for operation in &content.operations {
        let operands = &operation.operands;
        let number = |at: usize| operands.get(at).and_then(|operand| operand.as_float().ok()).unwrap_or(0.0);
        let is_break = match operation.operator.as_str() {
            "Tf" => {
                encoding = operands.first().and_then(|name| encodings.get(name.as_name().ok()?));
                size = number(1).abs();
                false
            }
            // A move along the line separates words if it is longer than the characters before it can be.
            "Td" | "TD" => {
                let width_max = 1.1 * size * std::mem::take(&mut shown) as f32;
                number(1) != 0.0 || number(0) > width_max
            }
            "Tm" => std::mem::replace(&mut line, number(5)) != number(5),
            "T*" | "'" | "\"" | "ET" => true,
            _ => false,
        };
        if is_break && !text.is_empty() && !text.ends_with(' ') {
            text.push(' ');
        }
        if let (Some(encoding), "Tj" | "TJ" | "'" | "\"", Some(operand)) =
            (encoding, operation.operator.as_str(), operands.last())
        {
            let before = text.len();
            add_string(encoding, operand, text);
            shown += text[before..].chars().count();
        }
    }
    Ok(())
}

fn add_string(encoding: &Encoding<'_>, operand: &Object, text: &mut String) {
    match operand {
        Object::String(bytes, _) => {
            text.push_str(&Document::decode_text(encoding, bytes).unwrap_or_default())
        }
        Object::Array(parts) => parts.iter().for_each(|part| add_string(encoding, part, text)),
        gap if gap.as_float().is_ok_and(|gap| gap <= -WORD_GAP) => text.push(' '),
        _ => {}
    }
}
