//! Waiting, on the clock of the current runtime, which may be paused.
#![allow(clippy::disallowed_methods, reason = "tests run outside the product and have no Host")]

use anyhow::{Context, Result, anyhow};
use std::time::Duration;

/// A test step that takes longer than this counts as hung. The test then fails and names the step.
pub const STEP_MAX: Duration = Duration::from_secs(60);
/// A Java server computes for many seconds before it listens, and shares the cores with the test's other servers.
const JAVA_START_MAX: Duration = Duration::from_secs(240);
/// The pause between two checks doubles from the first of these to the second.
const PAUSE_MIN: Duration = Duration::from_millis(4);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// The result of one check: `true` or `Some` ends the wait.
pub trait Checked {
    /// The result of the wait.
    type Value;
    /// Returns `None` if the wait must continue.
    fn value(self) -> Option<Self::Value>;
}

impl Checked for bool {
    type Value = ();
    fn value(self) -> Option<()> {
        self.then_some(())
    }
}

impl<T> Checked for Option<T> {
    type Value = T;
    fn value(self) -> Self {
        self
    }
}

/// Runs one test step, and fails if it takes longer than [`STEP_MAX`].
pub fn step<T>(what: &str, work: impl Future<Output = T>) -> impl Future<Output = Result<T>> {
    within(STEP_MAX, what, work)
}

fn within<T>(max: Duration, what: &str, work: impl Future<Output = T>) -> impl Future<Output = Result<T>> {
    // Boxing here keeps the futures of all callers small.
    let work = Box::pin(work);
    async move { tokio::time::timeout(max, work).await.map_err(|_| anyhow!("hung for {max:?}: {what}")) }
}

/// Repeats a check for up to [`STEP_MAX`], until it passes or returns an error.
pub async fn eventually<C: Checked>(what: &str, check: impl AsyncFnMut() -> Result<C>) -> Result<C::Value> {
    step(what, poll(what, backoff(), check)).await?
}

/// Like [`eventually`], for the start of a Java server.
pub async fn until_java_starts(what: &str, check: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    within(JAVA_START_MAX, what, poll(what, backoff(), check)).await?
}

fn backoff() -> impl Iterator<Item = Duration> {
    std::iter::successors(Some(PAUSE_MIN), |pause| Some(PAUSE_MAX.min(*pause * 2)))
}

/// Like [`eventually`], for a test that depends on the timing or number of checks. Fails when the pauses run out.
pub async fn poll<C: Checked>(
    what: &str,
    mut pauses: impl Iterator<Item = Duration>,
    mut check: impl AsyncFnMut() -> Result<C>,
) -> Result<C::Value> {
    loop {
        if let Some(value) = Box::pin(check()).await?.value() {
            return Ok(value);
        }
        sleep(pauses.next().with_context(|| format!("gave up waiting for {what}"))?).await;
    }
}

/// Lets time pass. Use it only where the duration is part of the test.
pub async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}
