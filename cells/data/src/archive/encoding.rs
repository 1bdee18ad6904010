//! Decodes folder names and JSON files that other programs have saved in another encoding.

use actors_model::nesting::{STORED_DEPTH_MAX, flattened};
use encoding_rs::Encoding;
use encoding_rs_io::DecodeReaderBytesBuilder;
use oem_cp::code_table::{DECODING_TABLE_CP_MAP, ENCODING_TABLE_CP_MAP};
use serde_json::Value;
use std::io::{self, BufRead, BufReader, Read};

/// The Windows and Unix encodings of file names. A ZIP archive does not record which one it uses.
const ENCODINGS: &str = "shift_jis euc-jp gb18030 big5 euc-kr windows-874 windows-1250 windows-1251 windows-1252 \
                         windows-1253 windows-1254 windows-1255 windows-1256 windows-1257 windows-1258 iso-8859-2 \
                         koi8-r macintosh";
/// The DOS code pages in which Windows writes the names in a ZIP archive.
const CODE_PAGES: [u16; 10] = [437, 720, 737, 775, 850, 852, 855, 857, 862, 866];
/// Length of a JSON escape such as `\u00e9`.
const ESCAPE_BYTES: usize = 6;

fn encodings() -> impl Iterator<Item = &'static Encoding> {
    ENCODINGS.split_whitespace().filter_map(|label| Encoding::for_label(label.as_bytes()))
}

/// Returns the texts that a name may stand for, if it is not plain UTF-8.
pub(super) fn readings(name: &[u8]) -> Vec<String> {
    let decoded = encodings().filter_map(|of| of.decode_without_bom_handling_and_without_replacement(name));
    let mut readings: Vec<String> = decoded.map(String::from).collect();
    let tables = CODE_PAGES.iter().filter_map(|page| DECODING_TABLE_CP_MAP.get(page));
    readings.extend(tables.filter_map(|table| table.decode_string_checked(name)));
    if let Ok(garbled) = std::str::from_utf8(name) {
        // A program that unpacked the archive may have read UTF-8 names in its own encoding.
        let tables = CODE_PAGES.iter().filter_map(|page| ENCODING_TABLE_CP_MAP.get(page));
        let dos = tables.filter_map(|table| oem_cp::encode_string_checked(garbled, table));
        let windows = encodings().map(|of| of.encode(garbled)).filter(|(.., lossy)| !lossy);
        let originals = dos.chain(windows.map(|(bytes, ..)| bytes.into_owned()));
        readings.extend(originals.filter_map(|bytes| String::from_utf8(bytes).ok()));
    }
    readings
}

/// Returns a JSON file as UTF-8 without a byte order mark. The file may be in UTF-8 or UTF-16.
pub(super) fn utf8_reader(file: impl Read) -> io::Result<impl Read> {
    let mut file = BufReader::new(file);
    // JSON starts with an ASCII character, so a zero byte reveals UTF-16 that has no mark.
    let unmarked = match file.fill_buf()? {
        [0, ..] => Some(encoding_rs::UTF_16BE),
        [_, 0, ..] => Some(encoding_rs::UTF_16LE),
        _ => None,
    };
    let mut builder = DecodeReaderBytesBuilder::new();
    Ok(BufReader::new(builder.encoding(unmarked).utf8_passthru(true).strip_bom(true).build(file)))
}

/// Parses one item of a list. Half of a surrogate pair, as left by a text that was cut inside an emoji, becomes U+FFFD.
/// Fields that are nested deeper than an export writes them are [`flattened`].
pub(super) fn parse_item(json: &str) -> serde_json::Result<Value> {
    let json = flattened(json, STORED_DEPTH_MAX + 1);
    serde_json::from_str(&json).or_else(|_| serde_json::from_str(&without_lone_surrogates(&json)))
}

fn without_lone_surrogates(json: &str) -> String {
    let unit =
        |at: usize| u16::from_str_radix(json.get(at..at + ESCAPE_BYTES)?.strip_prefix("\\u")?, 16).ok();
    let mut repaired = json.to_owned();
    let mut at = 0;
    while let Some(offset) = json.get(at..).and_then(|rest| rest.find('\\')) {
        at += offset;
        at += match (unit(at), unit(at + ESCAPE_BYTES)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => 2 * ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                repaired.replace_range(at..at + ESCAPE_BYTES, "\\ufffd");
                ESCAPE_BYTES
            }
            _ => 2,
        };
    }
    repaired
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_names_in_legacy_encodings() {
        assert_eq!(encodings().count(), ENCODINGS.split_whitespace().count());
        let names: [(&[u8], &str); 6] = [
            (b"\x89\x63\x8b\xc6\x95\x94", "営業部"),
            (b"b\x81ro", "büro"),
            (b"b\xfcro", "büro"),
            (b"\xa4\xa0", "да"),
            ("b├╝ro".as_bytes(), "büro"),
            ("bÃ¼ro".as_bytes(), "büro"),
        ];
        for (name, expected) in names {
            assert!(readings(name).iter().any(|reading| reading == expected), "{name:?}");
        }
    }

    #[test]
    fn reads_utf8_and_utf16_with_and_without_a_mark() {
        for text in ["[\"é😀\"]", "\u{feff}[\"é😀\"]"] {
            let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes(), &little, &big] {
                assert_eq!(
                    io::read_to_string(utf8_reader(bytes).unwrap()).unwrap(),
                    "[\"é😀\"]",
                    "{bytes:?}"
                );
            }
        }
    }

    #[test]
    fn replaces_only_lone_surrogates() {
        let parsed = parse_item(r#""\ud83d\ude00 \\ud83d \ude00 \ud83d""#).unwrap();
        assert_eq!(parsed, "😀 \\ud83d \u{fffd} \u{fffd}");
    }
}
