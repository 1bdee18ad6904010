//! Web API rate limits: Slack's tiers multiplied by a configurable factor. Each node counts on its own, and evicts the
//! least recently active callers first. With a bus, a call must also pass the count of all nodes.

use actors_channel::bus::Bus;
use actors_model::limits::{Pacer, Rate};
use actors_model::login::Login;
use actors_slack::failure::Failure;
use cluster::cache::Cache;
use cluster::host::Host;
use parking_lot::Mutex;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Posts per minute to one conversation, by method or webhook (Slack's limit is one per second).
const POSTS_PER_MINUTE: u64 = 60;
/// Calls per minute from one user's browser sessions, for all methods together.
const WEB_CLIENT_CALLS_PER_MINUTE: u64 = 3000;
/// Maximum length of a conversation name used as a key. Longer names are invalid and share one bucket.
const NAME_BYTES_MAX: usize = 100;

/// Slack's rate tiers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// 1 call per minute.
    T1,
    /// 20 calls per minute.
    T2,
    /// 50 calls per minute.
    T3,
    /// 100 calls per minute.
    T4,
    /// 600 calls per minute, or a method-specific rule (`chat.postMessage`: one per second per channel).
    Special,
}

impl Tier {
    /// Returns the tier's calls per minute.
    fn per_minute(self) -> u64 {
        match self {
            Self::T1 => 1,
            Self::T2 => 20,
            Self::T3 => 50,
            Self::T4 => 100,
            Self::Special => 600,
        }
    }
}

/// An API method, as the rate limiter sees it.
pub trait RateLimited {
    /// Returns the name under which calls are counted, and the method's tier.
    fn rate_limit(&self) -> (&'static str, Tier);
}

/// The key of a bucket: workspace, caller, method and, for posts, the conversation.
type BucketKey = (WorkspaceId, UserId, &'static str, Option<Arc<str>>);

/// The buckets of recent callers. An evicted caller starts again with a full one.
struct Buckets {
    by_key: Cache<BucketKey, Pacer>,
    bus: Option<Arc<Bus>>,
}

/// A node's rate limiter. Cheap to clone.
#[derive(Clone)]
pub struct RateLimiter {
    host: Host,
    factor: u64,
    buckets: Arc<Mutex<Buckets>>,
}

impl RateLimiter {
    /// Creates a limiter with Slack's rates times `factor` and at most `buckets_max` buckets. A factor of 0 disables
    /// limiting.
    pub fn new(host: Host, factor: u32, buckets_max: usize) -> Self {
        let buckets = Buckets { by_key: Cache::new(buckets_max), bus: None };
        Self { host, factor: factor.into(), buckets: Arc::new(Mutex::new(buckets)) }
    }

    /// Counts calls together with the other nodes of this bus from now on.
    pub fn count_on(&self, bus: Arc<Bus>) {
        self.buckets.lock().bus = Some(bus);
    }

    /// Counts a call. Over the limit, fails with `ratelimited` and a retry delay.
    pub fn call(
        &self,
        method: &impl RateLimited,
        login: &Login,
        channel: Option<&str>,
    ) -> Result<(), Failure> {
        let (name, tier) = method.rate_limit();
        self.take(login, name, None, tier.per_minute())?;
        if name == "chat.postMessage"
            && let Some(channel) = channel
        {
            return self.post(name, login, channel);
        }
        Ok(())
    }

    /// Counts a call from a browser session. Slack's tiers are meant for apps, and a person would exceed them.
    pub fn web_client(&self, login: &Login) -> Result<(), Failure> {
        self.take(login, "web_client", None, WEB_CLIENT_CALLS_PER_MINUTE)
    }

    /// Counts a post to a conversation.
    pub fn post(&self, by: &'static str, login: &Login, channel: &str) -> Result<(), Failure> {
        let name = if channel.len() > NAME_BYTES_MAX { "" } else { channel };
        self.take(login, by, Some(name.into()), POSTS_PER_MINUTE)
    }

    /// Removes the buckets of these workspaces.
    pub(crate) fn forget_workspaces(&self, workspaces: &BTreeSet<WorkspaceId>) {
        self.buckets.lock().by_key.retain(|(workspace, ..), _| !workspaces.contains(workspace));
    }

    fn take(
        &self,
        login: &Login,
        method: &'static str,
        channel: Option<Arc<str>>,
        per_minute: u64,
    ) -> Result<(), Failure> {
        if self.factor == 0 {
            return Ok(());
        }
        let per_minute = per_minute.saturating_mul(self.factor);
        let key = (login.workspace.clone(), login.user.clone(), method, channel);
        let Buckets { by_key, bus } = &mut *self.buckets.lock();
        let mut bucket = by_key.get(&key).copied().unwrap_or_default();
        let taken = bucket.take(self.host.monotonic(), Rate::per_minute(per_minute)).and_then(|()| {
            let (Some(bus), (workspace, user, _, channel)) = (bus, &key) else { return Ok(()) };
            bus.take_token(&format!("api/{workspace}/{user}/{method}/{channel:?}"), per_minute)
        });
        taken.map(|()| by_key.insert(key, bucket)).map_err(|retry_after_ms| {
            metrics::counter!("waggle_api_rate_limited_total", "method" => method).increment(1);
            Refusal::Busy { retry_after_ms }.into()
        })
    }
}
