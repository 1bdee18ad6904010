//! A lock that all nodes share. It is an item in a workspace's log, which holds the time at which it expires.

use crate::records::Records;
use crate::scim::Tenant;
use futures::future::BoxFuture;
use proto::refusal::Refusal;
use proto::ts::Micros;
use std::time::Duration;

/// The pause between attempts to take a lock.
const RETRY: Duration = Duration::from_millis(25);

pub(crate) struct Lock<'a> {
    pub(crate) tenant: Tenant<'a>,
    pub(crate) id: &'static str,
    /// What it protects, if there are several locks with this id.
    pub(crate) key: &'a str,
    /// A lock whose holder has not released it is void after this time.
    pub(crate) ttl: Duration,
    /// A caller waits for this long, and is then refused as busy.
    pub(crate) wait: Duration,
}

impl Lock<'_> {
    /// Runs `work` while it holds the lock. After an error, `work` has not started.
    pub(crate) async fn hold<T>(self, work: BoxFuture<'_, T>) -> Result<T, Refusal> {
        let lock = Records::<Micros>::of_workspace(self.tenant.context, self.tenant.workspace, self.id);
        let host = &self.tenant.context.host;
        let deadline = host.monotonic() + self.wait;
        loop {
            match lock.get(self.key).await? {
                None if lock.add(self.key, &(host.now_us() + self.ttl.as_micros() as u64)).await? => break,
                _ if host.monotonic() > deadline => return Err(Refusal::Busy { retry_after_ms: 0 }),
                Some(until_us) if until_us < host.now_us() => lock.remove(self.key).await.map(drop)?,
                _ => host.sleep(RETRY).await,
            }
        }
        let result = work.await;
        if let Err(refusal) = lock.remove(self.key).await {
            tracing::warn!(lock = self.id, %refusal, "cannot release a lock; it will expire");
        }
        Ok(result)
    }
}
