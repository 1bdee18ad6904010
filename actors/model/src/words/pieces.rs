//! The first step of analysis: normalises characters, and groups them into words and single signs.

use super::{WORD_CHARS_MAX, korean};
use icu_casemap::CaseMapperBorrowed;
use icu_normalizer::DecomposingNormalizerBorrowed;
use icu_properties::props::{
    GeneralCategory, GeneralCategoryGroup, QuotationMark, Script, VariationSelector,
};
use icu_properties::{CodePointMapData, CodePointSetData};
use std::borrow::Cow;
use std::ops::Range;

/// Stretches an Arabic word without changing it.
const TATWEEL: char = '\u{640}';
/// The text of a [`Kind::Gap`].
const GAP: &str = "~";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Letters and digits.
    Word,
    /// An emoji, or one character of a script without spaces.
    Character,
    /// A Korean syllable.
    Syllable,
    /// The boundary between two Korean words. It keeps a query from joining their syllables.
    Gap,
    /// One character of punctuation.
    Sign,
}

#[derive(Debug)]
pub(super) struct Piece {
    pub(super) kind: Kind,
    pub(super) text: String,
    pub(super) span: Range<usize>,
    /// Whether an accent was removed or a letter replaced.
    pub(super) is_simplified: bool,
}

impl Piece {
    pub(super) fn new(kind: Kind, text: String, span: Range<usize>) -> Self {
        Self { kind, text, span, is_simplified: false }
    }

    /// Returns whether the next piece follows without a space.
    pub(super) fn touches(&self, next: &Self) -> bool {
        self.span.end >= next.span.start
    }
}

pub(super) fn split(text: &str) -> Vec<Piece> {
    let mut splitter = Splitter::default();
    let mut at = 0;
    splitter.pieces.reserve(text.len() / 4);
    while let Some(char) = text[at..].chars().next() {
        let ascii = text.as_bytes()[at..].iter().take_while(|byte| byte.is_ascii_alphanumeric()).count();
        let span = at..at + ascii.max(char.len_utf8());
        at = span.end;
        if char == ' ' {
            splitter.open = None;
        } else if ascii > 0 {
            splitter.push_ascii(&text[span.clone()], span);
        } else if char.is_ascii() {
            splitter.push_sign(char, span);
        } else if matches!(char, 'а'..='и' | 'к'..='я') {
            // These Cyrillic letters are already in their searchable form.
            splitter.push_letter(char, Script::Cyrillic, span);
        } else {
            // ™ decomposes into letters, which do not belong to the word before it.
            splitter.open.take_if(|_| category(char) == GeneralCategory::OtherSymbol);
            splitter.push_decomposed(char, &text[span.clone()], span);
        }
    }
    splitter.pieces
}

#[derive(Default)]
struct Splitter {
    pieces: Vec<Piece>,
    /// The script of the last piece's last letter, if the piece is not finished.
    open: Option<Script>,
    /// The number of characters in the last piece.
    length: usize,
    /// Whether the last piece other than a sign is a Korean syllable.
    is_after_syllable: bool,
}

impl Splitter {
    fn start(&mut self, kind: Kind, span: &Range<usize>) {
        if kind == Kind::Syllable && self.is_after_syllable && self.open.is_none() {
            self.pieces.push(Piece::new(Kind::Gap, GAP.to_owned(), span.start..span.start));
        }
        self.pieces.push(Piece::new(kind, String::with_capacity(16), span.clone()));
        self.length = 0;
        self.is_after_syllable = kind == Kind::Syllable;
    }

    fn is_in(&self, kind: Kind) -> bool {
        self.open.is_some() && self.pieces.last().is_some_and(|last| last.kind == kind)
    }

    /// Adds a run of ASCII letters and digits, which needs none of Unicode's tables.
    fn push_ascii(&mut self, run: &str, span: Range<usize>) {
        if !self.is_in(Kind::Word) {
            self.start(Kind::Word, &span);
        }
        let Some(last) = self.pieces.last_mut() else { return };
        let run = &run[..run.len().min(WORD_CHARS_MAX - self.length)];
        last.text.push_str(run);
        last.text.make_ascii_lowercase();
        last.span.end = span.end;
        self.length += run.len();
        self.open = Some(Script::Latin);
    }

    fn push_sign(&mut self, char: char, span: Range<usize>) {
        let is_after_word = self.open.take().is_some();
        let (sign, count) = match char {
            _ if char.is_whitespace() => return,
            _ if char.is_ascii() => (char, 1),
            _ if is_apostrophe(char) => ('\'', 1),
            '‐' | '‒' | '–' | '−' => ('-', 1),
            // Keyboards replace the two hyphens of a flag by a dash.
            '—' if !is_after_word => ('-', 2),
            _ if CodePointSetData::new::<QuotationMark>().contains(char) => ('"', 1),
            _ => (char, 1),
        };
        self.pieces.extend((0..count).map(|_| Piece::new(Kind::Sign, sign.into(), span.clone())));
    }

    fn push_decomposed(&mut self, char: char, encoded: &str, span: Range<usize>) {
        let normalizer = const { &DecomposingNormalizerBorrowed::new_nfkd() };
        if is_apostrophe(char) {
            self.push_sign(char, span);
        } else if normalizer.is_normalized(encoded) {
            self.push(char, span);
        } else {
            normalizer.normalize_iter([char].into_iter()).for_each(|part| self.push(part, span.clone()));
        }
    }

    fn push(&mut self, char: char, span: Range<usize>) {
        let category = category(char);
        let is_mark = GeneralCategoryGroup::Mark.contains(category);
        if is_mark || category == GeneralCategory::Format || char == TATWEEL {
            // Invisible characters, such as a soft hyphen, do not split a word.
            if let Some(last) = self.pieces.last_mut().filter(|last| last.span.end >= span.start) {
                last.span.end = span.end;
            }
            if is_mark && !CodePointSetData::new::<VariationSelector>().contains(char) {
                self.push_mark(char);
            }
            return;
        }

        let script = match category {
            // An emoji is a word by itself, like a Chinese character.
            GeneralCategory::OtherSymbol => Script::Han,
            _ if !GeneralCategoryGroup::Letter.union(GeneralCategoryGroup::Number).contains(category) => {
                return self.push_sign(char, span);
            }
            _ if char == 'ー' => Script::Katakana,
            _ => CodePointMapData::<Script>::new().get(char),
        };

        let has_case = kind_of(script) == Kind::Word;
        self.push_letter(
            if has_case { CaseMapperBorrowed::new().simple_fold(char) } else { char },
            script,
            span,
        );
    }

    fn push_letter(&mut self, folded: char, script: Script, span: Range<usize>) {
        let kind = kind_of(script);
        if !(self.is_in(kind) && (kind == Kind::Word || korean::continues_syllable(folded))) {
            self.start(kind, &span);
        }
        self.open = Some(script);
        let plain = plain_letters(folded);
        match plain {
            Some(letters) => letters.chars().for_each(|letter| self.extend(letter)),
            None => self.extend(folded),
        }
        if let Some(last) = self.pieces.last_mut() {
            last.span.end = span.end;
            last.is_simplified |= plain.is_some();
        }
    }

    fn push_mark(&mut self, mark: char) {
        let (Some(script), Some(last)) = (self.open, self.pieces.last_mut()) else { return };
        if has_optional_marks(script) {
            last.is_simplified = true;
        } else if self.length < WORD_CHARS_MAX {
            let is_second = last.text.ends_with(|char| GeneralCategoryGroup::Mark.contains(category(char)));
            last.text.push(mark);
            self.length += 1;
            // A letter's marks can be typed in any order.
            if is_second
                && let Cow::Owned(ordered) = DecomposingNormalizerBorrowed::new_nfd().normalize(&last.text)
            {
                last.text = ordered;
            }
        }
    }

    fn extend(&mut self, char: char) {
        if self.length < WORD_CHARS_MAX
            && let Some(last) = self.pieces.last_mut()
        {
            last.text.push(char);
            self.length += 1;
        }
    }
}

pub(super) fn category(char: char) -> GeneralCategory {
    CodePointMapData::<GeneralCategory>::new().get(char)
}

fn is_apostrophe(char: char) -> bool {
    matches!(char, '’' | '‘' | '‚' | '‛' | 'ʼ' | 'ʻ' | '´' | '′' | '׳')
}

fn kind_of(script: Script) -> Kind {
    match script {
        Script::Han | Script::Hiragana | Script::Katakana => Kind::Character,
        Script::Thai | Script::Lao | Script::Khmer | Script::Myanmar => Kind::Character,
        Script::Hangul => Kind::Syllable,
        _ => Kind::Word,
    }
}

/// Returns whether people often leave out the script's marks. In other scripts, marks distinguish words.
fn has_optional_marks(script: Script) -> bool {
    [Script::Latin, Script::Greek, Script::Cyrillic, Script::Hebrew, Script::Arabic, Script::Common]
        .contains(&script)
}

/// Returns the usual substitute for a case-folded character that Unicode does not decompose.
fn plain_letters(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'ø' => "o",
        'ł' => "l",
        'đ' | 'ð' => "d",
        'ı' => "i",
        // The forms of alef, yeh, kaf and heh that differ between keyboards and writers.
        '\u{671}' => "\u{627}",
        '\u{649}' | '\u{6cc}' => "\u{64a}",
        '\u{6a9}' => "\u{643}",
        '\u{629}' => "\u{647}",
        // Arabic and Persian digits.
        '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => &"0123456789"[letter as usize % 16..][..1],
        _ => return None,
    })
}
