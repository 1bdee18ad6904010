//! Reads the text of a PDF file.
//!
//! A PDF has positioned glyphs instead of words. [`content`] finds the glyphs of a page, [`lines`] puts them in reading
//! order, and [`joining`] restores the words that a line end has split.

mod content;
mod font;
mod joining;
mod lines;
mod standard_widths;

use super::text::PART_BYTES_MAX;
use actors_files::text::TEXT_BYTES_MAX;
use lopdf::{Dictionary, Document, LoadOptions, Object};

pub(super) fn text(bytes: &[u8]) -> anyhow::Result<String> {
    let options = LoadOptions { max_decompressed_size: Some(PART_BYTES_MAX), ..LoadOptions::default() };
    let document = Document::load_mem_with_options(bytes, options)?;
    let mut reader = content::Reader::new(&document);
    let mut text = joining::Text::default();
    let mut failure = None;
    for page in document.page_iter() {
        failure = failure.or(reader.read_page(page).err());
        for line in lines::of(reader.take_glyphs()) {
            text.add_line(&line);
            if text.size() >= TEXT_BYTES_MAX {
                return Ok(text.finish());
            }
        }
    }
    match failure {
        Some(error) if text.size() == 0 => Err(error),
        _ => Ok(text.finish()),
    }
}

/// Follows a path of keys through nested dictionaries, and through references.
fn look_up<'a>(document: &'a Document, start: &'a Dictionary, path: &[&[u8]]) -> Option<&'a Object> {
    let (first, rest) = path.split_first()?;
    let found = start.get_deref(first, document).ok()?;
    if rest.is_empty() { Some(found) } else { look_up(document, found.as_dict().ok()?, rest) }
}

/// Returns an array's elements, with references resolved. Any other object has none.
fn elements<'a>(document: &'a Document, array: Option<&'a Object>) -> impl Iterator<Item = &'a Object> {
    let all = array.and_then(|array| array.as_array().ok()).into_iter().flatten();
    all.map(|element| document.dereference(element).map_or(element, |(_, target)| target))
}

#[cfg(test)]
mod tests;
