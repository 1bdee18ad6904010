//! Turns bare URLs into links, as Slack does when a message arrives, and lists the links of a text.

use super::{reference, unescaped};

/// The characters that surround bold, italic and struck-through text.
const EMPHASIS: [char; 3] = ['*', '_', '~'];
const SCHEMES: [&str; 2] = ["https://", "http://"];
const WWW: &str = "www.";

/// Puts angle brackets around each `http` or `https` URL that is outside references and code. Returns the text
/// unchanged if the brackets would make it longer than `chars_max`.
pub fn linked(text: &str, chars_max: usize) -> String {
    let out = with_brackets(text, &SCHEMES);
    if out.chars().count() > chars_max { text.to_owned() } else { out }
}

/// Returns the web links outside the code of a stored text, in order. A bare `www.` link gets `https://`.
pub fn urls(text: &str) -> Vec<String> {
    let has_www = || text.as_bytes().windows(WWW.len()).any(|part| part.eq_ignore_ascii_case(WWW.as_bytes()));
    if !text.contains("://") && !has_www() {
        return Vec::new();
    }
    let text = with_brackets(text, &[SCHEMES[0], SCHEMES[1], WWW]);
    let mut urls = Vec::new();
    let mut rest = text.as_str();
    while let Some(at) = rest.find(['<', '`']) {
        rest = &rest[at..];
        if rest.starts_with('`') {
            rest = &rest[code_length(rest).unwrap_or(1)..];
            continue;
        }
        rest = &rest[1..];
        let target = rest.split(['|', '<', '>']).next().unwrap_or_default();
        if SCHEMES.iter().any(|scheme| starts_with(target, scheme)) {
            urls.push(unescaped(target));
        }
    }
    urls
}

fn starts_with(text: &str, prefix: &str) -> bool {
    text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

fn with_brackets(text: &str, prefixes: &[&str]) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    let mut before = ' ';
    let mut open_marks = Vec::new();
    while let Some(next) = rest.chars().next() {
        let url = url_after(rest, before, prefixes, &open_marks);
        let length = match next {
            '<' => reference(rest).map(|inside| inside.len() + 2),
            '`' => code_length(rest),
            _ => url.map(str::len),
        };
        let (taken, remaining) = rest.split_at(length.unwrap_or(next.len_utf8()));
        match url {
            Some(url) if starts_with(url, WWW) => out.extend(["<https://", url, ">"]),
            Some(url) => out.extend(["<", url, ">"]),
            None => out.push_str(taken),
        }
        note_mark(&mut open_marks, before, next);
        before = taken.chars().next_back().unwrap_or(next);
        rest = remaining;
    }
    out
}

/// Keeps track of the emphasis marks that are open in a line.
pub(super) fn note_mark(open_marks: &mut Vec<char>, before: char, next: char) {
    match open_marks.iter().position(|mark| *mark == next) {
        Some(open) => _ = open_marks.swap_remove(open),
        None if EMPHASIS.contains(&next) && !before.is_alphanumeric() => open_marks.push(next),
        None if next == '\n' => open_marks.clear(),
        None => {}
    }
}

/// Returns the web address, with or without a scheme, at the start of a text that follows this character.
pub(super) fn bare_url_at<'a>(text: &'a str, before: char, open_marks: &[char]) -> Option<&'a str> {
    url_after(text, before, &[SCHEMES[0], SCHEMES[1], WWW], open_marks)
}

fn url_after<'a>(text: &'a str, before: char, prefixes: &[&str], open_marks: &[char]) -> Option<&'a str> {
    let url = if before.is_ascii_alphanumeric() { None } else { url_at(text, prefixes, open_marks) };
    url.filter(|url| !(starts_with(url, WWW) && "@./-".contains(before)))
}

/// Returns the length of the code block or code span at the start of a text, if it is closed.
fn code_length(text: &str) -> Option<usize> {
    let fence = if text.starts_with("```") { "```" } else { "`" };
    text[fence.len()..].find(fence).map(|inside| inside + 2 * fence.len())
}

/// Returns the URL at the start of a text, without the punctuation and emphasis marks that follow it.
fn url_at<'a>(text: &'a str, prefixes: &[&str], open_marks: &[char]) -> Option<&'a str> {
    let scheme = prefixes.iter().find(|prefix| starts_with(text, prefix))?;
    if !text[scheme.len()..].starts_with(|c: char| c.is_alphanumeric() || c == '[') {
        return None;
    }
    let mut brackets = 0_usize;
    let end = text.char_indices().find(|&(at, c)| match c {
        '(' | '[' | '{' => {
            brackets += 1;
            false
        }
        ')' | ']' | '}' if brackets > 0 => {
            brackets -= 1;
            false
        }
        '&' => text[at..].starts_with("&lt;") || text[at..].starts_with("&gt;"),
        _ => ends_url(c),
    });
    let url = &text[..end.map_or(text.len(), |(at, _)| at)];
    let url = &url[..words_after_host(&url[scheme.len()..]).map_or(url.len(), |at| scheme.len() + at)];
    Some(url.trim_end_matches(|c| ".,;:!?'".contains(c) || open_marks.contains(&c)))
}

/// Returns where Japanese, Korean or Chinese words follow a host's last label or port, as in `a.exampleを見て`.
fn words_after_host(address: &str) -> Option<usize> {
    let host = address.split(['/', '?', '#']).next()?;
    let at = host.find(|c| matches!(c, '\u{3040}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}'))?;
    let (name, words) = host.split_at(at);
    let is_complete = name.contains(['.', ':']) && name.ends_with(|c: char| c.is_ascii_alphanumeric());
    (is_complete && !words.trim_end_matches('.').contains('.')).then_some(at)
}

fn ends_url(c: char) -> bool {
    // Typographic quotes and dashes, and the punctuation of scripts that put no space after it.
    let is_punctuation =
        matches!(c, '\u{2010}'..='\u{2027}' | '\u{3001}'..='\u{3002}' | '\u{3008}'..='\u{3011}');
    is_punctuation || c.is_whitespace() || c.is_control() || "<>`\"|)]}«»，（）！？：；".contains(c)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn links_bare_urls_without_the_punctuation_around_them() {
        for (sent, stored) in [
            ("see https://a.example/b?c=1&d=2.", "see <https://a.example/b?c=1&d=2>."),
            ("(HTTP://a.example), http://[::1]:80/", "(<HTTP://a.example>), <http://[::1]:80/>"),
            ("(https://a.example/Tea_(meal))", "(<https://a.example/Tea_(meal)>)"),
            (
                "*see https://a.example* https://b.example/x_",
                "*see <https://a.example>* <https://b.example/x_>",
            ),
            ("1 < 2 https://a.example > 3", "1 < 2 <https://a.example> > 3"),
            ("&lt;https://a.example&gt;", "&lt;<https://a.example>&gt;"),
            ("https://a.exampleを見て http://a:80에서.", "<https://a.example>を見て <http://a:80>에서."),
            (
                "https://www.a茶.example/C言語 https://a.コム",
                "<https://www.a茶.example/C言語> <https://a.コム>",
            ),
            ("見てhttps://a.example/茶。次", "見て<https://a.example/茶>。次"),
        ] {
            assert_eq!(linked(sent, 100), stored);
        }
    }

    #[test]
    fn leaves_links_code_and_other_words_alone() {
        for text in [
            "<https://a.example|see https://b.example>",
            "`https://a.example` ```a ` https://b.example```",
            "xhttps://a.example http:// https://.",
        ] {
            assert_eq!(linked(text, 100), text);
        }
        assert_eq!(linked("http://a", 9), "http://a", "the brackets would exceed the limit");
    }

    #[test]
    fn lists_web_links_outside_code() {
        let text =
            "<http://a/?b&amp;c|www.no> `<http://no>` <mailto:no@no> no@www.no (www.d.example), *http://e*";
        assert_eq!(urls(text), ["http://a/?b&c", "https://www.d.example", "http://e"]);
    }

    proptest! {
        #[test]
        fn only_adds_brackets(text in "(http://|[aé<>|`*_&;.() ]){0,20}") {
            let bare = |text: &str| text.replace(['<', '>'], "");
            prop_assert_eq!(bare(&linked(&text, usize::MAX)), bare(&text));
        }
    }
}
