//! Splits text into searchable words, without case or accents.
//!
//! In scripts that are written without spaces, each character is a word. A query in such a script is then a phrase,
//! which matches anywhere inside a sentence and needs no dictionary.

use icu_normalizer::DecomposingNormalizerBorrowed;
use icu_properties::CodePointMapData;
use icu_properties::props::{GeneralCategory, GeneralCategoryGroup, Script};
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
    split(text).into_iter().map(|word| word.text).collect()
}

/// Returns a text's words.
pub fn split(text: &str) -> Vec<Word> {
    let (mut words, mut splitter) = (Vec::new(), Splitter::default());
    for (at, original) in text.char_indices() {
        let span = at..at + original.len_utf8();
        if original.is_ascii() {
            splitter.push(&mut words, original, span);
        } else {
            for part in DecomposingNormalizerBorrowed::new_nfkd().normalize_iter([original].into_iter()) {
                splitter.push(&mut words, part, span.clone());
            }
        }
    }
    words
}

#[derive(Default)]
struct Splitter {
    /// The script of the last word's last letter, if the word is not finished.
    open: Option<Script>,
    /// The number of characters in the last word.
    length: usize,
}

impl Splitter {
    fn push(&mut self, words: &mut Vec<Word>, char: char, span: Range<usize>) {
        let category = CodePointMapData::<GeneralCategory>::new().get(char);
        let is_mark = GeneralCategoryGroup::Mark.contains(category);
        if is_mark || category == GeneralCategory::Format {
            // Invisible characters, such as a soft hyphen, do not split a word.
            if let (Some(script), Some(word)) = (self.open, words.last_mut()) {
                word.span.end = span.end;
                if is_mark && !has_optional_marks(script) && !is_variation_selector(char) {
                    self.extend(word, char);
                }
            }
            return;
        }
        let is_symbol = category == GeneralCategory::OtherSymbol;
        if !char.is_alphanumeric() && !is_symbol {
            self.open = None;
            return;
        }
        // An emoji is a word by itself, like a Chinese character.
        let script = if is_symbol { Script::Han } else { CodePointMapData::<Script>::new().get(char) };
        if self.open.is_none_or(is_unspaced) || is_unspaced(script) {
            words.push(Word { text: String::new(), span: span.clone() });
            self.length = 0;
        }
        self.open = Some(script);
        if let Some(word) = words.last_mut() {
            word.span.end = span.end;
            for lower in char.to_lowercase() {
                match plain_letters(lower) {
                    Some(letters) => letters.chars().for_each(|letter| self.extend(word, letter)),
                    None => self.extend(word, lower),
                }
            }
        }
    }

    fn extend(&mut self, word: &mut Word, char: char) {
        if self.length < WORD_CHARS_MAX {
            word.text.push(char);
            self.length += 1;
        }
    }
}

fn is_unspaced(script: Script) -> bool {
    [
        Script::Han,
        Script::Hiragana,
        Script::Katakana,
        Script::Thai,
        Script::Lao,
        Script::Khmer,
        Script::Myanmar,
    ]
    .contains(&script)
}

/// Returns whether people often leave out the script's marks. In other scripts, marks distinguish words.
fn has_optional_marks(script: Script) -> bool {
    [Script::Latin, Script::Greek, Script::Cyrillic, Script::Hebrew, Script::Arabic, Script::Common]
        .contains(&script)
}

fn is_variation_selector(char: char) -> bool {
    ('\u{fe00}'..='\u{fe0f}').contains(&char)
}

/// Returns the usual substitute for a lower-case letter that Unicode does not decompose.
fn plain_letters(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'ø' => "o",
        'ł' => "l",
        'đ' | 'ð' => "d",
        'ı' => "i",
        'ς' => "σ",
        _ => return None,
    })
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
