//! A workspace's language, which decides what counts as another form of a word in a search.

use super::pieces::category;
use frostem::{Algorithm, Stemmer};
use icu_casemap::CaseMapperBorrowed;
use icu_normalizer::ComposingNormalizerBorrowed;
use icu_properties::props::GeneralCategory;

/// Snowball's algorithms that are older variants for a language.
const VARIANTS: [&str; 4] = ["dutch_porter", "earlymodernenglish", "lovins", "porter"];
/// Minimum length of a word that has a stem, in characters.
const STEMMED_CHARS_MIN: usize = 3;

/// A language that has a stemmer, or none. The default is English.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Language(Option<Algorithm>);

impl Default for Language {
    fn default() -> Self {
        Self::ENGLISH
    }
}

impl Language {
    /// English.
    pub const ENGLISH: Self = Self(Some(Algorithm::English));
    /// No language: every word matches only itself.
    pub const NONE: Self = Self(None);

    /// Returns all choices.
    pub fn all() -> impl Iterator<Item = Self> {
        let current = Algorithm::all().iter().filter(|algorithm| !VARIANTS.contains(&algorithm.name()));
        current.map(|algorithm| Self(Some(*algorithm))).chain([Self::NONE])
    }

    /// Parses a name such as `german`, a code such as `de`, or `none`.
    pub fn parse(name: &str) -> Option<Self> {
        let algorithm =
            Algorithm::from_name(name).ok().filter(|algorithm| !VARIANTS.contains(&algorithm.name()));
        (algorithm.is_some() || name.eq_ignore_ascii_case(Self::NONE.name())).then_some(Self(algorithm))
    }

    /// Returns the English name, in lower case.
    pub fn name(self) -> &'static str {
        self.0.map_or("none", Algorithm::name)
    }

    /// Returns whether a word can have a stem. It is much cheaper than [`Self::stem`].
    pub fn applies_to(self, word: &str) -> bool {
        match self.0 {
            None => false,
            Some(Algorithm::English) => {
                word.len() >= STEMMED_CHARS_MIN && word.bytes().all(|byte| byte.is_ascii_lowercase())
            }
            Some(_) => {
                word.chars().count() >= STEMMED_CHARS_MIN
                    && word.bytes().all(|byte| !byte.is_ascii() || byte.is_ascii_alphabetic())
            }
        }
    }

    /// Returns the searchable form of a word's stem, unless that is the word itself. The word is in its searchable
    /// form, or in a spelling from [`super::append`].
    pub fn stem(self, word: &str) -> Option<String> {
        let algorithm = self.0?;
        if !self.applies_to(word) {
            return None;
        }

        let stemmer = Stemmer::new(algorithm);
        let stem = if algorithm == Algorithm::English {
            stemmer.stem(word).into_owned()
        } else {
            let visible = word.chars().filter(|char| category(*char) != GeneralCategory::Format);
            let composed: String = ComposingNormalizerBorrowed::new_nfkc().normalize_iter(visible).collect();
            let lower = match algorithm {
                Algorithm::Turkish | Algorithm::Azerbaijani => {
                    CaseMapperBorrowed::new().fold_turkic_string(&composed)
                }
                _ => CaseMapperBorrowed::new().fold_string(&composed),
            };
            super::of_name(&stemmer.stem(&lower)).concat()
        };
        (!stem.is_empty() && stem != word).then_some(stem)
    }
}
