//! Counts events by key in bounded memory.

use cluster::FastMap;
use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use xxhash_rust::xxh3::Xxh3Default;

/// Maximum number of keys with a count. Up to this many, counts are exact.
const KEYS_MAX: usize = 1024;
/// Number of hashes that estimate the number of keys. Up to this many keys it is exact, and beyond within about 6 %.
const SAMPLE_MAX: usize = 256;

/// The smallest hashes of a set of keys. Their density gives the size of the set, and samples can be merged.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct KeySample(BTreeSet<u64>);

impl KeySample {
    fn insert(&mut self, hash: u64) {
        if self.0.len() == SAMPLE_MAX && self.0.last().is_some_and(|largest| hash > *largest) {
            return;
        }
        self.0.insert(hash);
        if self.0.len() > SAMPLE_MAX {
            self.0.pop_last();
        }
    }

    pub(super) fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|hash| self.insert(*hash));
    }

    /// Returns the number of different keys.
    pub(super) fn keys(&self) -> f64 {
        match self.0.last() {
            Some(largest) if self.0.len() == SAMPLE_MAX => {
                (SAMPLE_MAX - 1) as f64 * u64::MAX as f64 / *largest as f64
            }
            _ => self.0.len() as f64,
        }
    }
}

/// A summary that keeps the frequent keys, by the method of Misra and Gries. A count is never too high, and is too low
/// by at most `2 * total / KEYS_MAX`.
#[derive(Debug)]
pub(super) struct Counter<K> {
    pub(super) counts: FastMap<K, u64>,
    pub(super) total: u64,
    pub(super) sample: KeySample,
}

impl<K> Default for Counter<K> {
    fn default() -> Self {
        Self { counts: FastMap::default(), total: 0, sample: KeySample::default() }
    }
}

impl<K: Eq + Hash + Clone> Counter<K> {
    pub(super) fn add(&mut self, key: &K, count: u64) {
        self.total += count;
        if let Some(known) = self.counts.get_mut(key) {
            *known += count;
            return;
        }
        if self.counts.len() == KEYS_MAX {
            self.subtract_median();
        }
        self.counts.insert(key.clone(), count);
        let mut hasher = Xxh3Default::new();
        key.hash(&mut hasher);
        self.sample.insert(hasher.finish());
    }

    /// Frees at least half of the entries, so that the cost per added key is constant.
    fn subtract_median(&mut self) {
        let mut counts: Vec<u64> = self.counts.values().copied().collect();
        let median = *counts.select_nth_unstable(KEYS_MAX / 2).1;
        self.counts.retain(|_, count| {
            *count = count.saturating_sub(median);
            *count > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_frequent_key_among_many_in_bounded_memory() {
        let mut counter = Counter::default();
        for key in 1..=100_000_u64 {
            counter.add(&key, 1);
            if key % 50 == 0 {
                counter.add(&0, 1);
            }
            assert!(counter.counts.len() <= KEYS_MAX && counter.sample.0.len() <= SAMPLE_MAX);
        }
        assert_eq!(counter.total, 102_000);
        let error_max = 2 * counter.total / KEYS_MAX as u64;
        assert!((2000 - error_max..=2000).contains(&counter.counts[&0]), "{}", counter.counts[&0]);
        assert!((80_000.0..120_000.0).contains(&counter.sample.keys()), "{}", counter.sample.keys());
    }

    #[test]
    fn merged_samples_count_a_shared_key_once() {
        let mut one = Counter::default();
        let mut other = Counter::default();
        (0..60).for_each(|key| one.add(&key, 3));
        (40..100).for_each(|key| other.add(&key, 3));
        one.sample.merge(&other.sample);
        assert_eq!(one.sample.keys(), 100.0);
    }
}
