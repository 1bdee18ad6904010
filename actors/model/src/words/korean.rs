//! Korean attaches particles to nouns. Each syllable is a word, so a noun is found with any particle. This module
//! covers the other direction, for which Snowball has no stemmer.

use icu_normalizer::ComposingNormalizerBorrowed;

/// The common particles. Each comes before the shorter ones that it ends with.
const PARTICLES: &str = "에서는 에서도 으로는 입니다 에서 에게 에는 에도 한테 께서 으로 부터 까지 보다 처럼 \
    이랑 이나 이 가 은 는 을 를 의 에 와 과 도 만 로 랑";

/// Returns whether a decomposed letter is a vowel or a final consonant.
pub(super) fn continues_syllable(letter: char) -> bool {
    ('\u{1160}'..='\u{11ff}').contains(&letter)
}

pub(super) fn is_syllable(word: &str) -> bool {
    word.starts_with(|letter| ('\u{1100}'..='\u{11ff}').contains(&letter))
}

fn composed(syllables: &[String]) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(&syllables.concat()).into_owned()
}

pub(super) fn is_particle(syllables: &[String]) -> bool {
    let text = composed(syllables);
    PARTICLES.split(' ').any(|particle| particle == text)
}

/// Returns a term's words without its final particle. Returns `None` if it has none, or if one syllable would remain:
/// many nouns of two syllables end like a particle.
pub fn without_particle(words: &[String]) -> Option<&[String]> {
    let text = composed(words);
    let particle = PARTICLES.split(' ').find(|particle| text.ends_with(particle))?;
    let rest = &words[..words.len().checked_sub(particle.chars().count())?];
    (rest.len() > 1 || !is_syllable(rest.first()?)).then_some(rest)
}
