//! Search queries, and the highlighting of their matches.

use actors_model::markup::escaped;
use actors_model::time_zone::Zone;
use actors_search::condition::Condition;
use actors_search::highlight::highlight;
use actors_search::query::{Query, TERMS_MAX, Term};
use actors_search::words::language::Language;
use std::path::Path;

const NOW_US: u64 = 1_795_305_169_000_043;
/// The offsets of the earliest and the latest time zone, in seconds.
const OFFSETS_S: [i32; 2] = [-12 * 3600, 14 * 3600];
/// The characters around a match.
const MARKS: [char; 2] = ['\u{e000}', '\u{e001}'];

/// Returns valid inputs.
pub(super) fn samples(_repository: &Path) -> Vec<Vec<u8>> {
    let texts = [
        "deploy -\"roll back\" rel* “two words*” @ann <@U1|ann lee> in:<#C1|tea time> from:@bob to:me with:cy",
        "is:dm is:thread -is:saved has:link has:file has:pin has:star has:reaction has::tada:",
        "before:2026-12-21 after:12/21/2026 on:yesterday during:march during:1970 on:9999-12 on:today",
        "Café ﬁn İstanbul ß ㍿ 北京 ｶﾞ ภาษาไทย 한국어 e\u{301} ½ 👩‍👩‍👧 a&b <https://a.example|c d>",
    ];
    texts.map(Vec::from).into()
}

/// Panics if a parser does, if a query exceeds its limits, or if highlighting changes a text. Returns whether the query
/// is valid.
pub(super) fn check(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let [west, east] =
        OFFSETS_S.map(|offset_s| Query::parse(&text, NOW_US, &Zone::fixed(offset_s), Language::NONE));
    assert_eq!(west.is_ok(), east.is_ok());
    let Ok(query) = west else { return false };
    let terms: Vec<Term> = query.required.into_iter().chain(query.excluded).collect();
    assert!((1..=TERMS_MAX).contains(&terms.len()));
    let condition = |term| if let Term::Condition(condition) = term { Some(condition) } else { None };
    let all = Condition::All(terms.into_iter().filter_map(condition).collect());
    check_condition(&all);
    let message = escaped(&text.replace(MARKS, ""));
    let marked = highlight(&message, &all);
    assert_eq!(marked.replace(MARKS, ""), message);
    assert_eq!(escaped(&marked), marked, "a mark is inside an entity or a reference");
    true
}

/// Checks what the engines rely on.
fn check_condition(condition: &Condition) {
    match condition {
        Condition::Phrase(words) => assert!(!words.is_empty() && words.iter().all(|word| !word.is_empty())),
        Condition::Prefix(prefix) => assert!(!prefix.is_empty()),
        Condition::Time(range) => assert!(range.start <= range.end),
        Condition::All(parts) | Condition::Any(parts) => parts.iter().for_each(check_condition),
        Condition::Not(inner) => check_condition(inner),
        Condition::AnyTag(_) => {}
    }
}
