//! The quotes, words and phrases of a query.

use crate::condition::Condition;
use crate::words::language::Language;
use crate::words::{self, korean};
use crate::{document, stems};

/// The families of quotation marks. Languages differ in which mark of a family opens a quotation.
const QUOTES: [&str; 7] = ["\"“”„‟＂〝〞〟⹂❝❞", "«»", "‹›", "「」｢｣﹁﹂", "『』﹃﹄", "《》", "〈〉"];
/// The marks that are also apostrophes. They quote only as a pair around whole words.
const SINGLE_QUOTES: &str = "'‘’‚‛＇❛❜";

/// Replaces the marks around each quotation by `"`. A quotation that is not closed extends to the end.
pub(super) fn with_plain_quotes(query: &str) -> String {
    let mut plain = String::new();
    let mut rest = query.chars();
    while let Some(mark) = rest.next() {
        let starts_term =
            plain.chars().next_back().is_none_or(|last| last.is_whitespace() || "-:".contains(last));
        let Some(length) = quotation_length(mark, rest.as_str(), starts_term) else {
            plain.push(if mark == '＊' { '*' } else { mark });
            continue;
        };
        let (quotation, after) = rest.as_str().split_at(length);
        plain.extend([if plain.ends_with('"') { " \"" } else { "\"" }, &quotation.replace('"', " "), "\""]);
        rest = after.chars();
        rest.next();
    }
    plain
}

/// Returns how many bytes of the following text a mark quotes, or `None` if it opens no quotation.
fn quotation_length(mark: char, text: &str, starts_term: bool) -> Option<usize> {
    let family_of = |mark: char| QUOTES.into_iter().find(|family| family.contains(mark));
    if starts_term && SINGLE_QUOTES.contains(mark) {
        let mut marks = text.match_indices(|char| SINGLE_QUOTES.contains(char));
        return marks
            .find(|(at, mark)| !text[at + mark.len()..].starts_with(char::is_alphanumeric))
            .map(|(at, _)| at);
    }
    let family = family_of(mark)?;
    let end = text.find(|char| family.contains(char)).or_else(|| text.find(|char| family_of(char).is_some()));
    Some(end.unwrap_or(text.len()))
}

/// Returns the condition for a word or phrase, or `None` if it has no searchable character.
pub(super) fn condition(token: &str, language: Language) -> Option<Condition> {
    let token = document::with_channel_names(token);
    let mut words = Vec::new();
    let spellings = words::append(&token, &mut words);
    let (last, others) = words.split_last()?;

    let longer_number = || with_prefix(others, format!("{last}."));
    if let Some(start) = token.trim_end_matches('"').strip_suffix('*') {
        let is_open_number =
            start.ends_with('.') && last.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        return Some(if is_open_number { longer_number() } else { with_prefix(others, last.clone()) });
    }

    let exact = Condition::Phrase(words.clone());
    if token.contains('"') {
        return Some(exact);
    }
    let other_form = match (others, dots(last)) {
        // The version 3.11 includes 3.11.4, and v1.2.3 is 1.2.3.
        (_, 1) => Some(longer_number()),
        ([v], 2..) if v == "v" => Some(Condition::Phrase(vec![last.clone()])),
        ([], _) if language.applies_to(last) => {
            return Some(stems::any_form(language, last, spellings.first().copied()));
        }
        _ => korean::without_particle(&words).map(|noun| Condition::Phrase(noun.to_vec())),
    };
    Some(match other_form {
        Some(other_form) => Condition::Any(vec![exact, other_form]),
        None => exact,
    })
}

fn dots(word: &str) -> usize {
    word.matches('.').count()
}

fn with_prefix(words: &[String], prefix: String) -> Condition {
    let prefix = Condition::Prefix(prefix);
    if words.is_empty() { prefix } else { Condition::All(vec![Condition::Phrase(words.to_vec()), prefix]) }
}
