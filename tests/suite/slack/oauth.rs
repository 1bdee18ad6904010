//! OAuth: authorization requests, redirects, and the exchange of codes for tokens.

use super::apps::{deploy, deploy_manifest};
use crate::prelude::in_process::*;
use actors_apps::oauth::AuthorizationRequest;

const REDIRECT_URL: &str = "https://deploy.example/done";

/// An app with OAuth settings, and its credentials.
struct OauthApp<'a> {
    node: &'a LocalNode,
    id: String,
    secret: String,
    bot: String,
}

impl OauthApp<'_> {
    async fn new(node: &LocalNode) -> OauthApp<'_> {
        let mut manifest = deploy_manifest();
        let scopes = json!({ "bot": ["chat:write", "incoming-webhook"], "user": ["search:read"] });
        manifest["oauth_config"] = json!({ "redirect_urls": [REDIRECT_URL], "scopes": scopes });
        let made = node.operate("app.create", json!({ "manifest": manifest })).await;
        let [id, secret] =
            ["SLACK_CLIENT_ID", "SLACK_CLIENT_SECRET"].map(|name| made["environment"][name].str());
        OauthApp { node, id: id.into(), secret: secret.into(), bot: made["user"].str().into() }
    }
    async fn authorization_request(&self, question: Value) -> Result<AuthorizationRequest, String> {
        let question = args_of(json!({ "client_id": self.id }).with(question));
        AuthorizationRequest::read(&self.node.context, &question).await.map_err(|failure| failure.code.into())
    }
    /// Approves an authorization request as the user `by`. Returns the redirect URL or the error code.
    async fn approve(&self, question: Value, by: &SlackUser, channel: &str) -> Result<String, String> {
        let question = self.authorization_request(question).await?;
        let answer = args_of(json!({ "token": by.token, "channel": channel }));
        question.allow(&self.node.context, &answer).await.map_err(|failure| failure.code.into_owned())
    }
    async fn exchange_code(&self, more: Value) -> Value {
        let request = json!({ "client_id": self.id, "client_secret": self.secret }).with(more);
        let answer = body(&self.node.call("oauth.v2.access", None, request).await);
        let wrong = super::oracle::SHAPES.reply("oauth.v2.access", &answer);
        assert!(wrong.is_empty(), "{wrong:#?} in {answer:#}");
        answer
    }
}

/// Extracts the code from a redirect URL.
fn code(url: &str) -> String {
    let (base_url, query) = url.split_once('?').unwrap();
    assert_eq!(base_url, REDIRECT_URL);
    assert!(query.ends_with("&state=a+b"), "{query}");
    query.split('&').find_map(|pair| pair.strip_prefix("code=")).unwrap().to_owned()
}

#[test]
fn approval_redirects_with_a_single_use_code() {
    LocalNode::acme(async |node| {
        let ann = node.person("ann").await;
        let oauth_app = OauthApp::new(node).await;
        let tea = node.channel(&ann, "tea").await;
        let question = json!({
            "scope": "chat:write,incoming-webhook", "user_scope": "search:read",
            "redirect_uri": REDIRECT_URL, "state": "a b",
        });
        let sent = oauth_app.approve(question.clone(), &ann, "#tea").await.unwrap();
        let code = code(&sent);
        let mut wrong = json!({ "code": code, "client_secret": "guessed" });
        assert_eq!(oauth_app.exchange_code(wrong.clone()).await["error"], "bad_client_secret");
        wrong = json!({ "code": code.replace('.', ""), "grant_type": "refresh_token" });
        assert_eq!(oauth_app.exchange_code(wrong).await["error"], "invalid_grant_type");
        let got = oauth_app.exchange_code(json!({ "code": code, "redirect_uri": REDIRECT_URL })).await;
        assert_fields(&got, json!({ "ok": true, "scope": "chat:write,incoming-webhook" }));
        assert_eq!((&got["bot_user_id"], &got["authed_user"]["id"]), (&json!(oauth_app.bot), &json!(ann.id)));
        let again = oauth_app.exchange_code(json!({ "code": code })).await;
        assert_eq!(again["error"], "invalid_code", "a code works only once");
        let [bot, own] = [&got["access_token"], &got["authed_user"]["access_token"]].map(SlackUser::holding);
        let message = json!({ "channel": tea, "text": "hi" });
        node.ok(&bot, "chat.postMessage", message.clone()).await;
        node.refuses(&own, "chat.postMessage", message, "missing_scope").await;
        assert_eq!(node.ok(&own, "auth.test", json!({})).await["user_id"], ann.id);
        // A token that was granted through OAuth cannot approve further requests.
        let more = oauth_app.approve(json!({ "user_scope": "search:read" }), &own, "").await;
        assert_eq!(more, Err("not_allowed_token_type".to_owned()));
        let webhook = &got["incoming_webhook"];
        assert_fields(webhook, json!({ "channel": "#tea", "channel_id": tea }));
        assert!(webhook["url"].str().starts_with("http://127.0.0.1:8065/services/T"), "{webhook}");
        let denied = oauth_app.authorization_request(question).await.unwrap().deny();
        assert_eq!(denied, format!("{REDIRECT_URL}?error=access_denied&state=a+b"));
    });
}

#[test]
fn invalid_authorization_request_does_not_redirect() {
    LocalNode::acme(async |node| {
        let oauth_app = OauthApp::new(node).await;
        let redirect_to = |url: &str| json!({ "scope": "chat:write", "redirect_uri": url });
        for (question, error) in [
            (json!({ "client_id": "nobody", "scope": "chat:write" }), "invalid_client_id"),
            (json!({ "client_id": "T0000000000.U0000000000", "scope": "chat:write" }), "invalid_client_id"),
            (redirect_to("https://evil.example/"), "bad_redirect_uri"),
            (redirect_to(&format!("{REDIRECT_URL}/#a")), "bad_redirect_uri"),
            (json!({ "scope": "files:read" }), "invalid_scope"),
            (json!({ "user_scope": "chat:write" }), "invalid_scope"),
            (json!({}), "invalid_scope"),
        ] {
            let request = oauth_app.authorization_request(question.clone()).await;
            assert_eq!(request.err().as_deref(), Some(error), "{question}");
        }
        let bot = node.bot("robo").await;
        let question = json!({ "scope": "chat:write" });
        let unknown_user = SlackUser { token: "xoxp-1".into(), ..bot.clone() };
        for (by, error) in [(&bot, "not_allowed_token_type"), (&unknown_user, "invalid_auth")] {
            assert_eq!(oauth_app.approve(question.clone(), by, "").await, Err(error.to_owned()));
        }
        let ann = node.person("ann").await;
        let with_channel = oauth_app.approve(json!({ "scope": "incoming-webhook" }), &ann, "nowhere").await;
        assert_eq!(with_channel, Err("channel_not_found".to_owned()));
    });
}

#[test]
fn operator_installs_an_app_in_another_workspace() {
    LocalNode::acme(async |node| {
        let oauth_app = OauthApp::new(node).await;
        let listed = node.operate("app.list", json!({})).await;
        assert_eq!(listed["apps"][0]["client_id"], *oauth_app.id);
        node.admin("workspace.create", json!({ "name": "other" })).await;
        let install = json!({ "client_id": oauth_app.id, "workspace": "other" });
        let put = node.admin("app.install", install).await;
        let token = put["environment"]["SLACK_BOT_TOKEN"].str().to_owned();
        let eve = node.member("other", "eve", json!({})).await;
        let is = node.ok(&SlackUser { token, ..eve.clone() }, "auth.test", json!({})).await;
        assert_fields(&is, json!({ "team": "other", "user_id": oauth_app.bot }));
        let commands = node.ok(&eve, "client.appCommands", json!({})).await["commands"].clone();
        assert_eq!(commands[0]["name"], "/deploy");
    });
}

#[test]
fn admin_installs_an_app_in_another_workspace_with_the_same_ids() {
    LocalNode::acme(async |node| {
        let oauth_app = OauthApp::new(node).await;
        let eve = node.foreigner("eve").await;
        let boss = node.member("other", "boss", json!({ "admin": true })).await;
        let question = json!({ "scope": "chat:write", "state": "a b" });
        assert_eq!(oauth_app.approve(question.clone(), &eve, "").await, Err("not_admin".to_owned()));
        let sent = oauth_app.approve(question.clone(), &boss, "").await.unwrap();
        let got = oauth_app.exchange_code(json!({ "code": code(&sent) })).await;
        assert_eq!((&got["team"]["name"], &got["bot_user_id"]), (&json!("other"), &json!(oauth_app.bot)));
        let bot = SlackUser { token: got["access_token"].str().to_owned(), ..boss.clone() };
        let is = node.ok(&bot, "auth.test", json!({})).await;
        assert_fields(&is, json!({ "team": "other", "app_id": got["app_id"] }));
        oauth_app.approve(question, &eve, "").await.expect("the app is now installed");
        let tea = node.channel(&eve, "tea").await;
        // The app's connection covers every workspace in which it is installed.
        let token = node.token("acme", &oauth_app.bot, json!({ "kind": "app" })).await;
        let mut socket = node.app(&SlackUser { token, ..boss.clone() }).await;
        let interaction = deploy(node, &eve, &tea, &mut socket).await;
        assert_fields(&interaction, json!({ "team_domain": "other", "user_id": eve.id }));
        let (ann, own) = node.person_in("ann", "tea").await;
        let second = deploy(node, &ann, &own, &mut socket).await;
        assert_eq!(second["team_domain"], "acme", "the first command is not delivered twice");
        node.admin("user.deactivate", json!({ "workspace": "other", "user": oauth_app.bot })).await;
        assert_eq!(deploy(node, &ann, &own, &mut socket).await["team_domain"], "acme");
        let listed = node.admin("app.list", json!({ "workspace": "other" })).await;
        assert_eq!((&listed["apps"][0]["name"], &listed["apps"][1]), (&json!("deployer"), &Value::Null));
    });
}

#[test]
fn scopes_may_be_separated_by_spaces() {
    LocalNode::acme(async |node| {
        let app = OauthApp::new(node).await;
        for scope in ["chat:write incoming-webhook", "chat:write, incoming-webhook"] {
            let request = json!({ "scope": scope, "user_scope": " search:read " });
            let request = app.authorization_request(request).await.unwrap();
            assert_eq!(request.scopes, ["chat:write", "incoming-webhook"]);
            assert_eq!(request.user_scopes, ["search:read"]);
        }
    });
}
