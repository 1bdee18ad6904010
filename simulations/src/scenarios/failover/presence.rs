//! Checks that presence converges to the true state after any owner or gateway failure.

use super::fixture::{FailoverCluster, user};
use super::{CAUGHT_UP_WITHIN, INVARIANT, POLL_INTERVAL, USERS};
use crate::world::report::Checked;
use std::time::Duration;

/// Time within which a presence change must reach all subscribers.
const KNOWN_WITHIN: Duration = Duration::from_secs(10);

/// Returns the users that each subscriber watches: all subscribers, and one user that never connects.
pub(super) fn watched() -> Vec<String> {
    (0..=USERS).map(|person| user(person).to_string()).collect()
}

/// Checks that all subscribers see each other as active, and that all notice when one leaves.
pub(super) async fn check(fixture: &FailoverCluster) -> Checked {
    fixture.world.deadline(CAUGHT_UP_WITHIN, POLL_INTERVAL).until(&|| check_views(fixture, None)).await?;
    fixture.history().leaves = Some(0);
    while fixture.history().left_at.is_none() {
        fixture.world.sleep(POLL_INTERVAL).await;
    }
    fixture.world.deadline(KNOWN_WITHIN, POLL_INTERVAL).until(&|| check_views(fixture, Some(0))).await
}

/// Checks every subscriber's view of presence.
fn check_views(fixture: &FailoverCluster, gone: Option<usize>) -> Checked {
    let state = fixture.history();
    for listener in (0..USERS).filter(|listener| Some(*listener) != gone) {
        for person in 0..=USERS {
            let is_active = person < USERS && Some(person) != gone;
            let reported = state.presence.get(&listener).and_then(|here| here.get(user(person).as_str()));
            INVARIANT.check(reported == Some(&is_active), || {
                format!(
                    "subscriber {listener} has active = {reported:?} for user {person}, expected {is_active}"
                )
            })?;
        }
    }
    Ok(())
}
