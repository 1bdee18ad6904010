//! Joins lines into one text, and restores the words that a line end has split.
//!
//! Only a dictionary could tell `infra-` and `structure` from `load-` and `balancer`. The text therefore has the joined
//! word in its place, and the hyphenated one with its neighbours at the end. A search finds either.

const HYPHENS: [char; 4] = ['-', '\u{ad}', '\u{2010}', '\u{2011}'];
/// Maximum number of lines, such as a footer and a header, between the parts of a word.
const LINES_BETWEEN_MAX: usize = 4;
/// Maximum size of the text that an alternative repeats on each side of its hyphen, in bytes.
const CONTEXT_BYTES_MAX: usize = 80;

#[derive(Default)]
pub(super) struct Text {
    body: String,
    /// The other readings of hyphenated words.
    alternatives: String,
    /// The text before a hyphen that has not been continued in lower case, and the number of lines since.
    unfinished: Option<(String, usize)>,
}

impl Text {
    pub(super) fn add_line(&mut self, line: &str) {
        let line = line.split_whitespace().collect::<Vec<_>>().join(" ");
        let Some(first) = line.chars().next() else { return };
        let start = &line[..line.floor_char_boundary(CONTEXT_BYTES_MAX)];
        let start = start.match_indices(' ').nth(1).map_or(start, |(at, _)| &start[..at]);

        match self.unfinished.take() {
            Some((end, _)) if first.is_lowercase() => self.alternatives += &format!("\n{end}{start}"),
            Some((end, lines)) if lines < LINES_BETWEEN_MAX => self.unfinished = Some((end, lines + 1)),
            _ => {}
        }

        let stem = self.body.strip_suffix(HYPHENS).filter(|stem| stem.ends_with(char::is_alphanumeric));
        if let Some(stem) = stem {
            let end = &stem[stem.floor_char_boundary(stem.len().saturating_sub(CONTEXT_BYTES_MAX))..];
            let end = end.rmatch_indices(' ').nth(1).map_or(end, |(at, _)| &end[at + 1..]).to_owned();
            let is_between_letters = first.is_alphabetic() && end.ends_with(char::is_alphabetic);
            let is_one_word =
                is_between_letters && !(first.is_uppercase() && end.ends_with(char::is_lowercase));
            let (likely, other) = if is_one_word { ("", "-") } else { ("-", "") };

            self.body.pop();
            self.body.push_str(likely);
            if is_between_letters {
                self.alternatives += &format!("\n{end}{other}{start}");
            }
            self.unfinished = (!is_one_word).then_some((end, 1));
        } else if self.body.ends_with(|last| !(has_no_spaces(last) && has_no_spaces(first))) {
            self.body.push(' ');
        }
        self.body.push_str(&line);
    }

    /// Returns the size in bytes.
    pub(super) fn size(&self) -> usize {
        self.body.len() + self.alternatives.len()
    }

    pub(super) fn finish(self) -> String {
        self.body + self.alternatives.as_str()
    }
}

/// Returns whether a character is Thai, Lao, Burmese, Khmer, Chinese or Japanese, whose lines break without a space.
fn has_no_spaces(c: char) -> bool {
    matches!(u32::from(c), 0xe00..0xf00 | 0x1000..0x10a0 | 0x1780..0x1800 | 0x2e80..0xa000 | 0xff00..0xffa0 | 0x20000..)
}
