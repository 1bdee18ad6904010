//! Keeps the earliest posts of each user, by which an import recognises a renamed author. Pure.

use super::lines::Post;
use std::collections::BTreeMap;

/// Number of posts with a word, and of those without one, that are kept for each user and team. Some of them may have
/// been deleted here.
const SAMPLES_MAX: usize = 3;
/// Maximum length of a sample's word, in characters.
const WORD_CHARS_MAX: usize = 32;

/// Describes a post in a channel.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::archive) struct Sample {
    pub(in crate::archive) ms: u64,
    /// The channel's number in the sort.
    pub(in crate::archive) conversation: usize,
    /// A word that an earlier import has stored unchanged, or an empty string.
    pub(in crate::archive) word: String,
}

/// The samples by user and team.
#[derive(Default)]
pub(in crate::archive) struct Samples(BTreeMap<String, BTreeMap<String, Earliest>>);

/// A user's earliest posts in a team, in order. They are often notices, which many people can share a millisecond with.
#[derive(Default)]
struct Earliest {
    with_word: Vec<Sample>,
    without_word: Vec<Sample>,
}

impl Samples {
    pub(super) fn offer(&mut self, team: &str, conversation: usize, post: &Post) {
        // The notice of an addition or a removal is stored under the person whom it concerns.
        if post.props["addedUsername"].is_string() || post.props["removedUsername"].is_string() {
            return;
        }

        let earliest = self.0.entry(post.user.clone()).or_default().entry(team.to_owned()).or_default();
        let word = word(post);
        let kept = if word.is_empty() { &mut earliest.without_word } else { &mut earliest.with_word };
        if kept.get(SAMPLES_MAX - 1).is_none_or(|last| post.create_at < last.ms) {
            kept.push(Sample { ms: post.create_at, conversation, word });
            kept.sort_unstable();
            kept.truncate(SAMPLES_MAX);
        }
    }

    pub(super) fn of(&self, user: &str) -> Vec<Sample> {
        let teams = self.0.get(user).into_iter().flat_map(BTreeMap::values);
        teams.flat_map(|earliest| earliest.with_word.iter().chain(&earliest.without_word)).cloned().collect()
    }
}

/// A notice is stored with another text, and an edited post may have had one.
fn word(post: &Post) -> String {
    if !post.kind.is_empty() || post.edit_at != 0 {
        return String::new();
    }

    let words = post.message.split_whitespace().filter(|word| word.chars().all(char::is_alphanumeric));
    words.max_by_key(|word| word.len()).unwrap_or_default().chars().take(WORD_CHARS_MAX).collect()
}
