//! Fairness between workspaces, admission and shedding.

mod admission;
mod cluster;
mod limits;
mod rules;
mod scheduling;
mod shedding;

use crate::native::fixture::NodeFixture;
use anyhow::Result;
use std::time::Duration;
use tests::harness::step;

/// Waits until a gauge is back at zero.
#[allow(clippy::disallowed_methods, reason = "a test of a real process has no Host")]
async fn wait_for_zero(fixture: &NodeFixture, gauge: &str) -> Result<()> {
    let polling = async {
        while Box::pin(fixture.metric(gauge)).await? > 0.0 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        anyhow::Ok(())
    };
    step(&format!("{gauge} to fall to zero"), polling).await?
}
