//! The analyser for search, keywords and highlighting. It splits text into words, without case, accents or width.
//!
//! In scripts that are written without spaces, each character is a word. A query in such a script is then a phrase,
//! which matches anywhere inside a sentence and needs no dictionary. The same holds for Korean syllables, and for the
//! punctuation in a technical term such as `std::vec`.
//!
//! Search indexes store the output, so a change of it needs a new index format.

pub mod keyword;
pub mod korean;
pub mod language;
mod pieces;
mod technical;

use pieces::{Kind, Piece};
use std::ops::Range;

/// Maximum length of a word, in characters. The rest is ignored.
const WORD_CHARS_MAX: usize = 64;

/// A word in its searchable form, and the bytes of the text that it came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Word {
    /// The searchable form. It is never empty and contains no whitespace.
    pub text: String,
    /// The position in the original text.
    pub span: Range<usize>,
}

/// Returns the searchable forms of a text's words.
pub fn texts(text: &str) -> Vec<String> {
    searchable(text).into_iter().map(|piece| piece.text).collect()
}

/// Returns a text's words.
pub fn split(text: &str) -> Vec<Word> {
    searchable(text).into_iter().map(|Piece { text, span, .. }| Word { text, span }).collect()
}

/// Appends the searchable forms of a text's words. Returns the original spelling of those that have lost an accent or
/// a letter, because stemmers need it.
pub fn append<'a>(text: &'a str, words: &mut Vec<String>) -> Vec<&'a str> {
    let pieces = searchable(text);
    let simplified =
        pieces.iter().filter(|piece| piece.is_simplified && piece.span.len() <= 4 * WORD_CHARS_MAX);
    let spellings = simplified.map(|piece| &text[piece.span.clone()]).collect();
    // Callers add a separator.
    words.reserve(pieces.len() + 1);
    words.extend(pieces.into_iter().map(|piece| piece.text));
    spellings
}

/// Returns the words of a person's or a channel's name, in which all punctuation only separates words.
pub fn of_name(name: &str) -> Vec<String> {
    let words = pieces::split(name).into_iter().filter(|piece| !matches!(piece.kind, Kind::Sign | Kind::Gap));
    words.map(|piece| piece.text).collect()
}

fn searchable(text: &str) -> Vec<Piece> {
    technical::without_prose_signs(technical::joined(pieces::split(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_case_accents_and_width() {
        let expected = ["creme", "brulee", "strasse", "lodz", "istanbul", "file", "v2", "οδοσ", "cooperate"];
        assert_eq!(
            texts("Crème BRÛLE\u{301}E, Straße Łódź İstanbul ﬁle Ｖ２ ΟΔΌΣ co\u{ad}operate"),
            expected
        );
    }

    #[test]
    fn unspaced_scripts_have_one_word_per_character() {
        assert_eq!(texts("去北京abc"), ["去", "北", "京", "abc"]);
        assert_eq!(texts("ไม่ใช่").len(), 4, "a tone mark belongs to its consonant");
        assert_ne!(texts("がき"), texts("かき"), "voicing marks distinguish Japanese words");
        assert_eq!(texts("ｶﾞｷ"), texts("ガキ"));
        assert_eq!(texts("ship❤️it"), ["ship", "❤", "it"]);
    }

    #[test]
    fn spellings_of_one_word_are_equal() {
        for (one, other) in [
            ("STRAẞE", "strasse"),
            ("ISPARTA", "ısparta"),
            ("µs", "ΜS"),
            ("مَرْحـــبًا", "مرحبا"),
            ("ﻻ أحد", "لا احد"),
            ("کتابی ۱۲", "كتابي ١٢"),
            ("שָׁלוֹם", "שלום"),
            ("wonʼt won’t won´t", "won't won't won't"),
            ("\u{1112}\u{1161}\u{11ab}\u{1100}\u{1173}\u{11af}", "한글"),
            ("ป\u{e48}\u{e39}", "ป\u{e39}\u{e48}"),
            ("Ｃ＋＋ １．２", "c++ 1.2"),
            ("OPS\u{2011}12 —force", "ops-12 --force"),
        ] {
            assert_eq!(texts(one), texts(other), "{one}");
        }
    }

    #[test]
    fn punctuation_counts_only_in_technical_terms() {
        for (text, expected) in [
            ("Well... *so*, _it_ is a dry-run (really)!", "well so it is a dry run really"),
            ("`push --force`, _-f_", "push - - force - f"),
            ("C++17, C#/F#, Notepad++. a#b", "c++ 17 c# / f# notepad + + a # b"),
            ("(.NET) std::vec __init__ max_age", ". net std : : vec _ _ init max _ age"),
            ("v1.2.3rc1 10.0.0.1:80.", "v 1.2.3 rc1 10.0.0.1 : 80"),
            ("OPS-12 #7 ~/bin a@b.org", "ops - 12 # 7 / bin a @ b . org"),
            ("サーバーAPI Waggle™", "サ ー ハ\u{3099} ー api waggle tm"),
        ] {
            assert_eq!(texts(text).join(" "), expected);
        }
        assert_eq!(of_name("Ann.Lee_2"), ["ann", "lee", "2"]);
    }

    #[test]
    fn spans_refer_to_the_original_text() {
        let text = "¡Élan, 北!";
        let spans: Vec<&str> = split(text).into_iter().map(|word| &text[word.span]).collect();
        assert_eq!(spans, ["Élan", "北"]);
    }

    #[test]
    fn long_word_is_cut() {
        assert_eq!(texts(&"é".repeat(40_000)), ["e".repeat(WORD_CHARS_MAX)]);
    }
}
