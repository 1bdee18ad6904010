//! The session resume cache. It holds the state of sessions that lost their connection, so that a reconnect storm needs
//! no store lookups. For a client that is not cached, one store read yields the same state.
//!
//! A cached state is valid at one position in the user's log, which records token revocations and joins. A client is
//! therefore admitted from the cache only after that log's owner confirms that the log still ends there. A leave is
//! recorded in the conversation's log, after the position from which the client resumes.

use actors_model::login::Login;
use cluster::cache::{Expiring, FastCache};
use cluster::host::Host;
use parking_lot::Mutex;
use proto::id::{ChannelId, WorkspaceId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Lifetime of a cache entry. A client that reconnects later is looked up in the store.
const RESUME_TTL: Duration = Duration::from_secs(600);

/// A session's position in one conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResumePosition {
    /// The conversation.
    pub channel: ChannelId,
    /// The cursor at which the session subscribed. The user has been a member since then.
    pub since: u64,
    /// The last seq that the session sent, or the log's tail if the state came from the store.
    pub cursor: u64,
}

/// The state of a session when it lost its connection, or the equivalent read from the store at login.
#[derive(Debug, PartialEq, Eq)]
pub struct ResumeState {
    /// The login, whose token was valid at that time.
    pub login: Login,
    /// The position in the user's log.
    pub own: u64,
    /// The positions in all of the user's conversations.
    pub places: Vec<ResumePosition>,
}

impl ResumeState {
    /// Returns whether a client with these cursors can resume. It must name the same conversations, each at a position
    /// that the session passed through. This node knows nothing of events that the client received elsewhere.
    pub fn can_resume_from(&self, cursors: &BTreeMap<ChannelId, u64>) -> bool {
        let is_in_range = |position: &ResumePosition| {
            let cursor = cursors.get(&position.channel);
            cursor.is_some_and(|cursor| (position.since..=position.cursor).contains(cursor))
        };
        let named = cursors.keys().filter(|channel| channel.conversation().is_some()).count();
        let own = cursors.get(&ChannelId::User(self.login.user.clone()));
        own.is_some_and(|own| *own <= self.own)
            && named == self.places.len()
            && self.places.iter().all(is_in_range)
    }
}

/// This node's resume states, keyed by token hash. Cheap to clone.
#[derive(Clone)]
pub struct ResumeCache {
    host: Host,
    entries: Arc<Mutex<FastCache<String, Expiring<Arc<ResumeState>>>>>,
}

impl ResumeCache {
    /// Creates an empty cache for at most `max` entries.
    pub fn new(host: Host, max: usize) -> Self {
        Self { host, entries: Arc::new(Mutex::new(FastCache::new(max))) }
    }

    /// Caches a state.
    pub fn insert(&self, state: ResumeState) {
        let until = self.host.monotonic() + RESUME_TTL;
        self.entries.lock().insert_until(state.login.token_hash.clone(), Arc::new(state), until);
    }

    /// Returns the unexpired state for a token hash.
    pub fn find(&self, token_hash: &str) -> Option<Arc<ResumeState>> {
        self.entries.lock().get_fresh(token_hash, self.host.monotonic()).cloned()
    }

    /// Removes an entry, because its token was revoked or a client has connected with it.
    pub fn forget(&self, token_hash: &str) {
        self.entries.lock().remove(token_hash);
    }

    /// Removes the entries of these workspaces.
    pub(crate) fn forget_workspaces(&self, workspaces: &BTreeSet<WorkspaceId>) {
        let now = self.host.monotonic();
        self.entries.lock().retain_fresh(now, |state| !workspaces.contains(&state.login.workspace));
    }
}
