//! Divides `node.memory_bytes` among the caches. `docs/operating/memory.md` has the table.

use super::{Config, Node};
use cluster::memory::{Memory, Share};

const MIB: usize = 1024 * 1024;
/// The smallest budget. A process under load needs about half of it without any cache.
const BUDGET_MIN: u64 = 128 * MIB as u64;
/// The default budget leaves an eighth of the system's limit to images and child processes, and at most this.
const HEADROOM_MAX: u64 = 1024 * MIB as u64;
/// The index's writer needs at least the first, and gains nothing from more than the second.
const INDEX_BYTES_MIN: usize = 15 * MIB;
const INDEX_BYTES_MAX: usize = 32 * MIB;
/// The caches of views and of history gain nothing from more than this each.
const READ_CACHE_BYTES_MAX: usize = 128 * MIB;
/// A trace span and its log's hash.
const SPAN_BYTES: usize = 48;

impl Node {
    pub(super) fn check_memory(&self) -> Result<(), String> {
        match self.memory_bytes {
            bytes @ 1..BUDGET_MIN => Err(format!(
                "node.memory_bytes: {bytes} bytes are too few; give at least 128MiB, or 0 for the available memory"
            )),
            _ => Ok(()),
        }
    }

    /// Returns the budget of each of several processes that share this one. `available` is the system's limit.
    pub fn memory_of_each(&self, processes: u64, available: Option<u64>) -> Result<Option<u64>, String> {
        match self.memory_bytes {
            0 => Ok(available.map(|bytes| (bytes / processes).max(BUDGET_MIN))),
            bytes if bytes / processes >= BUDGET_MIN => Ok(Some(bytes / processes)),
            bytes => Err(format!(
                "node.memory_bytes: {} MiB are too few for {processes} processes; give at least {}MiB, or start \
                 fewer nodes",
                bytes / MIB as u64,
                processes * BUDGET_MIN / MIB as u64
            )),
        }
    }
}

impl Config {
    /// Gives a node its budget and each cache its share, and lowers the settings of those caches to match.
    /// `available` is the system's limit. Without any limit, nothing changes.
    pub fn apply_memory_budget(&mut self, memory: &Memory, available: Option<u64>) {
        let Ok(Some(limit)) = self.node.memory_of_each(1, available) else { return };
        let headroom = match self.node.memory_bytes {
            0 => (limit / 8).min(HEADROOM_MAX).min(limit - BUDGET_MIN),
            _ => 0,
        };

        let budget = limit - headroom;
        let shares = self.take_shares(usize::try_from(budget).unwrap_or(usize::MAX));
        memory.set_budget(budget, headroom, shares);
    }

    /// Returns the shares of the caches that the node has.
    fn take_shares(&mut self, budget: usize) -> Vec<(Share, usize)> {
        let defaults = Config::default();
        let has_logs = self.node.has_role("gateway") || self.node.has_role("channels");
        let mut shares = Vec::new();

        if self.node.has_role("store") && self.database().is_none() {
            // The allocator needs four bytes for every three of a page.
            let pages = if has_logs { budget / 4 } else { budget / 2 } / 4 * 3;
            let sizes = (self.storage.cache_bytes, defaults.storage.cache_bytes);
            self.storage.cache_bytes = self.fitted("storage.cache_bytes", sizes, pages);
            let sizes = (self.storage.wal_bytes as usize, defaults.storage.wal_bytes as usize);
            // The appends in the log also wait in memory.
            self.storage.wal_bytes = self.fitted("storage.wal_bytes", sizes, budget / 16) as u64;
            shares.push((Share::Store, (self.storage.cache_bytes / 3).saturating_mul(4)));
        }

        if self.node.has_role("gateway") && self.search.enabled && self.search.url.is_empty() {
            shares.push((Share::Index, (budget / 32).clamp(INDEX_BYTES_MIN, INDEX_BYTES_MAX)));
        }

        if has_logs {
            let sizes = (self.actors.edge_cache_bytes_max, defaults.actors.edge_cache_bytes_max);
            self.actors.edge_cache_bytes_max = self.fitted("actors.edge_cache_bytes_max", sizes, budget / 16);
            let spans = (self.actors.trace_spans_max, defaults.actors.trace_spans_max);
            self.actors.trace_spans_max =
                self.fitted("actors.trace_spans_max", spans, budget / 64 / SPAN_BYTES);
            shares.extend([
                (Share::Logs, budget / 4),
                (Share::Views, (budget / 16).min(READ_CACHE_BYTES_MAX)),
                (Share::History, (budget / 64).min(READ_CACHE_BYTES_MAX)),
                (Share::Edge, self.actors.edge_cache_bytes_max),
                (Share::Traces, self.actors.trace_spans_max.saturating_mul(SPAN_BYTES)),
            ]);
        }
        shares
    }

    /// Returns a setting's value if an operator or a program has chosen it, and otherwise at most its share.
    fn fitted(&self, name: &str, (value, default): (usize, usize), share: usize) -> usize {
        if self.given.contains(name) || value != default { value } else { value.min(share) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Sources;

    const GIB: u64 = 1 << 30;

    fn load(sets: &[&str]) -> Result<Config, String> {
        let sets = sets.iter().map(|set| (*set).to_owned()).collect();
        Config::load(Sources { sets, ..Sources::default() }).map_err(|error| error.to_string())
    }

    fn applied(sets: &[&str], available: Option<u64>) -> (Config, Memory) {
        let mut settings = load(sets).unwrap();
        let memory = Memory::default();
        settings.apply_memory_budget(&memory, available);
        (settings, memory)
    }

    #[test]
    fn a_small_budget_lowers_the_caches_and_a_large_one_leaves_their_defaults() {
        let (small, memory) = applied(&["node.memory_bytes=256MiB"], Some(64 * GIB));
        assert_eq!((small.storage.cache_bytes, small.actors.edge_cache_bytes_max), (48 * MIB, 16 * MIB));
        let shares = memory.report(None).unwrap().shares;
        assert_eq!(shares.iter().map(|share| share.limit_bytes).sum::<u64>() / MIB as u64, 182);
        let (large, memory) = applied(&[], Some(64 * GIB));
        assert_eq!(large.storage, Config::default().storage);
        assert_eq!(memory.budget(), Some(63 * GIB));
        assert_eq!(applied(&[], Some(GIB)).1.budget(), Some(896 * MIB as u64));
        assert_eq!(applied(&[], Some(BUDGET_MIN)).1.budget(), Some(BUDGET_MIN));
        assert_eq!(applied(&[], None).1.budget(), None);
    }

    #[test]
    fn a_setting_that_is_given_wins_even_at_its_default() {
        let sets = ["storage.cache_bytes=256MiB", "actors.trace_spans_max=262144"];
        let (settings, _) = applied(&sets, Some(GIB / 4));
        assert_eq!((settings.storage.cache_bytes, settings.actors.trace_spans_max), (256 * MIB, 262_144));
    }

    #[test]
    fn too_small_a_budget_is_refused_unless_the_system_imposes_it() {
        assert!(load(&["node.memory_bytes=512"]).unwrap_err().contains("at least 128MiB"));
        let given = Node { memory_bytes: GIB, ..Node::default() };
        assert_eq!(given.memory_of_each(4, Some(64 * GIB)), Ok(Some(GIB / 4)));
        assert!(given.memory_of_each(9, None).unwrap_err().contains("at least 1152MiB"));
        assert_eq!(Node::default().memory_of_each(9, Some(GIB)), Ok(Some(BUDGET_MIN)));
    }
}
