//! Reads the text of Office Open XML and OpenDocument files, which are ZIP archives of XML parts.

use super::PART_BYTES_MAX;
use actors_files::text::TEXT_BYTES_MAX;
use quick_xml::{Reader, escape::resolve_xml_entity, events::Event};
use std::io::{BufReader, Cursor, Read};
use zip::ZipArchive;

/// The starts of the names of the parts that hold text, most important first.
const PARTS: [&str; 11] = [
    "content.xml",
    "word/document",
    "word/footnotes",
    "word/endnotes",
    "word/header",
    "word/footer",
    "word/comments",
    "ppt/slides/slide",
    "ppt/notesSlides/",
    "xl/sharedStrings",
    "xl/worksheets/sheet",
];
/// The elements that separate words: paragraphs, headings, cells, tabs, breaks and spaces.
const SEPARATORS: [&str; 9] = ["p", "h", "si", "c", "tab", "br", "cr", "s", "line-break"];
/// The elements that interrupt a paragraph with text of their own: notes and their marks, comments, frames and ruby.
const INSERTS: [&str; 11] = [
    "note",
    "note-ref",
    "footnoteReference",
    "endnoteReference",
    "annotation",
    "creator",
    "frame",
    "desc",
    "txbxContent",
    "ruby-text",
    "rt",
];
/// The elements whose content readers do not see: deleted text, field codes, formulas, positions and duplicates.
const HIDDEN: [&str; 9] =
    ["delText", "tracked-changes", "instrText", "f", "posOffset", "align", "attrName", "rPh", "Fallback"];

pub(super) fn text(bytes: &[u8]) -> anyhow::Result<String> {
    let mut archive = ZipArchive::new(Cursor::new(bytes))?;
    let mut parts = Vec::new();
    for (entry, name) in archive.file_names_raw().enumerate() {
        let rank = PARTS.iter().position(|start| name.starts_with(start.as_bytes()));
        if name.ends_with(b".xml")
            && let Some(rank) = rank
        {
            // The length puts `slide2` before `slide10`.
            parts.push((rank, name.len(), name.to_vec(), entry));
        }
    }
    parts.sort_unstable();

    let mut text = String::new();
    let mut failure = None;
    for (.., entry) in parts {
        if text.len() >= TEXT_BYTES_MAX {
            break;
        }
        failure = failure.or(add_part(archive.by_index(entry)?.take(PART_BYTES_MAX as u64), &mut text).err());
    }
    match failure {
        Some(error) if text.is_empty() => Err(error),
        _ => Ok(text),
    }
}

fn add_part(part: impl Read, text: &mut String) -> anyhow::Result<()> {
    let mut reader = Reader::from_reader(BufReader::new(part));
    let mut buffer = Vec::new();
    // The depth within a hidden element. A cell that refers to a shared string holds only that string's number.
    let mut hidden = 0_usize;
    while text.len() < TEXT_BYTES_MAX {
        buffer.clear();
        let event = reader.read_event_into(&mut buffer)?;

        let name = match &event {
            Event::Start(element) | Event::Empty(element) => element.local_name().into_inner(),
            Event::End(element) => element.local_name().into_inner(),
            _ => "",
        };
        if (SEPARATORS.contains(&name) || INSERTS.contains(&name)) && !text.is_empty() && !text.ends_with(' ')
        {
            text.push(' ');
        }

        match event {
            Event::Eof => break,
            Event::Start(element) => {
                let is_shared = element.local_name().into_inner() == "c"
                    && element.try_get_attribute("t")?.is_some_and(|kind| kind.value == "s");
                hidden += usize::from(
                    hidden > 0 || is_shared || HIDDEN.contains(&element.local_name().into_inner()),
                );
            }
            Event::End(_) => hidden = hidden.saturating_sub(1),
            _ if hidden > 0 => {}
            Event::Text(piece) => text.push_str(&piece),
            Event::CData(piece) => text.push_str(&piece),
            Event::GeneralRef(reference) => match reference.resolve_char_ref()? {
                Some(character) => text.push(character),
                None => text.push_str(resolve_xml_entity(&reference).unwrap_or(" ")),
            },
            _ => {}
        }
    }
    Ok(())
}
