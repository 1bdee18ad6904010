//! Tests of the query parser.

use super::*;
use crate::words;

/// 2026-12-21, 06:20:00 UTC.
const NOW: Micros = 1_797_834_000_000_000;

fn parse(text: &str) -> Result<Query, QueryError> {
    Query::parse(text, NOW, &Zone::UTC, Language::NONE)
}

fn phrase(text: &str) -> Term {
    Term::Condition(Condition::Phrase(words::texts(text)))
}

#[test]
fn a_time_is_a_day_a_month_or_a_year() {
    let of = |text| span(text, NOW).map(|span| (span.start / 1_000_000, span.end / 1_000_000));
    let day = (1_797_811_200, 1_797_897_600);
    for text in ["today", "2026-12-21", "2026/12/21", "12/21/2026"] {
        assert_eq!(of(text), Some(day), "{text}");
    }
    assert_eq!(of("yesterday"), Some((day.0 - 86_400, day.0)));
    assert_eq!(of("2024-02"), Some((1_706_745_600, 1_709_251_200)));
    assert_eq!(of("2024-02-29"), Some((1_709_164_800, 1_709_251_200)));
    assert_eq!(of("1970"), Some((0, 31_536_000)));
    assert_eq!(of("march"), of("2026-03"));
    for not in ["", "tea", "2026-13", "2026-1-0", "1/2/3/4", "99999", "2026-02-31", "2/29/2026"] {
        assert_eq!(of(not), None, "{not}");
    }
}

#[test]
fn days_are_in_the_callers_time_zone() {
    let hour = 3_600_000_000;
    let utc = span("2026-12-20", NOW).unwrap();
    assert_eq!(
        local_span("today", NOW, &Zone::fixed(-8 * 3600)),
        Some(utc.start + 8 * hour..utc.end + 8 * hour)
    );
    let zone = Zone::named("America/New_York").unwrap();
    for (date, start, end) in [("2026-03-08", 5, 4), ("2026-07", 4, 4), ("2026-11-01", 4, 5)] {
        let utc = span(date, NOW).unwrap();
        assert_eq!(local_span(date, NOW, &zone), Some(utc.start + start * hour..utc.end + end * hour));
    }
}

#[test]
fn splits_words_phrases_exclusions_and_modifiers() {
    let query =
        parse(" Green “hot tea” -\"iced tea\" rep* in:<#C1|tea room> -from:@Bob with:\"Ann Lee\" 10:30")
            .unwrap();
    let expected = [
        phrase("green"),
        phrase("hot tea"),
        Term::Condition(Condition::Prefix("rep".into())),
        Term::In("<#C1|tea room>".into()),
        Term::With("Ann Lee".into()),
        phrase("10:30"),
    ];
    assert_eq!(query.required, expected);
    assert_eq!(query.excluded, [phrase("iced tea"), Term::From("@Bob".into())]);
    assert_eq!(parse("\"is:odd and open").unwrap().required, [phrase("is:odd and open")]);
}

#[test]
fn rejects_what_it_cannot_run() {
    for text in ["is:odd", "has:cake", "on:soon"] {
        assert!(matches!(parse(text), Err(QueryError::Modifier { .. })), "{text}");
    }
    assert!(parse(&"a ".repeat(TERMS_MAX)).is_ok());
    for text in ["a ".repeat(TERMS_MAX + 1), "a ".repeat(10_000), "a".repeat(QUERY_CHARS_MAX + 1)] {
        assert_eq!(parse(&text), Err(QueryError::TooLong));
    }
}

#[test]
fn punctuation_alone_matches_nothing() {
    for text in ["*", "\"", "- ! <"] {
        assert_eq!(parse(text).unwrap().required, [Term::Condition(Condition::Any(Vec::new()))], "{text}");
    }
}
