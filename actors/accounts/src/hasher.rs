//! Hashes and verifies passwords with Argon2id, on the blocking threads and a few at a time.

use actors_model::names;
use actors_slack::failure::Failure;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use argon2::{Algorithm, Argon2, Params, PasswordHash, Version};
use cluster::host::Host;
use proto::refusal::Refusal;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of hashes that a node computes at once. Each takes one core and 19 MiB.
const RUNNING_MAX: usize = 2;
/// Maximum number of requests that compute a hash or wait for their turn. Further ones are asked to retry.
const ADMITTED_MAX: usize = 32;
const SALT_BYTES: usize = 16;

/// A password's hash in PHC format, with all that is needed to check a password against it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Hash(pub(crate) Box<PasswordHash>);

impl Hash {
    /// Returns `None` for a damaged hash, for which Argon2 would report every password as wrong.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let hash = PasswordHash::new(text).ok()?;
        Algorithm::try_from(hash.algorithm.as_str()).ok()?;
        hash.version.map(Version::try_from).transpose().ok()?;
        let is_whole = Params::try_from(&hash).ok()?.output_len() == Some(Params::DEFAULT_OUTPUT_LEN);
        is_whole.then(|| Self(Box::new(hash)))
    }
}

/// A node's capacity for hashing.
pub(crate) struct Hasher {
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

impl Default for Hasher {
    fn default() -> Self {
        Self {
            admitted: Arc::new(Semaphore::new(ADMITTED_MAX)),
            running: Arc::new(Semaphore::new(RUNNING_MAX)),
        }
    }
}

/// A place in the queue, good for one hash.
pub(crate) struct HashPermit {
    _admitted: OwnedSemaphorePermit,
    running: Arc<Semaphore>,
}

impl Hasher {
    /// Takes a place in the queue, or fails with `ratelimited`.
    pub(crate) fn admit(&self) -> Result<HashPermit, Failure> {
        let Ok(admitted) = self.admitted.clone().try_acquire_owned() else {
            metrics::counter!("waggle_password_refusals_total", "limit" => "queue").increment(1);
            return Err(Refusal::Busy { retry_after_ms: 1000 }.into());
        };
        Ok(HashPermit { _admitted: admitted, running: self.running.clone() })
    }
}

impl HashPermit {
    /// Returns the password's hash. Passwords are composed (NFC), because keyboards differ in that.
    pub(crate) async fn hash(self, host: &Host, password: &str) -> Result<Hash, Failure> {
        let password = names::compose(password);
        let mut salt = [0; SALT_BYTES];
        host.entropy().fill(&mut salt);
        let hash = move || Argon2::default().hash_password_with_salt(password.as_bytes(), &salt).ok();
        Ok(Hash(Box::new(self.run(host, hash).await.flatten().ok_or_else(not_computed)?)))
    }

    /// Returns whether a password matches a hash. Without a hash it does the same work, so that the response time does
    /// not show whether an account exists.
    pub(crate) async fn verify(
        self,
        host: &Host,
        password: &str,
        hash: Option<Hash>,
    ) -> Result<bool, Failure> {
        let Some(hash) = hash else { return self.hash(host, password).await.map(|_| false) };
        let password = names::compose(password);
        let verify = move || Argon2::default().verify_password(password.as_bytes(), &*hash.0).is_ok();
        self.run(host, verify).await.ok_or_else(not_computed)
    }

    async fn run<T: Send + 'static>(
        self,
        host: &Host,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let running = self.running.clone().acquire_owned().await.ok()?;
        // The thread holds the permits, because it continues when the client disconnects.
        let holding_permits = move || {
            let _permits = (self, running);
            work()
        };
        host.blocking(holding_permits).await
    }
}

fn not_computed() -> Failure {
    Refusal::Unavailable("the password hash was not computed".into()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_refuses_until_a_place_is_free() {
        let hasher = Hasher::default();
        let mut permits: Vec<_> = (0..ADMITTED_MAX).map(|_| hasher.admit().unwrap()).collect();
        assert_eq!(hasher.admit().err().map(|failure| failure.code), Some("ratelimited".into()));
        permits.pop();
        assert!(hasher.admit().is_ok());
    }
}
