//! Reads a page's title, description and image from its Open Graph, Twitter and plain HTML tags, in any charset.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;
use html5gum::{DefaultEmitter, Token, Tokenizer};
use std::collections::BTreeMap;
use url::Url;

pub(super) const TITLE_CHARS_MAX: usize = 200;
pub(super) const TEXT_CHARS_MAX: usize = 400;
/// The keys of [`tags`] that do not come from a `meta` element.
const TITLE: &str = "<title>";
const BASE: &str = "<base>";
const OEMBED: &str = "<link>";
/// The types of a link to an oEmbed description in JSON.
const OEMBED_TYPES: [&str; 2] = ["application/json+oembed", "text/json+oembed"];

pub(super) struct Page {
    pub(super) title: String,
    pub(super) text: String,
    /// The URLs of its image, best first.
    pub(super) images: Vec<Url>,
    pub(super) oembed: Option<Url>,
}

/// Reads a page, which may be truncated. Its title may be empty.
pub(super) fn read(bytes: &[u8], content_type: &str, url: &str) -> Page {
    // `decode` lets a byte order mark override the encoding.
    let tags = tags(&encoding(bytes, content_type).decode(bytes).0);
    let first = |names: [&str; 3]| names.into_iter().find_map(|name| tags.get(name)).map(String::as_str);
    let title = one_line(first(["og:title", "twitter:title", TITLE]).unwrap_or_default(), TITLE_CHARS_MAX);
    let text = first(["og:description", "twitter:description", "description"]).unwrap_or_default();
    let url = Url::parse(url).ok();
    let is_https = url.as_ref().is_some_and(|url| url.scheme() == "https");
    let base = tags.get(BASE).and_then(|base| url.as_ref()?.join(base).ok()).or(url);
    let resolved = |link: &str| base.as_ref()?.join(link).ok();
    let images =
        first(["og:image", "og:image:url", "twitter:image"]).and_then(resolved).into_iter().collect();
    let mut oembed = tags.get(OEMBED).and_then(|link| resolved(link));
    // YouTube has linked to a plain URL that it then refuses.
    if let Some(link) = oembed.as_mut().filter(|link| is_https && link.scheme() == "http") {
        let _ = link.set_scheme("https"); // cannot fail for these two schemes
    }
    Page { title, text: one_line(text, TEXT_CHARS_MAX), images, oembed }
}

/// Chooses the encoding by the header, then by the page's own declaration, then by its bytes.
fn encoding(bytes: &[u8], content_type: &str) -> &'static Encoding {
    let declared = || {
        let tags = tags(&String::from_utf8_lossy(bytes));
        let named = tags.get("charset").and_then(|label| Encoding::for_label(label.as_bytes()));
        // A declaration that is readable as ASCII cannot be right about UTF-16.
        named.or_else(|| charset_in(tags.get("content-type")?)).map(Encoding::output_encoding)
    };
    charset_in(content_type).or_else(declared).unwrap_or_else(|| {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Allow);
        detector.feed(bytes, false);
        detector.guess(None, Utf8Detection::Allow)
    })
}

fn charset_in(content_type: &str) -> Option<&'static Encoding> {
    let lower = content_type.to_ascii_lowercase();
    let label = lower.split_once("charset")?.1.split(';').next()?;
    Encoding::for_label(label.trim_matches(['=', '"', '\'', ' ']).as_bytes())
}

/// Returns the first value of each `meta` name, and the first title, base URL and oEmbed link.
fn tags(html: &str) -> BTreeMap<String, String> {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut tags = BTreeMap::new();
    let mut title = None::<Vec<u8>>;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut add = |name: &str, value: Option<String>| {
        if let Some(value) = value.filter(|value| !value.trim().is_empty()) {
            tags.entry(name.to_ascii_lowercase()).or_insert(value);
        }
    };

    for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
        match token {
            Token::StartTag(tag) => {
                let attribute =
                    |name: &str| tag.attributes.get(name.as_bytes()).map(|value| text(value.as_slice()));
                match tag.name.as_slice() {
                    b"title" => title = Some(Vec::new()),
                    b"base" => add(BASE, attribute("href")),
                    b"link" => {
                        let kind = attribute("type").unwrap_or_default().to_ascii_lowercase();
                        if OEMBED_TYPES.contains(&kind.trim()) {
                            add(OEMBED, attribute("href"));
                        }
                    }
                    b"meta" => {
                        add("charset", attribute("charset"));
                        for name in ["property", "name", "http-equiv"].into_iter().filter_map(attribute) {
                            add(&name, attribute("content"));
                        }
                    }
                    _ => {}
                }
            }
            Token::String(piece) => {
                title.iter_mut().for_each(|title| title.extend_from_slice(piece.as_slice()))
            }
            Token::EndTag(_) => add(TITLE, title.take().as_deref().map(text)),
            _ => {}
        }
    }
    tags
}

/// Resolves the character references in a text.
pub(super) fn unescaped(text: &str) -> String {
    tags(&format!("<title>{}</title>", text.replace('<', "&lt;"))).remove(TITLE).unwrap_or_default()
}

/// Collapses white space, removes the characters that control a terminal or reorder text, and shortens the result.
pub(super) fn one_line(text: &str, chars_max: usize) -> String {
    let is_shown =
        |c: &char| !c.is_control() && !matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut chars =
        text.split_whitespace().flat_map(|word| " ".chars().chain(word.chars())).skip(1).filter(is_shown);
    let mut line: String = chars.by_ref().take(chars_max).collect();
    line.extend(chars.next().map(|_| '…'));
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::{GBK, KOI8_R, SHIFT_JIS, UTF_8, WINDOWS_1251};

    const URL: &str = "https://a.example/b/c";

    #[test]
    fn decodes_declared_and_undeclared_charsets() {
        for (encoding, header, head, title) in [
            (SHIFT_JIS, "; charset=\"shift_jis\"", "<meta charset=utf-8>", "お茶"),
            (GBK, "", "<META CHARSET='GB2312'>", "绿茶"),
            (
                KOI8_R,
                "; charset=none",
                "<meta http-equiv=Content-Type content='text/html; charset=koi8-r'>",
                "Чай",
            ),
            (WINDOWS_1251, "", "", "Как правильно заваривать зелёный чай"),
            (UTF_8, "", "<meta charset=utf-16>", "Thé"),
            (UTF_8, "; charset=latin1", "\u{feff}", "Thé"),
            (UTF_8, "", "", "شاي"),
        ] {
            let html = format!("{head}<title>{title}</title>");
            assert_eq!(read(&encoding.encode(&html).0, &format!("text/html{header}"), URL).title, title);
        }
        let wide: Vec<u8> = "\u{feff}<title>Thé</title>".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read(&wide, "text/html", URL).title, "Thé");
    }

    #[test]
    fn reads_the_tags_that_a_browser_sees() {
        let html = format!(
            "<!-- <title>no</title> --><script>'<meta property=og:title content=no>'</script><base href=/d/>
            <meta property=og:title content=' '><title>\n Tea &amp;\u{202e} <b>cake </title><svg><title>no</title></svg>
            <meta name=description content=no><meta property=og:description content={}>
            <meta name=twitter:image content='e.png?f&amp;g'><meta name=",
            "é".repeat(999)
        );
        let page = read(html.as_bytes(), "text/html", URL);
        assert_eq!((page.title.as_str(), page.text), ("Tea & <b>cake", "é".repeat(TEXT_CHARS_MAX) + "…"));
        assert_eq!(page.images[0].as_str(), "https://a.example/d/e.png?f&g");
        assert_eq!(read(b"<p>Tea", "text/html", URL).title, "");
    }

    #[test]
    fn a_page_on_https_gets_its_oembed_description_by_https() {
        let html = b"<link type=text/xml+oembed href=no><link type=Text/JSON+oEmbed href='http://b.example/?c&amp;d'>";
        assert_eq!(read(html, "text/html", URL).oembed.unwrap().as_str(), "https://b.example/?c&d");
    }
}
