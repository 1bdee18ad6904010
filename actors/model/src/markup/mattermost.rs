//! Reads Mattermost's dialect of Markdown, in which `@name` is a mention and `~name` a link to a channel.

use super::from_markdown;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::ops::Range;

/// Maximum length of a name, in bytes. It is Mattermost's limit for users and for channels.
const NAME_BYTES_MAX: usize = 64;
/// The mentions of many people, and their references.
const BROADCASTS: [(&str, &str); 3] = [("all", "<!channel>"), ("channel", "<!channel>"), ("here", "<!here>")];

/// Takes `@` or `~` and a name in lower case, and returns the id of that user or conversation.
type Resolve<'a> = &'a dyn Fn(char, &str) -> Option<String>;

/// Returns the escaped markup for a message from Mattermost.
pub fn from_mattermost(text: &str, resolve: Resolve<'_>) -> String {
    from_markdown(&with_references(text, resolve))
}

/// Returns whether Markdown has a table, which Slack's markup cannot show.
pub fn has_table(markdown: &str) -> bool {
    parser(markdown).any(|event| matches!(event, Event::Start(Tag::Table(_))))
}

/// Returns standard Markdown, with a reference for each known name outside code and links.
pub fn with_references(text: &str, resolve: Resolve<'_>) -> String {
    let text = &with_markdown_links(text);
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for prose in prose_of(text) {
        let mut at = prose.start;
        for word in text[prose].split_inclusive(char::is_whitespace) {
            let start = at;
            at += word.len();
            // A URL's path may have either character.
            let before_url = word.find("://").or_else(|| word.find("www.")).unwrap_or(word.len());
            for (offset, sigil) in word[..before_url].char_indices().filter(|(_, c)| matches!(c, '@' | '~')) {
                let place = start + offset;
                let follows_word =
                    text[..place].ends_with(|c: char| c.is_ascii_alphanumeric() || "\\</".contains(c));
                if place < copied || follows_word {
                    continue;
                }
                if let Some((reference, length)) = reference(sigil, &word[offset + 1..], resolve) {
                    out.extend([&text[copied..place], &reference]);
                    copied = place + 1 + length;
                }
            }
        }
    }
    out + &text[copied..]
}

/// Rewrites Slack's `<url|label>`, which Mattermost also takes from integrations. Markdown would end it at a space.
fn with_markdown_links(text: &str) -> String {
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
        let rest = &text[at + 1..];
        let inside =
            rest.find(['<', '>', '\n']).filter(|end| rest[*end..].starts_with('>')).map(|end| &rest[..end]);
        if let Some((url, label)) = inside.and_then(|inside| inside.split_once('|'))
            && !code.peek().is_some_and(|range| range.contains(&at))
            && !url.contains(' ')
        {
            let shown = label.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]");
            out.extend([&text[copied..at], "[", &shown, "](<", url, ">)"]);
            copied = at + url.len() + label.len() + "<|>".len();
        }
    }
    out + &text[copied..]
}

fn parser(markdown: &str) -> Parser<'_> {
    Parser::new_ext(
        markdown,
        Options::ENABLE_STRIKETHROUGH | Options::ENABLE_TABLES | Options::ENABLE_TASKLISTS,
    )
}

/// Returns the parts of the source that are neither code nor a link. The parser splits a text at each character that
/// might have been formatting, such as the `_` in a name, so adjacent parts are joined.
fn prose_of(markdown: &str) -> Vec<Range<usize>> {
    let mut parts: Vec<Range<usize>> = Vec::new();
    let mut depth = 0_usize;
    for (event, range) in parser(markdown).into_offset_iter() {
        match event {
            Event::Start(Tag::CodeBlock(_) | Tag::Link { .. } | Tag::Image { .. }) => depth += 1,
            Event::End(TagEnd::CodeBlock | TagEnd::Link | TagEnd::Image) => depth = depth.saturating_sub(1),
            Event::Text(_) | Event::Html(_) if depth == 0 => match parts.last_mut() {
                Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
                _ => parts.push(range),
            },
            _ => {}
        }
    }
    parts
}

/// Returns the reference for the name at the start of a text, and the name's length. Punctuation at its end belongs to
/// the name only if that name exists.
fn reference(sigil: char, text: &str, resolve: Resolve<'_>) -> Option<(String, usize)> {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)).unwrap_or(text.len());
    let whole = text[..end].to_ascii_lowercase();
    // This is the name of a package, such as `@all/core`.
    let is_scope = text[end..].starts_with('/');
    let mut name = &whole[..end.min(NAME_BYTES_MAX.max(whole.trim_end_matches(['.', '_', '-']).len()))];
    while (1..=NAME_BYTES_MAX).contains(&name.len()) {
        let broadcast = BROADCASTS.iter().find(|(word, _)| sigil == '@' && !is_scope && *word == name);
        let found = match broadcast {
            Some((_, reference)) => Some((*reference).to_owned()),
            None => resolve(sigil, name).map(|id| format!("<{}{id}>", if sigil == '@' { '@' } else { '#' })),
        };
        if let Some(found) = found {
            return Some((found, name.len()));
        }
        name = name.strip_suffix(['.', '_', '-'])?;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::markup::escaped;
    use proptest::prelude::*;

    fn convert(text: &str) -> String {
        from_mattermost(text, &|sigil, name| match (sigil, name) {
            ('@', "ada" | "a") => Some("U1".to_owned()),
            ('@', "bo_b.k") => Some("U2".to_owned()),
            ('~', "town-square") => Some("C1".to_owned()),
            _ => None,
        })
    }

    #[test]
    fn known_names_become_references() {
        for (text, markup) in [
            ("@Ada, @bo_b.k... (@ada) @nobody", "<@U1>, <@U2>... (<@U1>) @nobody"),
            ("@all see ~town-square. ~other @here", "<!channel> see <#C1>. ~other <!here>"),
            ("# Hi @ada\n**@ada** _@ada_ ~~@ada~~", "*Hi <@U1>*\n\n*<@U1>* _<@U1>_ ~<@U1>~"),
            ("こんにちは@adaさん", "こんにちは<@U1>さん"),
            ("| who |\n|---|\n| @ada |", "who\n<@U1>"),
            ("<https://a.example/1|Ping @all [now]>", "<https://a.example/1|Ping @all [now]>"),
            ("| a |\n|---|\n| <https://a.example|b> |", "a\n<https://a.example|b>"),
            ("<!channel> @ada", "<!channel> <@U1>"),
        ] {
            assert_eq!(convert(text), markup, "{text}");
        }
    }

    #[test]
    fn code_links_and_addresses_stay_literal() {
        for text in [
            "`@ada ~town-square`",
            "```\n@all **@ada**\n```",
            "    @all",
            "[@ada](https://a.example/@ada)",
            "https://a.example/?to=@ada,~town-square",
            "me@ada",
            "npm i @all/core",
            "`<https://a.example|a b>`",
            "\\@all",
            "@adam @allison",
        ] {
            assert_eq!(convert(text), from_markdown(text), "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_input_gives_escaped_markup(text in "[-aé@.*_~`#>!<|&:/\\[\\]()\\\\ \t\n]{0,40}") {
            let markup = convert(&text);
            prop_assert_eq!(escaped(&markup), markup);
        }
    }
}
