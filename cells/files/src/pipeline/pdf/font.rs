//! Gives the text and the width of a font's character codes (ISO 32000-1, 9.6 to 9.10).

use super::{PART_BYTES_MAX, elements, look_up, standard_widths};
use encoding_rs::{BIG5, EUC_JP, EUC_KR, GBK, SHIFT_JIS};
use lopdf::{Dictionary, Document, Encoding, Object, dictionary};
use std::collections::BTreeMap;

/// The predefined CMaps whose codes are those of a legacy encoding, by a part of their names. The first match counts.
static LEGACY_CMAPS: [(&str, &encoding_rs::Encoding); 5] =
    [("RKSJ", SHIFT_JIS), ("GB", GBK), ("B5", BIG5), ("KSC", EUC_KR), ("EUC", EUC_JP)];

/// How a string divides into codes.
#[derive(Clone, Copy, PartialEq)]
enum Codes {
    OneByte,
    /// Two bytes, which are the glyph's number.
    Identity,
    Utf16,
    Legacy(&'static encoding_rs::Encoding),
}

pub(super) struct Font<'a> {
    name: String,
    codes: Codes,
    encoding: Option<Encoding<'a>>,
    /// The texts that follow from glyph names, in a font without a Unicode map.
    named: BTreeMap<u8, String>,
    /// Ranges of codes by their first code, each with its last code and its width in glyph units.
    widths: BTreeMap<i64, (i64, f32)>,
    default_width: Option<f32>,
    /// A glyph unit, and the height of a line, as fractions of the font size.
    unit: f32,
    pub(super) height: f32,
}

impl<'a> Font<'a> {
    pub(super) fn read(document: &'a Document, font: &'a Dictionary) -> Self {
        let get = |key: &[u8]| look_up(document, font, &[key]);
        let name =
            |key| String::from_utf8_lossy(get(key).and_then(|name| name.as_name().ok()).unwrap_or(b""));
        let descendant = elements(document, get(b"DescendantFonts")).find_map(|font| font.as_dict().ok());
        let cmap = name(b"Encoding");
        let has_map = matches!(get(b"ToUnicode"), Some(Object::Stream(_)));
        let codes = match LEGACY_CMAPS.iter().find(|(part, _)| cmap.contains(part)) {
            _ if descendant.is_none() => Codes::OneByte,
            _ if cmap.starts_with("Uni") || name(b"ToUnicode").starts_with("Identity") => Codes::Utf16,
            Some((_, encoding)) => Codes::Legacy(encoding),
            None => Codes::Identity,
        };

        let encoding = font.get_font_encoding_with_limit(document, PART_BYTES_MAX).ok();
        let mut read = Self {
            name: name(b"BaseFont").into_owned(),
            codes,
            // lopdf falls back to a Latin encoding, which would turn glyph numbers into arbitrary letters.
            encoding: encoding
                .filter(|map| codes == Codes::OneByte || matches!(map, Encoding::UnicodeMapEncoding(_))),
            named: if has_map { BTreeMap::new() } else { named_texts(document, font) },
            widths: BTreeMap::new(),
            default_width: None,
            unit: 0.001,
            height: 1.0,
        };

        if (codes == Codes::Identity || cmap.starts_with("Identity"))
            && let Some(descendant) = descendant
        {
            read.add_composite_widths(document, descendant);
        }
        let first = get(b"FirstChar").and_then(|code| code.as_i64().ok()).unwrap_or(0);
        read.add_widths(first, elements(document, get(b"Widths")));

        // A Type 3 font has units of its own. Its widest glyph is about as wide as a line is high.
        if let Some(unit) = elements(document, get(b"FontMatrix")).find_map(|unit| unit.as_float().ok()) {
            read.unit = unit.abs();
            read.height = read.widths.values().fold(0.0, |widest, (_, width)| width.max(widest)) * read.unit;
        }
        read
    }

    fn add_widths(&mut self, first: i64, widths: impl Iterator<Item = &'a Object>) {
        for (code, width) in (first..i64::MAX).zip(widths) {
            self.widths.insert(code, (code, width.as_float().unwrap_or(0.0)));
        }
    }

    fn add_composite_widths(&mut self, document: &'a Document, font: &'a Dictionary) {
        let number = |object: Option<&Object>| object?.as_float().ok();
        self.default_width = number(look_up(document, font, &[b"DW"])).or(Some(1000.0));
        let mut list = elements(document, look_up(document, font, &[b"W"]));
        while let Some(Object::Integer(first)) = list.next() {
            match list.next() {
                Some(Object::Integer(last)) => {
                    self.widths.insert(*first, (*last, number(list.next()).unwrap_or(0.0)));
                }
                widths => self.add_widths(*first, elements(document, widths)),
            }
        }
    }

    /// Divides a string into the codes of its glyphs.
    pub(super) fn codes<'b>(&self, mut bytes: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
        std::iter::from_fn(move || {
            let length = match (self.codes, bytes.first()?) {
                (Codes::OneByte, _) | (Codes::Legacy(_), ..0x81) => 1,
                (Codes::Legacy(encoding), 0xa0..0xe0) if encoding == SHIFT_JIS => 1,
                (Codes::Utf16, 0xd8..0xdc) => 4,
                _ => 2,
            };
            bytes.split_off(..length)
        })
    }

    /// Returns a code's text, which is empty if the font does not say.
    pub(super) fn text(&self, code: &[u8]) -> String {
        let text = match (self.named.get(&code[0]), &self.encoding, self.codes) {
            (Some(text), ..) => text.clone(),
            (_, Some(encoding), _) => encoding.bytes_to_string(code).unwrap_or_default(),
            (.., Codes::Legacy(encoding)) => encoding.decode_without_bom_handling(code).0.into_owned(),
            (.., Codes::Utf16) => encoding_rs::UTF_16BE.decode_without_bom_handling(code).0.into_owned(),
            _ => String::new(),
        };
        match text.as_str() {
            "\u{fb00}" => "ff".into(),
            "\u{fb01}" => "fi".into(),
            "\u{fb02}" => "fl".into(),
            "\u{fb03}" => "ffi".into(),
            "\u{fb04}" => "ffl".into(),
            "\u{fb05}" | "\u{fb06}" => "st".into(),
            "\0" | "\u{fffd}" => String::new(),
            _ => text,
        }
    }

    /// Returns a code's width as a fraction of the font size.
    pub(super) fn width(&self, code: &[u8], text: &str) -> f32 {
        let number = code.iter().fold(0, |number, byte| number << 8 | i64::from(*byte));
        let listed = self.widths.range(..=number).next_back().filter(|(_, (last, _))| number <= *last);
        match listed.map(|(_, (_, width))| *width).or(self.default_width) {
            Some(width) => width * self.unit,
            None if self.codes == Codes::OneByte => {
                text.chars().map(|c| standard_widths::of(&self.name, c)).sum()
            }
            None if text.is_ascii() => 0.5,
            None => 1.0,
        }
    }
}

/// Reads the glyph names of a font's encoding, or else those in its Type 1 program. lopdf reads only the former, and
/// discards them all if it does not know one.
fn named_texts(document: &Document, font: &Dictionary) -> BTreeMap<u8, String> {
    let mut texts = BTreeMap::new();
    let mut code = 0_u8;
    if !font.has(b"Encoding")
        && let Some(Object::Stream(program)) = look_up(document, font, &[b"FontDescriptor", b"FontFile"])
        && let Ok(program) = program.get_plain_content_with_limit(PART_BYTES_MAX)
    {
        let entry = |entry: &str| {
            let (code, name) = entry.split_once(" put")?.0.split_once('/')?;
            Some((code.trim().parse::<u8>().ok()?, name_text(document, name)?))
        };
        texts.extend(String::from_utf8_lossy(&program).split("dup ").filter_map(entry));
    }
    for entry in elements(document, look_up(document, font, &[b"Encoding", b"Differences"])) {
        if let Ok(name) = entry.as_name() {
            texts.extend(name_text(document, &String::from_utf8_lossy(name)).map(|text| (code, text)));
        }
        code = entry.as_i64().map_or(code.wrapping_add(1), |first| first as u8);
    }
    texts
}

/// Returns the text of a glyph name such as `eacute`, `f_f_i`, `a.sc` or `uni05D0`.
fn name_text(document: &Document, name: &str) -> Option<String> {
    let part_text = |part: &str| {
        if let Some(number) = part.strip_prefix("uni").and_then(|hex| u32::from_str_radix(hex, 16).ok()) {
            return char::from_u32(number).map(String::from);
        }
        // lopdf exposes its list of glyph names only through a font.
        let encoding = dictionary! { "Differences" => vec![0.into(), Object::from(part)] };
        let font = dictionary! { "Type" => "Font", "Encoding" => encoding };
        font.get_font_encoding(document).ok()?.bytes_to_string(&[0]).ok().filter(|text| !text.is_empty())
    };
    name.split('.').next()?.split('_').map(part_text).collect()
}
