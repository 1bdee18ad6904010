//! Tries every command as a member, a guest and another workspace's owner. The workspace's own owner then succeeds with
//! the same arguments, so only the caller explains a refusal.

use super::Caller;
use super::scene::{self, MARKER, Scene};
use crate::prelude::in_process::*;
use crate::released::repository_path;

const TABLE: &str = "tests/suite/slack/admin_commands/outsiders.txt";
/// The commands that need no administrator under the default settings.
const FOR_EVERYONE: &[&str] = &[
    "archives.delete",
    "archives.list",
    "channel.posting.show",
    "export.personal",
    "message.report",
    "settings.show",
];
/// The errors that a caller gets for lack of a role.
const REFUSALS: &[&str] =
    &["not_admin", "not_owner", "not_allowed", "restricted_action", "user_is_restricted"];

/// Returns the commands that a workspace's users can run, or else those that only operators can.
fn verbs(for_users: bool) -> BTreeSet<&'static str> {
    let all = actors_admin::commands().map(|command| command.description);
    all.filter(|command| command.administrators.is_some() == for_users).map(|command| command.verb).collect()
}

/// Runs a command as every caller, and returns the faults. `expected` is the foreigner's outcome in the table.
async fn try_command(scene: &Scene<'_>, verb: &str, args: Value, expected: &str) -> Vec<String> {
    let before = scene.tails().await;
    let mut faults = Vec::new();
    for caller in scene.insiders.iter().filter(|_| !FOR_EVERYONE.contains(&verb)) {
        let result = caller.run(verb, args.clone()).await;
        if !result.as_ref().is_err_and(|failure| REFUSALS.contains(&&*failure.code)) {
            faults.push(format!("a member or a guest gets {result:?}"));
        }
    }
    match scene.foreigner.run(verb, args.clone()).await {
        Ok(result) if ["ok", "hidden"].contains(&expected) && !scene.is_shown_in(&result) => {}
        // An error may repeat the ids that the caller gave.
        Err(failure) if &*failure.code == expected && !format!("{failure:?}").contains(MARKER) => {}
        result => faults.push(format!("the foreigner gets {result:?}")),
    }
    let after = scene.tails().await;
    if after != before {
        faults.push(format!("an outsider changed the logs from {before:?} to {after:?}"));
    }
    match scene.owner.run(verb, args).await {
        Ok(result) if expected != "hidden" || scene.is_shown_in(&result) => {}
        result => faults.push(format!("the owner gets {result:?}")),
    }
    faults
}

#[test]
fn no_command_serves_a_member_a_guest_or_another_workspaces_owner() {
    let table = std::fs::read_to_string(repository_path(TABLE)).unwrap();
    let mut missing = verbs(true);
    let mut faults = Vec::new();
    LocalNode::paused(MemoryStore::new(), async |node| {
        scene::start_services(&node.context);
        for (number, line) in
            table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).enumerate()
        {
            let (expected, commands) = line.split_once(' ').unwrap();
            let commands: Vec<Vec<&str>> =
                commands.split(';').map(|one| one.split_whitespace().collect()).collect();
            let (tried, setup) = commands.split_last().unwrap();
            let scene = Box::pin(Scene::new(node, number, tried[0])).await;
            for words in setup {
                scene.owner.ok(words[0], scene.arguments(&words[1..])).await;
            }
            let found = Box::pin(try_command(&scene, tried[0], scene.arguments(&tried[1..]), expected)).await;
            faults.extend(found.iter().map(|fault| format!("{line}: {fault}")));
            missing.remove(tried[0]);
        }
    });
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(missing.is_empty(), "{TABLE} lacks {missing:?}");
}

#[test]
fn an_owner_cannot_run_the_commands_of_operators() {
    LocalNode::acme(async |node| {
        let owner = Caller::new(node, "acme", "owner").await;
        let verbs = verbs(false);
        assert!(verbs.contains("workspace.list"));
        node.admin("workspace.list", json!({})).await;
        for verb in verbs {
            assert_eq!(owner.run(verb, json!({})).await.expect_err(verb).code, "not_found", "{verb}");
        }
    });
}
