//! Parses Slack's query language. Pure: [`resolve`] looks up the names.

pub mod full_names;
pub mod resolve;
#[cfg(test)]
mod tests;
mod text;

use crate::condition::Condition;
use crate::document::tag;
use crate::words::language::Language;
use actors_model::calendar::{self, DAY_US};
use actors_model::time_zone::Zone;
use proto::ts::Micros;
use std::ops::Range;

/// Maximum length of a query, in characters.
pub(crate) const QUERY_CHARS_MAX: usize = 1000;
/// Maximum number of words, phrases and modifiers in a query.
pub const TERMS_MAX: usize = 64;

/// The reason why a query cannot be run. The text is for the person who typed it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The query exceeds a limit.
    #[error("the query is too long: use at most {TERMS_MAX} terms and {QUERY_CHARS_MAX} characters")]
    TooLong,
    /// A modifier has a value that it does not support.
    #[error("{term:?} is not understood: {expected}. To search for this text, put it in quotes")]
    Modifier {
        /// The term as it was typed.
        term: String,
        /// The values that the modifier supports.
        expected: &'static str,
    },
}

/// One requirement of a query. Names are as typed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Term {
    /// A requirement that needs no look-up.
    Condition(Condition),
    /// `from:`, with a user.
    From(String),
    /// `with:`, with a user.
    With(String),
    /// `to:`, with a user.
    To(String),
    /// `in:`, with a channel or a user.
    In(String),
    /// `@name`: a mention of the user, or that word if there is no such user.
    Mention(String),
    /// `is:dm`.
    Direct,
    /// `is:saved` or `has:star`.
    Saved,
}

/// A parsed query.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Query {
    /// The terms that must hold. Of several `in:` or several `from:`, any one suffices.
    pub required: Vec<Term>,
    /// The terms that must not hold.
    pub excluded: Vec<Term>,
}

impl Query {
    /// Parses a query in which a word without quotes also finds its other forms in this language.
    pub fn parse(text: &str, now_us: Micros, zone: &Zone, language: Language) -> Result<Self, QueryError> {
        if text.chars().count() > QUERY_CHARS_MAX {
            return Err(QueryError::TooLong);
        }
        let text = text::with_plain_quotes(text);
        let mut query = Self::default();
        let tokens = tokens(&text);
        if tokens.len() > TERMS_MAX {
            return Err(QueryError::TooLong);
        }
        for token in tokens {
            // `--force` and `->next` are terms.
            match token.strip_prefix('-').filter(|rest| !rest.starts_with(['-', '>'])) {
                Some(rest) => query.excluded.extend(term(rest, now_us, zone, language)?),
                None => query.required.extend(term(token, now_us, zone, language)?),
            }
        }
        if query == Self::default() {
            // The query has only punctuation, which is not searchable.
            query.required.push(Term::Condition(Condition::Any(Vec::new())));
        }
        Ok(query)
    }
}

/// Splits at whitespace outside quotes and `<…>`. A quote that is not closed extends to the end.
fn tokens(text: &str) -> Vec<&str> {
    let mut in_quotes = false;
    let mut bracket_end = 0;
    let mut positions = text.char_indices().map(|(at, _)| at);
    let is_boundary = |char: char| {
        let at = positions.next().unwrap_or_default();
        in_quotes ^= char == '"';
        if text[at..].starts_with("<@") || text[at..].starts_with("<#") {
            bracket_end = text[at..].find('>').map_or(0, |length| at + length);
        }
        char.is_whitespace() && !in_quotes && at > bracket_end
    };
    text.split(is_boundary).map(str::trim).filter(|token| !token.is_empty()).collect()
}

fn term(token: &str, now_us: Micros, zone: &Zone, language: Language) -> Result<Option<Term>, QueryError> {
    // `has::tada:` is a modifier, but `from::parse` is a path.
    let is_modifier = |(name, value): &(&str, &str)| {
        !value.is_empty() && (!value.starts_with(':') || name.eq_ignore_ascii_case("has"))
    };
    let (name, value) = token.split_once(':').filter(is_modifier).unwrap_or_default();
    let name = name.to_ascii_lowercase();
    let value = value.trim_matches('"').trim();

    let unsupported = |expected| QueryError::Modifier { term: token.to_owned(), expected };
    let tagged = |tag: &str| Term::Condition(Condition::tag(tag));
    Ok(Some(match (name.as_str(), value.to_lowercase().as_str()) {
        ("from", _) => Term::From(value.to_owned()),
        ("with", _) => Term::With(value.to_owned()),
        ("to", _) => Term::To(value.to_owned()),
        ("in", _) => Term::In(value.to_owned()),
        ("is", "dm") => Term::Direct,
        ("is", "thread") => tagged(tag::THREADED),
        ("is", "saved") | ("has", "star") => Term::Saved,
        ("is", _) => return Err(unsupported("is: takes dm, thread or saved")),
        ("has", "link") => tagged(tag::LINK),
        ("has", "file") => tagged(tag::FILE),
        ("has", "pin") => tagged(tag::PIN),
        ("has", "reaction") => tagged(tag::REACTION),
        ("has", emoji) if emoji.starts_with(':') => tagged(&tag::reaction(emoji.trim_matches(':'))),
        ("has", _) => return Err(unsupported("has: takes link, file, pin, star, reaction or an :emoji:")),
        (when @ ("before" | "after" | "on" | "during"), date) => {
            let expected =
                "a date is today, yesterday, 2026-12-21, 12/21/2026, 2026-12, 2026 or a month's name";
            let span = local_span(date, now_us, zone).ok_or_else(|| unsupported(expected))?;
            Term::Condition(Condition::Time(match when {
                "before" => 0..span.start,
                "after" => span.end..Micros::MAX,
                _ => span,
            }))
        }
        _ if token.len() > 1 && (token.starts_with('@') || token.starts_with("<@")) => {
            Term::Mention(token.to_owned())
        }
        _ => return Ok(text::condition(token, language).map(Term::Condition)),
    }))
}

/// Each end of the span has its own offset from UTC, so a day may have 23 or 25 hours.
fn local_span(text: &str, now_us: Micros, zone: &Zone) -> Option<Range<Micros>> {
    let span = span(text, Zone::UTC.instant(zone.local(now_us)))?;
    Some(zone.instant(Zone::UTC.local(span.start))..zone.instant(Zone::UTC.local(span.end)))
}

/// Parses a day, month or year. A month's name means its latest occurrence.
fn span(text: &str, now_us: Micros) -> Option<Range<Micros>> {
    const MONTHS: &str =
        "january february march april may june july august september october november december";
    let today = now_us - now_us % DAY_US;
    if let Some((month, _)) =
        (1..).zip(MONTHS.split(' ')).find(|(_, name)| text.len() >= 3 && name.starts_with(text))
    {
        let year = Zone::UTC.local(now_us).year() as u64;
        return calendar::month(year, month)
            .filter(|span| span.start <= now_us)
            .or(calendar::month(year - 1, month));
    }

    match text {
        "today" => Some(today..today + DAY_US),
        "yesterday" => Some(today.checked_sub(DAY_US)?..today),
        _ => {
            let parts: Result<Vec<u64>, _> = text.split(['-', '/']).map(str::parse).collect();
            match parts.ok()?[..] {
                [month @ 0..=12, day, year] if text.contains('/') => calendar::day(year, month, day),
                [year, month, day] => calendar::day(year, month, day),
                [year, month] => calendar::month(year, month),
                [year] => calendar::year(year),
                _ => None,
            }
        }
    }
}
