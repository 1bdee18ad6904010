//! Marks the words of a message that match a query.

use crate::condition::Condition;
use crate::stems;
use crate::words::{self, Word};
use std::cmp::Reverse;
use std::ops::Range;

/// The private-use characters that Slack puts before and after a match.
const MARKS: (char, char) = ('\u{e000}', '\u{e001}');

/// Returns a text in Slack's markup with every match enclosed in marks. Links, mentions and entities stay intact.
pub fn highlight(text: &str, condition: &Condition) -> String {
    let mut matches = Vec::new();
    find(condition, text, &words::split(&without_markup(text)), &mut matches);
    matches.sort_by_key(|span| (span.start, Reverse(span.end)));
    let mut marked = String::new();
    let mut done = 0;
    for span in matches {
        if span.start >= done {
            marked.extend([
                &text[done..span.start],
                &MARKS.0.to_string(),
                &text[span.clone()],
                &MARKS.1.to_string(),
            ]);
            done = span.end;
        }
    }
    marked + &text[done..]
}

/// Replaces each byte of `<…>` and `&…;` by a space, which keeps all positions.
fn without_markup(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut end = None;
    for char in text.chars() {
        end = end.or(match char {
            '<' => Some('>'),
            '&' => Some(';'),
            _ => None,
        });
        match end {
            Some(_) => plain.extend(std::iter::repeat_n(' ', char.len_utf8())),
            None => plain.push(char),
        }
        end = end.filter(|end| *end != char);
    }
    plain
}

fn find(condition: &Condition, text: &str, words: &[Word], matches: &mut Vec<Range<usize>>) {
    match condition {
        Condition::Phrase(phrase) => {
            let windows = words.windows(phrase.len().max(1));
            let found = windows.filter(|window| window.iter().map(|word| &word.text).eq(phrase));
            matches.extend(found.map(|window| window[0].span.start..window[window.len() - 1].span.end));
        }
        Condition::Prefix(prefix) => {
            matches.extend(
                words.iter().filter(|word| word.text.starts_with(prefix)).map(|word| word.span.clone()),
            );
        }
        Condition::All(parts) | Condition::Any(parts) => {
            parts.iter().for_each(|part| find(part, text, words, matches))
        }
        Condition::AnyTag(tags) => {
            for (language, stem) in tags.iter().filter_map(|tag| stems::parse_tag(tag)) {
                let has_stem = |form: &str| language.stem(form).is_some_and(|found| found == stem);
                let found =
                    words.iter().filter(|word| has_stem(&word.text) || has_stem(&text[word.span.clone()]));
                matches.extend(found.map(|word| word.span.clone()));
            }
        }
        Condition::Time(_) | Condition::Not(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_matches_outside_markup() {
        let phrase = |text| Condition::Phrase(words::texts(text));
        let query = Condition::All(vec![
            phrase("amp"),
            phrase("北京"),
            Condition::Prefix("caf".into()),
            phrase("a").negated(),
        ]);
        let marked = highlight("a Café &amp; <https://amp.example|é amp> amp 去北京", &query);
        let shown = marked.replace(MARKS.0, "[").replace(MARKS.1, "]");
        assert_eq!(shown, "a [Café] &amp; <https://amp.example|é amp> [amp] 去[北京]");
    }
}
