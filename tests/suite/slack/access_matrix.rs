//! Tries every surface as every kind of actor, and compares the outcomes with `simulations/tables/access.txt`. A
//! refused attempt must change nothing, and no response may contain a secret that its actor may not know. Only
//! an administrator's attempt may give a scope to someone else.

mod probes;
mod scene;
mod sockets;

use super::approvals::grants;
use crate::prelude::in_process::*;
use actors::methods::METHODS;
use actors_api::method::MethodHandler;
use actors_model::access::{Actor, InWorkspace};
use actors_model::scopes::USER_SCOPES;
use actors_slack::rtm::{self, RtmRequest};
use probes::Probes;
use scene::{Scene, Visibility};
use simulations::surfaces::table::{ACTORS, Row, Table};

/// Each secret of a scene, and the audience that may know it.
const SECRETS: [(&str, &str); 4] =
    [("text", "readers"), ("name", "viewers"), ("email", "full_users"), ("group", "full_users")];

/// Returns the scopes that were gained since `before`, and that the actor may not give.
async fn excess_grants(
    node: &LocalNode,
    scene: &Scene<'_>,
    actor: &str,
    before: &BTreeSet<(String, String)>,
) -> Vec<(String, String)> {
    let workspace = scene.user("owner").ids().0;
    let (_, giver) = scene.user(actor).ids();
    let row = node.context.store.user(&workspace, &giver).await.unwrap();
    let may_install = row.is_some_and(|row| Actor::of(&row).may(InWorkspace::InstallApps).is_ok());
    let is_own =
        |(holder, scope): &(String, String)| holder == giver.as_str() && USER_SCOPES.contains(&&**scope);

    let after = grants(node, &workspace).await;
    after.difference(before).filter(|gain| !may_install && !is_own(gain)).cloned().collect()
}

/// Tries one row as every actor, and returns the differences from the table.
async fn check_row(probes: &Probes<'_>, table: &Table, row: &Row, visibility: Visibility) -> Vec<String> {
    let includes =
        |audience: &str, actor: &str| table.includes(audience, actor, visibility == Visibility::Public);
    let mut scene = Box::pin(Scene::new(probes.node, visibility)).await;
    let mut actors = ACTORS;
    let mut faults = Vec::new();
    // The refusals come first, while no follow-up of an allowed change is in flight.
    actors.sort_by_key(|actor| includes(&row.allowed, actor));
    for actor in actors {
        let is_expected = includes(&row.allowed, actor);
        Box::pin(scene.prepare(probes, row, actor)).await;
        let before = scene.tails().await;
        let granted = grants(probes.node, &scene.user("owner").ids().0).await;
        let (result, response) = Box::pin(probes.attempt(&scene, row, actor, is_expected)).await;
        let mut fault = |what: &str| faults.push(format!("{} as {actor}: {what}: {result:?}", row.surface));
        let is_allowed = result.as_ref().err() == row.allowed_error.as_ref();
        if is_allowed != is_expected {
            fault(if is_expected { "refused" } else { "allowed" });
        }
        if matches!(&result, Err(code) if code == "internal_error" || code == "service_unavailable") {
            fault("failed in the server");
        }
        if !is_allowed && !row.is_about_delivery() && scene.tails().await != before {
            fault("changed a log");
        }
        for (holder, scope) in excess_grants(probes.node, &scene, actor, &granted).await {
            fault(&format!("gave {scope} to {holder}"));
        }
        for (secret, audience) in SECRETS {
            let is_shown = response.contains(scene.variable(secret));
            if is_shown && !includes(audience, actor) {
                fault(&format!("leaked the {secret}"));
            }
            if !is_shown && row.shows.iter().any(|(shown, to)| shown == secret && includes(to, actor)) {
                fault(&format!("did not show the {secret}"));
            }
        }
    }
    faults
}

fn check_table(visibility: Visibility) {
    let config = Config { api_rate_factor: 0, ..LocalNode::api_config() };
    LocalNode::acme_with(config, async |node| {
        let table = Table::read();
        let probes = Probes::new(node);
        let mut faults = Vec::new();
        for row in
            table.rows.iter().filter(|row| visibility == Visibility::Private || row.depends_on_the_channel())
        {
            faults.extend(Box::pin(check_row(&probes, &table, row, visibility)).await);
        }
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    });
}

#[test]
fn every_surface_follows_the_table_with_a_private_channel() {
    check_table(Visibility::Private);
}

#[test]
fn every_surface_follows_the_table_with_a_public_channel() {
    check_table(Visibility::Public);
}

#[test]
fn every_surface_follows_the_table_with_a_channel_that_was_made_private() {
    check_table(Visibility::MadePrivate);
}

#[test]
fn every_method_and_frame_has_a_row() {
    let table = Table::read();
    let schema = include_str!("../../../proto/schema/session.proto");
    let fields = schema.split_once("oneof frame {").unwrap().1.split_once('}').unwrap().0;
    let fields = fields.lines().filter_map(|line| line.split_once(" = ")?.0.split_whitespace().nth(1));
    let frames: Vec<String> = fields.map(|name| format!("frame:{name}")).collect();
    assert!(frames.contains(&"frame:hello".to_owned()));
    let mut missing: Vec<String> =
        METHODS.iter().map(|method| method.name.to_owned()).chain(frames).collect();
    missing.retain(|surface| table.rows.iter().all(|row| row.surface != *surface));
    assert!(missing.is_empty(), "add a row to simulations/tables/access.txt for each of {missing:?}");

    // A new kind of RTM frame does not compile until it has a number here.
    let number =
        |kind: &str| match rtm::parse(json!({ "type": kind, "channel": "C1" }).to_string().as_bytes()) {
            Ok(RtmRequest::Ignored) | Err(_) => panic!("{kind} is no RTM frame"),
            Ok(RtmRequest::Message(_)) => 0,
            Ok(RtmRequest::Typing { .. }) => 1,
            Ok(RtmRequest::Ping { .. }) => 2,
            Ok(RtmRequest::Watch { .. }) => 3,
            Ok(RtmRequest::AskPresence { .. }) => 4,
        };
    let kinds = table.rows.iter().filter_map(|row| row.surface.strip_prefix("rtm:"));
    assert_eq!(kinds.map(number).collect::<BTreeSet<_>>(), (0..=4).collect());
}

#[test]
fn every_method_refuses_an_invalid_token_and_a_missing_scope() {
    LocalNode::acme(async |node| {
        let [ann, gone] = node.people(["ann", "gone"]).await;
        let powerless = node.scoped(&ann, &["nothing:useful"]).await;
        let revoked = node.scoped(&ann, &[]).await;
        node.ok(&revoked, "auth.revoke", json!({})).await;
        node.operate("user.deactivate", json!({ "user": "gone" })).await;
        let random = format!("xoxp-{}", "0".repeat(48));
        for method in METHODS.iter().filter(|method| matches!(method.run, MethodHandler::Known(_))) {
            let mut cases = vec![
                (None, "not_authed"),
                (Some(random.as_str()), "invalid_auth"),
                (Some(revoked.token.as_str()), "token_revoked"),
                (Some(gone.token.as_str()), "account_inactive"),
            ];
            cases.extend(
                (!method.scopes.is_empty()).then_some((Some(powerless.token.as_str()), "missing_scope")),
            );
            for (token, error) in cases {
                let answer = body(&node.call(method.name, token, json!({})).await);
                assert_eq!(answer["error"], error, "{}", method.name);
            }
        }
    });
}
