//! Rewrites Mattermost's Markdown as standard Markdown that shows the same. Pure.
//!
//! Mattermost's parser accepts loose fences and shallow nesting, has no link definitions, and finds a bare address
//! before it reads emphasis. A standard parser would drop or change words in each of those cases.

use super::parser;
use crate::markup::links;
use pulldown_cmark::{Event, Parser, Tag};
use std::ops::Range;

/// Maximum length of a language's name after a fence, in bytes.
const LANGUAGE_BYTES_MAX: usize = 20;
/// A list item that is indented by this much more than the previous one is nested in it.
const NESTING_INDENT: usize = 2;
/// The characters of an address that Markdown would not take as they are.
const FORMATTING: [char; 5] = ['*', '_', '~', '\\', '&'];
/// The ends of Mattermost's emoji names for Slack's skin tones. Longer ends precede those that they contain.
const SKIN_TONES: [(&str, u8); 5] = [
    ("_medium_light_skin_tone", 3),
    ("_medium_dark_skin_tone", 5),
    ("_light_skin_tone", 2),
    ("_medium_skin_tone", 4),
    ("_dark_skin_tone", 6),
];

/// Returns the standard Markdown for a text.
pub(super) fn rewrite(text: &str) -> String {
    // The blocks come first, because they decide what is code.
    with_standard_inlines(&with_markdown_links(&with_standard_blocks(text)))
}

/// Rewrites Slack's `<url|label>`, which Mattermost also takes from integrations. Markdown would end it at a space.
pub(super) fn with_markdown_links(text: &str) -> String {
    if !text.contains("<http") {
        return text.to_owned();
    }

    let is_code =
        |(event, _): &(Event<'_>, _)| matches!(event, Event::Code(_) | Event::Start(Tag::CodeBlock(_)));
    let mut code = Parser::new(text).into_offset_iter().filter(is_code).map(|(_, range)| range).peekable();
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for (at, _) in text.match_indices("<http") {
        while code.next_if(|range| range.end <= at).is_some() {}
        let before = &text[copied..at];
        let is_verbatim = code.peek().is_some_and(|range| range.contains(&at))
            || before.ends_with('\\')
            || before.ends_with("](");
        if is_verbatim {
            continue;
        }
        let Some((url, label)) = slack_link_at(&text[at..]) else { continue };

        // After an exclamation mark, the link would be an image.
        match before.strip_suffix('!') {
            Some(start) if !start.ends_with('\\') => out.extend([start, "\\!"]),
            _ => out.push_str(before),
        }
        let shown = label.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]");
        out.extend(["[", &shown, "](<", &url.replace('\\', "\\\\"), ">)"]);
        copied = at + url.len() + label.len() + "<|>".len();
    }
    out + &text[copied..]
}

/// Returns the address and the label of the `<url|label>` at the start of a text.
fn slack_link_at(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_prefix('<')?;
    let end = rest.find(['<', '>', '\n']).filter(|end| rest[*end..].starts_with('>'))?;
    rest[..end].split_once('|').filter(|(url, _)| url.contains("://") && !url.contains(' '))
}

/// Returns Slack's name for an emoji.
pub fn emoji_name(name: &str) -> String {
    let toned = SKIN_TONES
        .iter()
        .find_map(|(end, tone)| Some(format!("{}::skin-tone-{tone}", name.strip_suffix(end)?)));
    toned.unwrap_or_else(|| name.to_owned())
}

/// A line that opens a block of code.
struct Fence<'a> {
    /// The indentation and the marks of quotes before it.
    prefix: &'a str,
    marks: &'a str,
    info: &'a str,
}

impl<'a> Fence<'a> {
    fn of(line: &'a str) -> Option<Self> {
        let rest = line.trim_start_matches([' ', '>']);
        let mark = rest.chars().next().filter(|mark| matches!(mark, '`' | '~'))?;
        let info = rest.trim_start_matches(mark);
        let marks = &rest[..rest.len() - info.len()];

        // With its end on the same line, it is inline code.
        let prefix = &line[..line.len() - rest.len()];
        (marks.len() >= 3 && !info.contains(marks)).then_some(Self { prefix, marks, info: info.trim() })
    }

    fn names_language(&self) -> bool {
        self.info.len() <= LANGUAGE_BYTES_MAX
            && self.info.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+#._-".contains(&byte))
    }

    /// Returns the position of the closing line, and of the marks in it. Marks on a line of their own are preferred.
    fn end_in(&self, lines: &[&str]) -> Option<(usize, usize)> {
        let is_bare = |line: &str| {
            let rest = line.trim_start_matches([' ', '>']).trim_end();
            rest.starts_with(self.marks) && rest.trim_start_matches(&self.marks[..1]).is_empty()
        };
        let at = lines.iter().position(|line| is_bare(line) || line.trim_end().ends_with(self.marks));
        let at = at.or_else(|| lines.iter().position(|line| line.contains(self.marks)))?;
        Some((at, lines[at].rfind(self.marks)?))
    }

    /// Writes the block with both fences on lines of their own. Returns the number of following lines that it takes.
    fn write(&self, following: &[&str], out: &mut Vec<String>) -> Option<usize> {
        let Self { prefix, marks, info } = *self;
        let (end, column) = self.end_in(following)?;
        let last = following[end][..column].trim_end_matches(&marks[..1]);
        let after = following[end][column + marks.len()..].trim();
        let is_loose = !last.trim_start_matches([' ', '>']).is_empty();

        // A longer fence is not ended by one within the code.
        let fence = format!("{prefix}{marks}{}", if is_loose { &marks[..1] } else { "" });
        if self.names_language() && !is_loose {
            out.push(format!("{fence}{info}"));
        } else {
            out.push(fence.clone());
            if !info.is_empty() {
                out.push(format!("{prefix}{info}"));
            }
        }

        out.extend(following[..end].iter().map(|line| (*line).to_owned()));
        if is_loose {
            out.push(last.to_owned());
        }
        out.push(fence);
        if !after.is_empty() {
            out.push(format!("{prefix}{after}"));
        }
        Some(end + 1)
    }
}

/// Returns the indentation of a list item, and the width of its marker with the space after it.
fn list_item(line: &str) -> Option<(usize, usize)> {
    let rest = line.trim_start_matches(' ');
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    let markers: &[&str] = if digits == 0 { &["- ", "* ", "+ "] } else { &[". ", ") "] };
    markers
        .iter()
        .any(|marker| rest[digits..].starts_with(marker))
        .then_some((line.len() - rest.len(), digits + 2))
}

/// An item of a list that has not ended.
struct OpenItem {
    indent: usize,
    /// Its indentation in the result, and that of its content.
    new_indent: usize,
    content_indent: usize,
}

/// Indents an item as far as the content of the item in which it is nested.
fn nested(line: &str, (indent, width): (usize, usize), open: &mut Vec<OpenItem>) -> String {
    let mut new_indent = indent;
    while let Some(closed) = open.pop_if(|item| indent < item.indent + NESTING_INDENT) {
        new_indent = closed.new_indent;
    }
    if let Some(parent) = open.last() {
        new_indent = parent.content_indent;
    }

    open.push(OpenItem { indent, new_indent, content_indent: new_indent + width });
    format!("{}{}", " ".repeat(new_indent), &line[indent..])
}

/// Escapes the start of a line that looks like the definition of a link, which would not be shown.
fn without_definition(line: &str) -> String {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_digit() || " >-*+.)".contains(c));
    let is_definition =
        rest.starts_with('[') && rest.find(']').is_some_and(|end| rest[end..].starts_with("]:"));
    if is_definition { format!("{}\\{rest}", &line[..line.len() - rest.len()]) } else { line.to_owned() }
}

fn with_standard_blocks(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let mut out = Vec::with_capacity(lines.len());
    let mut open = Vec::new();
    // Once a fence has no end, no later one of the same marks has.
    let mut endless = Vec::new();
    let mut at = 0;

    while let Some(line) = lines.get(at) {
        at += 1;
        let is_indented_code = open.is_empty() && line.starts_with("    ");
        if is_indented_code
            && out.last().is_none_or(|last: &String| last.trim().is_empty() || last.starts_with("    "))
        {
            out.push((*line).to_owned());
        } else if let Some(fence) = Fence::of(line) {
            let taken =
                if endless.contains(&fence.marks) { None } else { fence.write(&lines[at..], &mut out) };
            at += taken.unwrap_or(0);
            if taken.is_none() {
                endless.push(fence.marks);
                out.push(format!("{}\\{}", fence.prefix, &line[fence.prefix.len()..]));
            }
        } else if let Some(item) = list_item(line) {
            out.push(nested(&without_definition(line), item, &mut open));
        } else {
            if !line.is_empty() && !line.starts_with(' ') {
                open.clear();
            }
            out.push(without_definition(line));
        }
    }
    out.join("\n")
}

/// Returns the parts of a text that are code or a link's target, in order, and the labels of its links.
fn verbatim_parts(text: &str) -> (Vec<Range<usize>>, Vec<Range<usize>>) {
    let mut verbatim = Vec::new();
    let mut labels = Vec::new();
    for (event, range) in parser(text).into_offset_iter() {
        match event {
            Event::Code(_) | Event::Start(Tag::CodeBlock(_)) => verbatim.push(range),
            Event::Start(Tag::Link { .. } | Tag::Image { .. }) => {
                let label_end = range.start + text[range.clone()].rfind("](").unwrap_or(0);
                labels.push(range.start..label_end);
                verbatim.push(label_end..range.end);
            }
            _ => {}
        }
    }

    verbatim.sort_by_key(|part| part.start);
    (verbatim, labels)
}

fn with_standard_inlines(text: &str) -> String {
    if !text.contains(FORMATTING) && !text.contains("://") {
        return text.to_owned();
    }

    let (verbatim, labels) = verbatim_parts(text);
    let mut verbatim = verbatim.into_iter().peekable();
    let mut labels = labels.into_iter().peekable();
    let mut out = String::with_capacity(text.len());
    let mut open_marks = Vec::new();
    let mut at = 0;
    while let Some(next) = text[at..].chars().next() {
        while verbatim.next_if(|part| part.end <= at).is_some() {}
        while labels.next_if(|label| label.end <= at).is_some() {}
        let rest = &text[at..];
        let before = text[..at].chars().next_back().unwrap_or(' ');

        if let Some(part) = verbatim.next_if(|part| part.start <= at) {
            out.push_str(&text[at..part.end]);
            at = part.end;
        } else if let Some(url) = links::bare_url_at(rest, before, &open_marks) {
            let is_label = labels.peek().is_some_and(|label| label.contains(&at));
            out.push_str(&if is_label { with_escapes(url) } else { protected(url) });
            at += url.len();
        } else if let Some(name) = toned_emoji_at(rest) {
            out.extend([":", &emoji_name(name).replace('_', "\\_"), ":"]);
            at += name.len() + 2;
        } else {
            let is_product =
                next == '*' && before.is_ascii_digit() && rest[1..].starts_with(|c: char| c.is_ascii_digit());
            if is_product {
                out.push('\\');
            } else if next != before {
                links::note_mark(&mut open_marks, before, next);
            }
            out.push(next);
            at += next.len_utf8();
        }
    }
    out
}

fn with_escapes(url: &str) -> String {
    url.chars().flat_map(|c| FORMATTING.contains(&c).then_some('\\').into_iter().chain([c])).collect()
}

/// Returns a bare address in a form in which no part of it is formatting.
fn protected(url: &str) -> String {
    if url.contains("://") {
        format!("<{url}>")
    } else if url.contains(FORMATTING) {
        format!("<https://{url}>")
    } else {
        url.to_owned()
    }
}

/// Returns the name of the emoji at the start of a text, if it has a skin tone.
fn toned_emoji_at(text: &str) -> Option<&str> {
    let rest = text.strip_prefix(':')?;
    let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && !"_+-".contains(c))?;
    (rest[end..].starts_with(':') && rest[..end].ends_with("_skin_tone")).then_some(&rest[..end])
}
