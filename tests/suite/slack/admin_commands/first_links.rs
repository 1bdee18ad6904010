//! A first sign-in link opens only an account that has provably never been used.

use super::{Caller, text};
use crate::prelude::in_process::*;
use actors_accounts::{Accounts, Request, two_factor};
use proto::v1::{Credential, Preference};

const USED: &str = "already been used";

/// Creates a user without a token.
async fn newcomer(node: &LocalNode, name: &str) -> UserId {
    text(&node.operate("user.create", json!({ "name": name })).await["id"]).parse().unwrap()
}

fn code(link: &Value) -> Value {
    json!({ "code": link["url"].str().rsplit('/').next() })
}

async fn first_link(owner: &Caller<'_>, name: &str) -> Value {
    code(&owner.ok("user.first_link", json!({ "user": name })).await)
}

/// Returns the answer to a new browser's request, or its error code.
async fn visit(node: &LocalNode, action: &str, args: &Value) -> Value {
    let answer =
        Box::pin(web_call(&Accounts::default(), &node.context, &mut String::new(), action, args.clone()))
            .await;
    answer.unwrap_or_else(|failure| failure.code.into())
}

async fn sign_in_by_sso(owner: &Caller<'_>, user: &UserId) {
    let request = Request { action: "", args: args_of(json!({})), key: None, user_agent: "", address: None };
    let workspace = owner.user.ids().0;
    Box::pin(actors_accounts::admit(&owner.node.context, &request, (&workspace, user), "sso")).await.unwrap();
}

#[test]
fn a_link_works_once_and_is_audited_without_its_secret() {
    LocalNode::acme(async |node| {
        let owner = Caller::new(node, "acme", "owner").await;
        let ann = newcomer(node, "ann").await;
        node.operate("user.role", json!({ "user": "ann", "role": "guest" })).await;
        // The same person's account in another workspace is separate.
        node.foreigner("ann").await;
        assert_eq!(owner.names("user.list_unused", json!({})).await, ["ann"]);
        let replaced = first_link(&owner, "ann").await;
        let link = first_link(&owner, "ann").await;
        assert_eq!(visit(node, "link/confirm", &replaced).await, "invalid_link");
        let raced = join_all((0..3).map(|_| visit(node, "link/confirm", &link))).await;
        let sessions: Vec<_> = raced.iter().filter(|answer| answer["token"].is_string()).collect();
        assert_eq!(sessions.len(), 1, "{raced:?}");
        assert_fields(sessions[0], json!({ "/user/id": ann.as_str(), "should_set_password": true }));
        assert_eq!(owner.ok("user.account", json!({ "user": "ann" })).await["sessions"], 1);

        let audit = owner.ok("workspace.audit", json!({})).await;
        let entry = |verb: &str| elements(&audit["entries"]).find(|entry| entry["verb"] == verb).unwrap();
        assert_fields(entry("user.first_link"), json!({ "who": owner.user.id, "/args/user": ann.as_str() }));
        assert_eq!(entry("user.sign_in")["args"]["kind"], "first-link");
        assert!(!audit.to_string().contains(link["code"].str().rsplit('-').next().unwrap()));
    });
}

#[test]
fn any_use_ends_a_link_and_is_remembered_after_its_credentials_are_gone() {
    LocalNode::acme(async |node| {
        let owner = Caller::new(node, "acme", "owner").await;
        for way in ["sso", "link", "token", "password"] {
            let user = newcomer(node, way).await;
            let target = json!({ "user": way });
            let log = Context::user(&owner.user.ids().0, &user);
            // The use then lies beyond the first page of the log.
            for number in 0..70 {
                let setting = What::Preference(Preference { value: number.to_string() });
                node.system(log.clone(), keep_op("setting", setting, PutCondition::Either)).await.unwrap();
            }
            let link = first_link(&owner, way).await;
            match way {
                "sso" => sign_in_by_sso(&owner, &user).await,
                "link" => {
                    _ = visit(node, "link/confirm", &code(&node.operate("user.link", target.clone()).await))
                        .await
                }
                "token" => _ = node.operate("token.create", target.clone()).await,
                _ => {
                    let password = What::Credential(Credential::default());
                    node.system(log, keep_op(way, password, PutCondition::Absent)).await.unwrap();
                }
            }
            assert_eq!(visit(node, "link/confirm", &link).await, "account_used", "{way}");
            for verb in ["user.end_sessions", "user.deactivate", "user.reactivate"] {
                owner.ok(verb, target.clone()).await;
            }
            owner.refused("user.first_link", target, USED).await;
        }
        assert!(owner.names("user.list_unused", json!({})).await.is_empty());
    });
}

#[test]
fn roles_and_required_single_sign_on_apply_when_a_link_is_made_and_when_it_is_used() {
    LocalNode::acme(async |node| {
        let owner = Caller::new(node, "acme", "owner").await;
        let admin = Caller::new(node, "acme", "admin").await;
        let mut links = Vec::new();
        for name in ["promoted", "gone", "ann"] {
            newcomer(node, name).await;
            links.push(first_link(&owner, name).await);
        }
        admin.refused("user.first_link", json!({ "user": "ann" }), "not_owner").await;
        node.operate("user.create", json!({ "name": "robo", "bot": true })).await;
        node.operate("user.role", json!({ "user": "promoted", "role": "owner" })).await;
        node.operate("user.deactivate", json!({ "user": "gone" })).await;
        for name in ["robo", "promoted", "gone"] {
            owner
                .refused("user.first_link", json!({ "user": name }), "an owner, a bot or a deactivated")
                .await;
        }
        assert_eq!(owner.names("user.list_unused", json!({})).await, ["ann"]);

        let settings = Credential { data: json!({ "required": true }).to_string(), ..Credential::default() };
        let require_sso = keep_op("sso", What::Credential(settings), PutCondition::Absent);
        node.system(Context::workspace(&owner.user.ids().0), require_sso).await.unwrap();
        owner.refused("user.first_link", json!({ "user": "ann" }), "single sign-on").await;
        for (link, error) in links.iter().zip(["no_first_link", "invalid_link", "sso_required"]) {
            assert_eq!(visit(node, "link/confirm", link).await, error);
        }
        node.operate("user.role", json!({ "user": "owner", "role": "member" })).await;
        assert_eq!(visit(node, "link/check", &links[2]).await, "invalid_link");
    });
}

#[test]
fn a_waiting_second_factor_is_completed_only_while_the_account_is_unused() {
    LocalNode::acme(async |node| {
        let context = &node.context;
        let owner = Caller::new(node, "acme", "owner").await;
        Box::pin(two_factor::policy::set(context, &owner.user.ids().0, true)).await.unwrap();
        for name in ["ann", "overtaken"] {
            let user = newcomer(node, name).await;
            // An abandoned attempt does not prevent another link.
            visit(node, "link/confirm", &first_link(&owner, name).await).await;
            let mut answer = visit(node, "link/confirm", &first_link(&owner, name).await).await;
            let offer = visit(node, "challenge/setup", &answer).await;
            let app = totp_rs::Totp::from_url(offer["url"].str()).unwrap();
            answer["code"] = app.generate(context.host.now_us() / 1_000_000).to_string().into();
            if name == "ann" {
                assert!(visit(node, "challenge/answer", &answer).await["token"].is_string());
            } else {
                sign_in_by_sso(&owner, &user).await;
                assert_eq!(visit(node, "challenge/answer", &answer).await, "account_used");
            }
        }
    });
}
