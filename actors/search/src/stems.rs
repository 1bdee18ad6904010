//! Finds the other forms of a word. A document has a tag for each stem that differs from its word, so engines need no
//! stemmer, and phrases stay exact.

use crate::condition::Condition;
use crate::document::Document;
use crate::words::language::Language;
use cluster::FastMap;
use std::collections::BTreeSet;

/// The start of a tag that holds a word with its accents. [`Stems::add_to`] replaces it.
pub(crate) const SPELLING: &str = "spelling:";
/// The start of a stem's tag. The language and the stem follow.
const STEM: &str = "~";
/// Maximum number of words whose stems are cached.
const CACHED_WORDS_MAX: usize = 50_000;

fn tag(language: Language, stem: &str) -> String {
    [STEM, language.name(), ":", stem].concat()
}

/// Returns the language and the stem in a stem's tag.
pub(crate) fn parse_tag(tag: &str) -> Option<(Language, &str)> {
    let (language, stem) = tag.strip_prefix(STEM)?.split_once(':')?;
    Some((Language::parse(language)?, stem))
}

/// Returns the condition that a document has any form of a word. Stemmers need accents, and people leave them out, so
/// the stems of both spellings count.
pub(crate) fn any_form(language: Language, word: &str, spelling: Option<&str>) -> Condition {
    let forms = [word].into_iter().chain(spelling);
    let mut stems: BTreeSet<String> =
        forms.map(|form| language.stem(form).unwrap_or_else(|| word.to_owned())).collect();
    let tags = Condition::AnyTag(stems.iter().map(|stem| tag(language, stem)).collect());
    stems.insert(word.to_owned());
    Condition::Any(stems.into_iter().map(|word| Condition::Phrase(vec![word])).chain([tags]).collect())
}

/// Returns whether [`Stems::add_to`] would give a document this tag.
pub(crate) fn would_have(document: &Document, tag: &str) -> bool {
    let Some((language, stem)) = parse_tag(tag) else { return false };
    // The English stemmer never changes the first letter.
    let is_candidate =
        |word: &&str| language != Language::ENGLISH || word.bytes().next() == stem.bytes().next();
    let candidates: BTreeSet<&str> = forms(document).filter(is_candidate).collect();
    candidates.into_iter().any(|word| language.stem(word).is_some_and(|found| found == stem))
}

fn forms(document: &Document) -> impl Iterator<Item = &str> {
    let spellings = document.tags.iter().filter_map(|tag| tag.strip_prefix(SPELLING));
    document.words.iter().map(String::as_str).chain(spellings)
}

/// A cache of the tags of words.
#[derive(Default)]
pub(crate) struct Stems(FastMap<Language, FastMap<Box<str>, Option<String>>>);

impl Stems {
    /// Gives a document the tags of its stems.
    pub(crate) fn add_to(&mut self, document: &mut Document, language: Language) {
        if self.0.values().map(FastMap::len).sum::<usize>() >= CACHED_WORDS_MAX {
            self.0.clear();
        }
        let cache = self.0.entry(language).or_default();
        let mut tags = Vec::with_capacity(document.words.len());
        for word in forms(document).filter(|word| language.applies_to(word)) {
            let at = cache.get_index_of(word).unwrap_or_else(|| {
                cache.insert_full(word.into(), language.stem(word).map(|stem| tag(language, &stem))).0
            });
            if cache[at].is_some() {
                tags.push(at);
            }
        }
        tags.sort_unstable();
        tags.dedup();
        document.tags.retain(|tag| !tag.starts_with(SPELLING));
        document.tags.reserve(tags.len());
        document.tags.extend(tags.into_iter().filter_map(|at| cache[at].clone()));
    }
}
