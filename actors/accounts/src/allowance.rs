//! Limits on rare actions of one person that hold across nodes and restarts.
//!
//! Each use is a numbered item that expires. The log's owner stores a number only once, so concurrent requests cannot
//! share a use. A refused request writes nothing.

use crate::credentials::{Credentials, expiry};
use crate::sessions::Person;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use proto::code;
use proto::refusal::Refusal;
use proto::v1::Credential;
use std::time::Duration;

pub(crate) const HOUR: Duration = Duration::from_secs(3600);

/// The number of times that something may happen within a period.
#[derive(Debug, Clone, Copy)]
pub struct Allowance {
    prefix: &'static str,
    max: usize,
    period: Duration,
}

impl Allowance {
    /// Creates an allowance whose items have ids that start with `prefix`.
    pub const fn new(prefix: &'static str, max: usize, period: Duration) -> Self {
        Self { prefix, max, period }
    }

    pub(crate) fn uses<'a>(self, context: &'a Context, person: Person<'_>) -> Credentials<'a> {
        Credentials::of(context, person, self.prefix)
    }
}

/// Counts a use, or fails with `ratelimited`.
pub async fn take(context: &Context, person: Person<'_>, allowance: Allowance) -> Result<(), Failure> {
    let uses = allowance.uses(context, person);
    let all = uses.all().await?;
    let last = all.iter().filter_map(|used| used.name.parse::<usize>().ok()).max().unwrap_or(0);
    let recent = all.iter().filter(|used| !used.is_expired(context));
    let ends: Vec<u64> = recent.map(|used| used.credential.until_us).collect();
    let until_us = expiry(context, allowance.period);
    for number in last + 1..=last + allowance.max.saturating_sub(ends.len()) {
        let used = Credential { until_us, ..Credential::default() };
        match uses.put(&number.to_string(), used, PutCondition::Absent).await {
            Ok(()) => return Ok(uses.remove_expired(&all).await?),
            Err(Refusal::Named(code::ITEM_EXISTS)) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    let wait_ms = ends.into_iter().min().unwrap_or(until_us).saturating_sub(context.host.now_us()) / 1000;
    let busy = Refusal::Busy { retry_after_ms: u32::try_from(wait_ms).unwrap_or(u32::MAX) };
    let message = format!("There were too many attempts. Try again in {} min.", wait_ms / 60_000 + 1);
    Err(Failure::from(busy).with("message", message))
}
