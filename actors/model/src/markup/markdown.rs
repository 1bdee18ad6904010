//! Converts Markdown into Slack's markup. Slack's references, such as `<@U1>`, pass through unless they are escaped or
//! inside code.

use super::{escaped, is_url, linked, literal};
use pulldown_cmark::{CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};
use std::ops::Range;

/// Maximum indentation of a nested list, in levels.
const LIST_INDENT_MAX: usize = 6;
/// A noncharacter that is put inside `<!`, so that the parser does not read a line with `<!here>` as HTML.
const NOT_HTML: char = '\u{fdd0}';

/// Returns the escaped markup for a Markdown text, with its URLs linked.
pub fn from_markdown(markdown: &str) -> String {
    convert(markdown).markup
}

/// A Markdown text in Slack's markup.
pub(super) struct Conversion {
    pub(super) markup: String,
    /// Whether it has what that markup cannot show: a table, a language of code, or emphasis within a word.
    pub(super) is_lossy: bool,
}

pub(super) fn convert(markdown: &str) -> Conversion {
    let source = markdown.replace(NOT_HTML, "").replace("<!", &format!("<{NOT_HTML}!"));
    let options = Options::ENABLE_STRIKETHROUGH | Options::ENABLE_TABLES | Options::ENABLE_TASKLISTS;
    let mut writer = MarkupWriter::default();
    for (event, range) in Parser::new_ext(&source, options).into_offset_iter() {
        writer.write(event, Place { source: &source, range });
    }

    let markup = match writer.out.replace(NOT_HTML, "").trim_end() {
        // Some Markdown, such as a link definition, renders as nothing.
        "" => literal(markdown.trim()),
        text => escaped(&linked(text, usize::MAX)),
    };
    Conversion { markup, is_lossy: writer.is_lossy }
}

/// The part of the source that an event stands for.
struct Place<'a> {
    source: &'a str,
    range: Range<usize>,
}

impl Place<'_> {
    fn text(&self) -> &str {
        &self.source[self.range.clone()]
    }

    /// Returns whether the author escaped the first character.
    fn is_escaped(&self) -> bool {
        self.source[..self.range.start].ends_with('\\') || self.text().starts_with('&')
    }

    /// Returns the author's marks around an emphasis that touches a word. Slack's would be shown as other characters.
    fn marks_in_word(&self, length: usize) -> Option<&str> {
        let touches_word = self.source[..self.range.start].ends_with(char::is_alphanumeric)
            || self.source[self.range.end..].starts_with(char::is_alphanumeric);
        if touches_word { self.text().get(..length) } else { None }
    }

    /// Returns the number that the author has given to a list item.
    fn number(&self) -> Option<u64> {
        self.text().trim_start().split(['.', ')']).next()?.parse().ok()
    }
}

/// An open list with numbers.
#[derive(Clone, Copy)]
struct Numbers {
    next: u64,
    /// The author's number for the previous item.
    written: Option<u64>,
}

#[derive(Default)]
struct MarkupWriter {
    out: String,
    /// The position at which the current quote or list item starts. A block there needs no separator.
    block_start: usize,
    /// The start of each open quote.
    quotes: Vec<usize>,
    /// The start of each open link's label, and its destination.
    links: Vec<(usize, String)>,
    /// Each open list. `None` is one with bullets.
    lists: Vec<Option<Numbers>>,
    /// The number of open headings and strong spans. Slack's bold does not nest.
    bold: usize,
    is_code: bool,
    is_lossy: bool,
}

impl MarkupWriter {
    fn write(&mut self, event: Event<'_>, place: Place<'_>) {
        let marks_in_word = match event {
            Event::Start(Tag::Emphasis) | Event::End(TagEnd::Emphasis) => place.marks_in_word(1),
            Event::Start(Tag::Strong | Tag::Strikethrough)
            | Event::End(TagEnd::Strong | TagEnd::Strikethrough) => place.marks_in_word(2),
            _ => None,
        };
        if let Some(marks) = marks_in_word {
            self.is_lossy = true;
            return self.out.push_str(marks);
        }

        match event {
            Event::Start(Tag::Item) => self.start_item(place.number()),
            Event::Start(tag) => self.start(tag),
            Event::End(tag) => self.end(tag),
            Event::Text(text) if self.is_code || !self.links.is_empty() => self.out.push_str(&literal(&text)),
            Event::Text(text) if place.is_escaped() => {
                let (first, rest) = text.split_at(text.chars().next().map_or(0, char::len_utf8));
                self.out.extend([literal(first).as_str(), rest]);
            }
            Event::InlineHtml(html) if !self.links.is_empty() => self.out.push_str(&literal(&html)),
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => self.out.push_str(&text),
            Event::Code(code) => self.out.extend(["`", literal(&code).as_str(), "`"]),
            Event::SoftBreak | Event::HardBreak => self.out.push('\n'),
            Event::Rule => {
                self.separate();
                self.out.push_str("———");
            }
            Event::TaskListMarker(is_done) => {
                self.out.push_str(if is_done { "☑ " } else { "☐ " });
                self.block_start = self.out.len();
            }
            _ => {}
        }
    }

    fn start(&mut self, tag: Tag<'_>) {
        match tag {
            Tag::Paragraph | Tag::HtmlBlock => self.separate(),
            Tag::Table(_) => {
                self.separate();
                self.is_lossy = true;
            }
            Tag::Heading { .. } => {
                self.separate();
                self.start_bold();
            }
            Tag::BlockQuote(_) => {
                self.separate();
                self.block_start = self.out.len();
                self.quotes.push(self.out.len());
            }
            Tag::CodeBlock(kind) => {
                self.is_lossy |= matches!(kind, CodeBlockKind::Fenced(language) if !language.is_empty());
                self.separate();
                self.out.push_str("```\n");
                self.is_code = true;
            }
            Tag::List(first) => {
                self.separate();
                self.lists.push(first.map(|next| Numbers { next, written: None }));
            }
            Tag::TableRow => self.out.push('\n'),
            Tag::Strong => self.start_bold(),
            Tag::Emphasis => self.out.push('_'),
            Tag::Strikethrough => self.out.push('~'),
            Tag::Link { link_type: LinkType::Email, dest_url, .. } => {
                self.links.push((self.out.len(), format!("mailto:{dest_url}")));
            }
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => {
                self.links.push((self.out.len(), dest_url.into_string()));
            }
            _ => {}
        }
    }

    fn end(&mut self, tag: TagEnd) {
        match tag {
            TagEnd::Heading(_) | TagEnd::Strong => {
                self.bold = self.bold.saturating_sub(1);
                self.out.push_str(if self.bold == 0 { "*" } else { "" });
            }
            TagEnd::BlockQuote(_) => {
                // Slack's quotes do not nest, so only the outermost one is marked.
                if let Some(start) = self.quotes.pop()
                    && self.quotes.is_empty()
                {
                    let quoted = self.out.split_off(start);
                    self.out.extend(["> ", quoted.trim_end().replace('\n', "\n> ").as_str()]);
                }
            }
            TagEnd::CodeBlock => {
                self.out.push_str(if self.out.ends_with('\n') { "```" } else { "\n```" });
                self.is_code = false;
            }
            TagEnd::List(_) => _ = self.lists.pop(),
            TagEnd::TableCell => self.out.push_str(" | "),
            TagEnd::TableHead | TagEnd::TableRow => {
                self.out.truncate(self.out.strip_suffix(" | ").map_or(self.out.len(), str::len));
            }
            TagEnd::Emphasis => self.out.push('_'),
            TagEnd::Strikethrough => self.out.push('~'),
            TagEnd::Link | TagEnd::Image => self.end_link(),
            _ => {}
        }
    }

    fn start_bold(&mut self) {
        self.out.push_str(if self.bold == 0 { "*" } else { "" });
        self.bold += 1;
    }

    /// People refer to steps by their numbers, so the author's stay, unless they repeat one for all items.
    fn start_item(&mut self, written: Option<u64>) {
        self.separate();
        self.out.push_str(&"    ".repeat(self.lists.len().saturating_sub(1).min(LIST_INDENT_MAX)));
        match self.lists.last_mut() {
            Some(Some(numbers)) => {
                let number =
                    if written == numbers.written { numbers.next } else { written.unwrap_or(numbers.next) };
                self.out.push_str(&format!("{number}. "));
                *numbers = Numbers { next: number + 1, written };
            }
            _ => self.out.push_str("• "),
        }
        self.block_start = self.out.len();
    }

    fn end_link(&mut self) {
        let Some((start, url)) = self.links.pop() else { return };
        // An image inside a link leaves only its description.
        if !self.links.is_empty() {
            return;
        }

        let label = self.out.split_off(start);
        let target = literal(&url.replace(' ', "%20").replace('|', "%7C"));
        let link = if is_url(&target) {
            // The parser reads Slack's own `<url|label>` as a link that is its own label.
            if label == literal(&url) {
                format!("<{label}>")
            } else if label.is_empty() {
                format!("<{target}>")
            } else {
                format!("<{target}|{label}>")
            }
        } else if target.is_empty() {
            label
        } else {
            format!("{label} ({target})")
        };
        self.out.push_str(&link);
    }

    /// Starts a block: on a new line inside a list, and after an empty line elsewhere.
    fn separate(&mut self) {
        let separator = if self.lists.is_empty() { "\n\n" } else { "\n" };
        while self.out.len() != self.block_start && !self.out.ends_with(separator) {
            self.out.push('\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn converts_markdown_to_slacks_markup() {
        for (markdown, markup) in [
            ("**a** *b* ~~c~~ `d < e` & f", "*a* _b_ ~c~ `d &lt; e` &amp; f"),
            ("# A **b**\nc\nd\n\ne", "*A b*\n\nc\nd\n\ne"),
            ("[a > b](https://a.example/?c=1&d=2)", "<https://a.example/?c=1&amp;d=2|a &gt; b>"),
            ("<https://a.example> https://b.example [c](d)", "<https://a.example> <https://b.example> c (d)"),
            ("a\n- b\n  - c\n- [x] d\n\n3. e\n4. f", "a\n\n• b\n    • c\n• ☑ d\n\n3. e\n4. f"),
            ("> a\n> b", "&gt; a\n&gt; b"),
            ("```sh\n**a** https://a.example\n```", "```\n**a** https://a.example\n```"),
            ("| a | b |\n|---|---|\n| 1 | 2 |", "a | b\n1 | 2"),
            ("[a]: b", "[a]: b"),
            ("2*3*4 and un**believ**able", "2*3*4 and un**believ**able"),
            ("1. a\n1. b\n7. c", "1. a\n2. b\n7. c"),
        ] {
            assert_eq!(from_markdown(markdown), markup, "{markdown}");
        }
    }

    #[test]
    fn references_pass_unless_they_are_escaped_or_code() {
        let references = "<!here> **a** <@U1> <#C1|tea> <https://a.example|b>";
        assert_eq!(from_markdown(references), references.replace("**", "*"));
        for markdown in ["&lt;!here&gt;", "\\<!here>", "`<!here>`", "```\n<!here>\n```", "[a](!here)"] {
            assert!(!from_markdown(markdown).contains("<!here"), "{markdown}");
        }
    }

    proptest! {
        #[test]
        fn any_input_gives_escaped_markup(markdown in "[-aé1.*_~`#>!<|&\\[\\]()\\\\ \n]{0,40}") {
            let markup = from_markdown(&markdown);
            prop_assert_eq!(escaped(&markup), markup);
        }
    }
}
