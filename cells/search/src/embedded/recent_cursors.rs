//! The cursors that have moved recently. They are stored in the payload of each commit, and take precedence over the
//! cursors' entries in the index, because replacing an entry costs more than indexing a message.

use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum number of recent cursors. Every commit writes them all, so beyond it they become entries.
pub(super) const RECENT_CURSORS_MAX: usize = 2048;

/// The seq of each cursor, by key.
pub(super) type RecentCursors = BTreeMap<String, u64>;

/// Returns a checksum, followed by each key and its seq. tantivy has no checksum of its own for the payload.
pub(super) fn encode(cursors: &RecentCursors) -> String {
    let mut text = String::new();
    for (key, seq) in cursors {
        text.extend([key, "=", &seq.to_string(), " "]);
    }
    format!("{} {text}", xxh3_64(text.as_bytes()))
}

/// Returns `None` if the payload is damaged.
pub(super) fn decode(payload: &str) -> Option<RecentCursors> {
    let (_, text) =
        payload.split_once(' ').filter(|(sum, text)| sum.parse() == Ok(xxh3_64(text.as_bytes())))?;
    let cursor =
        |word: &str| word.split_once('=').and_then(|(key, seq)| Some((key.to_owned(), seq.parse().ok()?)));
    text.split_terminator(' ').map(cursor).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_digit_is_detected() {
        let cursors = RecentCursors::from([("T1/C1".into(), 7), ("T1/C2".into(), u64::MAX)]);
        assert_eq!(decode(&encode(&cursors).replace("=7", "=9")), None);
        assert_eq!(decode(&encode(&cursors)), Some(cursors));
        assert_eq!(decode(&encode(&RecentCursors::new())), Some(RecentCursors::new()));
    }
}
