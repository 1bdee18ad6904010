//! Each of the workload's own invariants fails when its oracle expects something else than a correct node does.

use super::*;
use crate::invariants::{Invariant, access_rules, audiences, erasure};
use crate::scenarios::{Settings, surfaces::start};
use crate::world::report::Checked;
use crate::world::trace::TraceLevel;
use futures::future::BoxFuture;

fn row(surface: &str, allowed: &str) -> Row {
    Row { surface: surface.into(), allowed: allowed.into(), arguments: "{}".into(), ..Row::default() }
}

fn assert_violates(invariant: &Invariant, run: fn(Client) -> BoxFuture<'static, Checked>) {
    let report = World::simulate(1, TraceLevel::Silent, move |world| async move {
        let (_harness, mut client) = start(&world, &Settings::default()).await.unwrap();
        client.reach(&row("auth.test", "member"), &["member"], true).await.unwrap();
        run(client).await
    });
    assert_eq!(report.violation.expect("a violation").property, invariant.name);
}

#[test]
fn a_success_outside_the_audience_is_found() {
    assert_violates(&access_rules::INVARIANT, |mut client| {
        Box::pin(async move { client.reach(&row("auth.test", "guest"), &["member"], true).await })
    });
}

#[test]
fn a_row_whose_arguments_never_work_is_found() {
    assert_violates(&reached_surfaces::INVARIANT, |mut client| {
        Box::pin(async move { client.reach(&row("search.all", "member"), &["member"], true).await })
    });
}

#[test]
fn a_marker_that_reaches_a_stranger_is_found() {
    assert_violates(&audiences::INVARIANT, |mut client| {
        client.transport.peers.deliver("stranger", "a response", None, markers::word(0));
        Box::pin(async move { client.observe().await })
    });
}

#[test]
fn a_stored_marker_of_an_erased_person_is_found() {
    assert_violates(&erasure::INVARIANT, |mut client| {
        client.facts.fold.state.users.values_mut().for_each(|user| user.is_erased = true);
        Box::pin(async move { client.finish().await })
    });
}
