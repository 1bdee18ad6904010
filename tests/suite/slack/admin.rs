//! Operator commands: bootstrapping the first workspace, lookup by name or id, and error messages.

use crate::prelude::in_process::*;
use proto::id::Spread;

#[test]
fn empty_store_is_seeded_once_and_an_interrupted_bootstrap_resumes() {
    LocalNode::bare(MemoryStore::new(), LocalNode::api_config(), async |node| {
        // The state left by a start that was killed after its first step.
        node.admin("workspace.create", json!({ "name": "demo" })).await;
        let made = actors_admin::bootstrap(&node.context)
            .await
            .unwrap()
            .expect("bootstrap resumes the unfinished setup");
        let ticket = made.sign_in_ticket.expect("a sign-in ticket");
        let user = node.context.tickets.redeem(&ticket).await.map(|login| login.user);
        assert_eq!(user, Some(made.admin.clone()));
        assert_eq!(node.context.tickets.redeem(&ticket).await, None, "a ticket can be redeemed only once");
        assert_eq!(actors_admin::bootstrap(&node.context).await, Ok(None));
        let token = node.token("demo", "admin", json!({})).await;
        let id = made.admin.to_string();
        let workspace = made.workspace.to_string();
        let person = SlackUser { id, token, workspace };
        let page = node.ok(&person, "conversations.list", json!({})).await;
        let listed = page["channels"].array().iter();
        let mut channels = Vec::from_iter(listed.map(|one| (one["name"].str(), one["is_member"] == true)));
        channels.sort_unstable();
        assert_eq!(channels, [("general", true), ("random", true)]);
        let user = node.ok(&person, "users.info", json!({ "user": person.id })).await["user"].clone();
        assert_fields(&user, json!({ "name": "admin", "is_admin": true }));
    });
    LocalNode::acme(async |node| {
        assert_eq!(actors_admin::bootstrap(&node.context).await, Ok(None), "there is a workspace already");
    });
}

/// Creates a second workspace with the domain `acme`, as `workspace create Acme` did up to 0.4.0.
pub(crate) async fn create_twin_of_acme(context: &Context) -> WorkspaceId {
    let twin = WorkspaceId::new(7, Spread::Blocks(0));
    let create = Operation::CreateWorkspace { name: "Acme".to_owned(), domain: "acme".to_owned() };
    context.execute(Context::workspace(&twin), Command::system("", create)).await.unwrap();
    twin
}

#[test]
fn a_name_that_leads_to_two_workspaces_is_refused() {
    LocalNode::acme(async |node| {
        let twin = create_twin_of_acme(&node.context).await;
        let by_domain = json!({ "workspace": "acme" });
        let error = actors_admin::run(&node.context, "workspace.show", &by_domain).await.unwrap_err();
        assert!(error.to_string().contains("several workspaces"), "{error}");

        let by_name = node.admin("workspace.show", json!({ "workspace": "Acme" })).await;
        assert_eq!(by_name["id"], twin.as_str());
    });
}

#[test]
fn names_and_ids_are_interchangeable() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let made = json!({ "workspace": "acme", "name": "hidden", "private": true });
        let channel = node.admin("channel.create", made).await["id"].clone();
        for (channel, joined) in
            [(channel.clone(), true), (json!("hidden"), false), (json!("#hidden"), false)]
        {
            let args = json!({ "workspace": "acme", "channel": channel, "user": "ann" });
            assert_eq!(node.admin("channel.join", args).await["joined"], joined, "{channel}");
        }
        let info = node.ok(&ann, "conversations.info", json!({ "channel": channel })).await;
        assert_fields(&info["channel"], json!({ "is_private": true, "is_member": true }));
        let stat = node.admin("store.stat", json!({})).await["workspaces"][0].clone();
        assert_fields(&stat, json!({ "name": "acme", "users": 1, "conversations": 1 }));
    });
}

#[test]
fn failed_commands_return_readable_errors() {
    LocalNode::acme(async |node| {
        node.person("ann").await;
        let in_acme = |args: Value| args.with(json!({ "workspace": "acme" }));
        let user = |more: Value| in_acme(json!({ "name": "x" })).with(more);
        let token = |more: Value| in_acme(json!({ "user": "ann" })).with(more);
        let cases = [
            ("workspace.create", json!({}), "name is missing"),
            ("workspace.create", json!({ "name": 7 }), "name must be a string, not 7"),
            ("workspace.create", json!({ "name": "x".repeat(201) }), "name is longer than 200 characters"),
            ("workspace.create", json!({ "name": "acme" }), "refused: name_taken"),
            ("user.create", user(json!({ "workspace": "nowhere" })), "there is no workspace \"nowhere\""),
            ("user.create", user(json!({ "name": "ann" })), "refused: name_taken"),
            ("user.create", user(json!({ "email": "ann@example.org" })), "refused: email_taken"),
            ("user.create", user(json!({ "bot": "yes" })), "bot must be true or false, not \"yes\""),
            ("token.create", token(json!({ "user": "bob" })), "there is no user \"bob\""),
            (
                "token.create",
                token(json!({ "kind": "bot" })),
                "a bot token requires a bot user; create one with `user create --bot`",
            ),
            (
                "token.create",
                token(json!({ "scope": ["a b"] })),
                "scope must be a list of scope names, not \"a b\"",
            ),
            ("token.revoke", json!({ "token": "xoxb-1" }), "there is no token \"<redacted>\""),
            ("channel.create", in_acme(json!({ "name": "No" })), "refused: invalid_name_specials"),
            (
                "channel.join",
                in_acme(json!({ "channel": "tea", "user": "ann" })),
                "there is no channel \"tea\"",
            ),
            ("coffee.make", json!({}), "there is no admin verb \"coffee.make\""),
        ];
        for (verb, args, sentence) in cases {
            let error = actors_admin::run(&node.context, verb, &args).await.expect_err(verb);
            assert_eq!(error.to_string(), sentence, "{verb} {args}");
        }
    });
}
