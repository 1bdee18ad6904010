//! Matches the keywords that users want to be notified of. Unlike in a search, all punctuation counts, and other forms
//! of a word do not match.

use super::{korean, pieces, technical};

fn tokens(text: &str) -> Vec<String> {
    technical::joined(pieces::split(text)).into_iter().map(|piece| piece.text).collect()
}

/// A word or phrase to look for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keyword(Vec<String>);

impl Keyword {
    /// Analyses a keyword. An empty one matches nothing.
    pub fn new(keyword: &str) -> Self {
        Self(tokens(keyword))
    }

    /// Returns a key that is among the [`Text::keys`] of every text that contains the keyword.
    pub fn key(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }
}

/// A text in which to look for keywords.
#[derive(Debug, Clone, Default)]
pub struct Text(Vec<String>);

impl Text {
    /// Analyses a text without markup.
    pub fn new(text: &str) -> Self {
        Self(tokens(text))
    }

    /// Returns the keys of the keywords that the text may contain. They may repeat.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Returns whether the text contains the keyword as whole words.
    pub fn contains(&self, Keyword(keyword): &Keyword) -> bool {
        let mut windows = self.0.windows(keyword.len().max(1)).enumerate();
        windows.any(|(at, window)| window == keyword && self.is_whole(at, keyword.len()))
    }

    /// A Korean keyword must start a word. Any ending may follow it, but only a particle may follow a single syllable.
    fn is_whole(&self, at: usize, length: usize) -> bool {
        if !korean::is_syllable(&self.0[at]) {
            return true;
        }
        if self.0[..at].last().is_some_and(|before| korean::is_syllable(before)) {
            return false;
        }
        let rest = &self.0[at + length..];
        let ending = &rest[..rest.iter().take_while(|word| korean::is_syllable(word)).count()];
        length > 1 || ending.is_empty() || korean::is_particle(ending)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_match_whole_words_in_any_spelling() {
        for (keyword, matching, other) in [
            ("cat", "the _Cat_'s bowl", "concatenate cats"),
            ("배포", "어제 배포가 끝났습니다", "택배 포장, 택배포장"),
            ("팀", "우리 팀은", "팀장"),
            ("API", "ＡＰＩの件です", "APIs"),
            ("API", "API를", "rapid"),
            ("istanbul", "İstanbul ofisi", "istanbullu"),
            ("straße", "STRASSE", "Straßen"),
            ("won't start", "it won’t start", "won't\0start"),
            ("café", "au cafe\u{301}", "cafés"),
            ("مرحبا", "مَرحـــبا", "شكرا"),
            ("c++", "C++17", "C# and C"),
            ("--force", "push --force", "force"),
            ("@oncall", "ask @oncall", "oncall"),
            ("!!!", "down!!!", "up!"),
            ("10.0.0.1", "10.0.0.1:80", "10.0.0.12"),
            ("北京", "去北京了", "京北"),
        ] {
            let wanted = Keyword::new(keyword);
            let text = Text::new(matching);
            assert!(text.contains(&wanted) && text.keys().any(|key| key == wanted.key()), "{keyword}");
            assert!(!Text::new(other).contains(&wanted), "{keyword}");
        }
        assert!(!Text::new("a b").contains(&Keyword::new(" ")));
    }
}
