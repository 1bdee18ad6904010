//! A node's recent fetches. They answer further readers, and the limits on concurrency and rate are counted from them.

use super::Preview;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use proto::id::{UserId, WorkspaceId};
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of entries. None is evicted within [`RATE_PERIOD`], so this is also the node's rate limit.
const ENTRIES_MAX: usize = 1000;
/// How long a preview is reused, and how long a link without one is not tried again.
const PREVIEW_LIFETIME: Duration = Duration::from_secs(3600);
const FAILURE_LIFETIME: Duration = Duration::from_secs(300);
/// Maximum numbers of concurrent fetches.
const RUNNING_MAX: usize = 16;
const RUNNING_PER_WORKSPACE_MAX: usize = 8;
/// Maximum numbers of fetches that start within [`RATE_PERIOD`].
const STARTS_PER_WORKSPACE_MAX: usize = 240;
const STARTS_PER_READER_MAX: usize = 60;
const RATE_PERIOD: Duration = Duration::from_secs(60);

/// The result of a fetch. It is an error if the link has no preview.
pub(super) type Outcome = Shared<oneshot::Receiver<Arc<Preview>>>;

pub(super) enum Lookup {
    /// The fetch is running or has ended.
    Known(Outcome),
    /// The caller must fetch the link, and either send its preview or drop the sender.
    New(Outcome, oneshot::Sender<Arc<Preview>>),
    Limited,
}

struct Entry {
    reader: UserId,
    started: Duration,
    outcome: Outcome,
}

impl Entry {
    /// Returns whether the fetch gave a preview, or `None` while it is running.
    fn has_preview(&self) -> Option<bool> {
        self.outcome.peek().map(Result::is_ok).or_else(|| Some(self.outcome.clone().now_or_never()?.is_ok()))
    }

    fn is_fresh(&self, now: Duration) -> bool {
        now < self.started
            + if self.has_preview() == Some(true) { PREVIEW_LIFETIME } else { FAILURE_LIFETIME }
    }
}

/// The entries by workspace and URL, in the order of their start. Workspaces share no entry, because a quick answer
/// would tell one what the other has linked to.
pub(super) struct Cache(cluster::cache::Cache<(WorkspaceId, String), Entry>);

impl Default for Cache {
    fn default() -> Self {
        Self(cluster::cache::Cache::new(ENTRIES_MAX))
    }
}

impl Cache {
    pub(super) fn look_up(
        &mut self,
        workspace: &WorkspaceId,
        reader: &UserId,
        url: &str,
        now: Duration,
    ) -> Lookup {
        let key = (workspace.clone(), url.to_owned());
        if let Some(entry) = self.0.peek(&key).filter(|entry| entry.is_fresh(now)) {
            return Lookup::Known(entry.outcome.clone());
        }
        self.0.retain(|_, entry| entry.is_fresh(now));
        if !self.may_start(workspace, reader, now) {
            return Lookup::Limited;
        }
        let (sender, receiver) = oneshot::channel();
        let outcome = receiver.shared();
        self.0.insert(key, Entry { reader: reader.clone(), started: now, outcome: outcome.clone() });
        Lookup::New(outcome, sender)
    }

    fn may_start(&self, workspace: &WorkspaceId, reader: &UserId, now: Duration) -> bool {
        let recent = || self.0.newest_first().take_while(|(_, entry)| now < entry.started + RATE_PERIOD);
        let own = || recent().filter(|((of, _), _)| of == workspace).map(|(_, entry)| entry);
        let is_running = |entry: &&Entry| entry.has_preview().is_none();
        recent().count() < ENTRIES_MAX
            && recent().filter(|(_, entry)| is_running(entry)).count() < RUNNING_MAX
            && own().filter(is_running).count() < RUNNING_PER_WORKSPACE_MAX
            && own().count() < STARTS_PER_WORKSPACE_MAX
            && own().filter(|entry| entry.reader == *reader).count() < STARTS_PER_READER_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the sender if the lookup starts a fetch.
    fn start(
        cache: &mut Cache,
        [workspace, reader, link]: [usize; 3],
        now: Duration,
    ) -> Option<oneshot::Sender<Arc<Preview>>> {
        let workspace = WorkspaceId::parse(&format!("T{workspace:08}")).unwrap();
        let reader = UserId::parse(&format!("U{reader:08}")).unwrap();
        match cache.look_up(&workspace, &reader, &link.to_string(), now) {
            Lookup::New(_, sender) => Some(sender),
            Lookup::Known(_) | Lookup::Limited => None,
        }
    }

    #[test]
    fn each_limit_holds_and_recovers() {
        for (workspaces, readers, is_slow, limit) in [
            (1, 1, false, STARTS_PER_READER_MAX),
            (1, 50, false, STARTS_PER_WORKSPACE_MAX),
            (50, 1, false, ENTRIES_MAX),
            (1, 50, true, RUNNING_PER_WORKSPACE_MAX),
            (50, 1, true, RUNNING_MAX),
        ] {
            let mut cache = Cache::default();
            let started = (0..limit + 9)
                .filter_map(|n| start(&mut cache, [n % workspaces, n % readers, n], Duration::ZERO));
            let senders: Vec<_> = started.map(|sender| is_slow.then_some(sender)).collect();
            assert_eq!(senders.len(), limit);
            drop(senders);
            let later = if is_slow { Duration::ZERO } else { RATE_PERIOD };
            assert!(start(&mut cache, [0, 0, limit], later).is_some() && cache.0.len() <= ENTRIES_MAX);
        }
    }

    #[test]
    fn an_entry_serves_one_workspace_until_it_expires() {
        let mut cache = Cache::default();
        start(&mut cache, [0, 0, 0], Duration::ZERO).unwrap().send(Arc::default()).unwrap();
        for (workspace, now, is_fetched) in [
            (1, Duration::ZERO, true),
            (1, RATE_PERIOD, false),
            (1, FAILURE_LIFETIME, true),
            (0, FAILURE_LIFETIME, false),
            (0, PREVIEW_LIFETIME, true),
        ] {
            assert_eq!(
                start(&mut cache, [workspace, 1, 0], now).is_some(),
                is_fetched,
                "{workspace} {now:?}"
            );
        }
    }
}
