//! Splits the sentence after `/remind` into its text and its time.
//!
//! The longest time at one end is not always the whole time: in `to pay two days before Friday`, it is `Friday`. A
//! sentence whose text seems to hold more of the time is therefore refused. Quotes around the text settle the matter.

use super::parse_time::{Present, WORDS_MAX};
use super::words::{count, span, weekdays};

/// Words that change the meaning of a time on either side of them.
const QUALIFIERS: &str = "except excluding but not unless until till through thru before after from starting \
    beginning ending between and or every each last next of past - – &amp;";
/// Words that do so only before a time.
const BEFORE_A_TIME: &str = "first second third fourth fifth other alternate following biweekly fortnightly \
    quarterly hourly twice";
/// Words that do so only after a time.
const AFTER_A_TIME: &str = "at on in for during this utc gmt bst cet cest et est edt ct cst cdt mt mst mdt pt pst pdt \
    ist jst aest";

impl Present {
    /// Splits `to call Bob tomorrow at 9am` or `in an hour to call Bob` into the text and the time.
    pub(super) fn split<'a>(&self, sentence: &'a str) -> Option<(&'a str, &'a str)> {
        let sentence = sentence.trim();
        let is_introduced = |text: &str| subject(text) != text;
        let (text, time) = match (self.leading_time(sentence), self.trailing_time(sentence)) {
            _ if self.phrase(sentence).is_some() => return None,
            (Some((text, time)), trailing) if is_introduced(text) || trailing.is_none() => {
                Some((text, time)).filter(|_| !self.continues_a_time(text))?
            }
            (None, Some((text, time))) if !self.begins_a_time(text) => (text, time),
            _ => return None,
        };
        Some((subject(text), time)).filter(|(text, _)| !text.is_empty())
    }

    /// Returns the text after the longest time at the start, and that time.
    fn leading_time<'a>(&self, sentence: &'a str) -> Option<(&'a str, &'a str)> {
        let found = cuts(sentence).take(WORDS_MAX).filter(|(time, _)| self.phrase(time).is_some());
        found.last().map(|(time, text)| (text, time))
    }

    /// Returns the text before the longest time at the end, and that time.
    fn trailing_time<'a>(&self, sentence: &'a str) -> Option<(&'a str, &'a str)> {
        cuts(sentence).rev().take(WORDS_MAX).filter(|(_, time)| self.phrase(time).is_some()).last()
    }

    /// Returns whether the text after a time has more of that time.
    fn continues_a_time(&self, text: &str) -> bool {
        let text = without_quotations(text);
        match &words(&text)[..] {
            [] => false,
            all if has_recurrence(all) => true,
            ["to", end, ..] => self.phrase(end).is_some(),
            [first, ..] => {
                is_in(QUALIFIERS, first) || is_in(AFTER_A_TIME, first) || self.phrase(first).is_some()
            }
        }
    }

    /// Returns whether the text before a time has more of that time.
    fn begins_a_time(&self, text: &str) -> bool {
        let text = without_quotations(text);
        match &words(&text)[..] {
            [] => false,
            all if has_recurrence(all) || all.contains(&"tomorrow") || all.contains(&"tonight") => true,
            [.., start, "to"] => {
                *start == "quarter" || count(start).is_some() || self.phrase(start).is_some()
            }
            [.., "at", hour] if hour.starts_with(char::is_numeric) || count(hour).is_some() => true,
            [.., last] => {
                is_in(QUALIFIERS, last) || is_in(BEFORE_A_TIME, last) || self.trailing_time(&text).is_some()
            }
        }
    }
}

/// Returns each way to cut a sentence between two words.
fn cuts(sentence: &str) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    sentence.match_indices(char::is_whitespace).map(|(at, _)| (sentence[..at].trim(), sentence[at..].trim()))
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().map(|word| word.trim_matches([',', '.', '(', ')'])).collect()
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Returns whether `every` precedes a day, a number or a unit of time, and not a word such as `door`.
fn has_recurrence(words: &[&str]) -> bool {
    let is_period = |word: &str| weekdays(&[word]).or(count(word)).is_some() || span(&["1", word]).is_some();
    words.windows(2).any(|pair| is_in("every each", pair[0]) && is_period(pair[1]))
}

/// Returns a text in lower case, with a placeholder for each quotation.
fn without_quotations(text: &str) -> String {
    text.split(['"', '“', '”']).step_by(2).collect::<Vec<_>>().join(" … ").to_lowercase()
}

/// Removes the word that introduces a reminder's text, and the quotes around it.
fn subject(text: &str) -> &str {
    let is_introduction =
        |word: &str| ["to", "that", "about"].iter().any(|known| word.eq_ignore_ascii_case(known));
    let text = text.split_once(' ').filter(|(word, _)| is_introduction(word)).map_or(text, |(_, rest)| rest);
    text.strip_prefix(['"', '“']).and_then(|rest| rest.strip_suffix(['"', '”'])).unwrap_or(text)
}
