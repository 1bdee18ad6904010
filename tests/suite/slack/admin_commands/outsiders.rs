//! Tries every command as a member, a guest and another workspace's owner.

use super::{Caller, text};
use crate::slack::apps::manifest_named;
use crate::slack::fixture::SlackFixture;
use actors_context::Context;
use proto::id::WorkspaceId;
use serde_json::{Value, json};

/// The commands that need no administrator under the default settings.
const FOR_EVERYONE: &[&str] = &[
    "archives.delete",
    "archives.list",
    "channel.posting.show",
    "export.personal",
    "message.report",
    "settings.show",
];
/// A word in the names and texts of the workspace.
const MARKER: &str = "marker";

/// Fills the workspace, and returns sets of arguments that name its objects.
async fn arguments(owner: &Caller<'_>) -> Vec<Value> {
    let (fixture, person) = (owner.fixture, owner.fixture.person(MARKER).await);
    let channel = fixture.channel(&person, MARKER).await;
    let ts = fixture.post(&person, &channel, MARKER).await;
    let file = fixture.ok(&person, "files.upload", json!({ "content": MARKER, "filename": MARKER })).await;
    let app = owner.ok("app.create", json!({ "manifest": manifest_named("marker-app") })).await;
    let group = owner.ok("usergroup.create", json!({ "name": MARKER })).await;
    let invitation = owner.ok("invitation.create", json!({ "note": MARKER })).await;
    owner.ok("emoji.add", json!({ "name": "tea", "alias_for": MARKER })).await;
    let all = json!({
        "workspace": person.workspace, "user": person.id, "to": person.id, "channel": channel, "ts": ts,
        "file": file["file"]["id"], "usergroup": group["id"], "token": person.token, "id": invitation["id"],
        "name": "tea", "new_name": "chai", "real_name": "X", "role": "guest", "period": "90d", "mode": "admins",
        "manifest": manifest_named("x"), "setting": "invite", "value": "admins", "confirm": MARKER, "session": 1,
    });
    let variants = [
        json!({}),
        json!({ "user": app["user"], "kind": "tokens" }),
        json!({ "user": [person.id], "kind": "spam" }),
        json!({ "user": null, "channel": null, "role": null }),
        json!({ "usergroup": null, "dry_run": true }),
    ];
    let fields = |value: &Value| value.as_object().unwrap().clone().into_iter();
    variants.iter().map(|variant| fields(&all).chain(fields(variant)).collect()).collect()
}

/// Returns the tails of the workspace's log and of its channel's, and its tokens.
async fn state(fixture: &SlackFixture, args: &Value) -> Value {
    let workspace: WorkspaceId = text(&args["workspace"]).parse().unwrap();
    let channel = Context::conversation(&workspace, &text(&args["channel"]).parse().unwrap());
    let heads = fixture.context.store.heads(vec![Context::workspace(&workspace), channel]).await.unwrap();
    let tails: Vec<u64> = heads.into_iter().map(|head| head.unwrap().tail).collect();
    json!([tails, fixture.admin("token.list", json!({ "workspace": "acme" })).await])
}

#[test]
fn no_command_serves_a_member_a_guest_or_another_workspaces_owner() {
    SlackFixture::run(async |fixture| {
        fixture.admin("workspace.create", json!({ "name": "other" })).await;
        let (owner, foreigner) =
            (Caller::new(fixture, "acme", "owner").await, Caller::new(fixture, "other", "owner").await);
        let insiders =
            [Caller::new(fixture, "acme", "member").await, Caller::new(fixture, "acme", "guest").await];
        let (sets, mut faults) = (Box::pin(arguments(&owner)).await, Vec::new());
        let before = state(fixture, &sets[0]).await;
        for command in actors_admin::commands().map(|command| command.description) {
            let verb = command.verb;
            if command.administrators.is_none() {
                assert_eq!(owner.run(verb, sets[0].clone()).await.expect_err(verb).code, "not_found");
                continue;
            }
            for caller in insiders.iter().filter(|_| !FOR_EVERYONE.contains(&verb)) {
                let result = caller.run(verb, sets[0].clone()).await;
                let refusals =
                    ["not_admin", "not_owner", "not_allowed", "restricted_action", "user_is_restricted"];
                if !result.as_ref().is_err_and(|failure| refusals.contains(&&*failure.code)) {
                    faults.push(format!("{verb} is not refused: {result:?}"));
                }
            }
            for args in &sets {
                let shown = foreigner.run(verb, args.clone()).await.unwrap_or_default().to_string();
                let ids =
                    ["workspace", "user", "channel", "file", "usergroup"].map(|name| text(&sets[0][name]));
                // The caller's own audit log repeats the ids that the caller gave.
                if shown.contains(MARKER)
                    || (verb != "workspace.audit" && ids.iter().any(|id| shown.contains(id)))
                {
                    faults.push(format!("{verb} reaches another workspace: {shown}"));
                }
            }
            assert_eq!(state(fixture, &sets[0]).await, before, "{verb} changed the workspace");
        }
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    });
}
