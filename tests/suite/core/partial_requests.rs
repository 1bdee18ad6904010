//! Requests that stop after their first step, or time out. No surface may then say that nothing was changed.

use super::rig::Rig;
use crate::serve::{text, waggle};
use actors_store::{LogId, audit_log};
use cells_http::{Gateway, config::Config};
use cells_operator::OperatorService;
use proto::id::ChannelId;
use serde_json::{Value, json};
use simulations::world::hooked_store::{AppendBlocker, AppendMode};
use std::sync::Arc;
use tests::harness::{ScratchDir, http};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, UnixListener};

fn is_conversation(log: &LogId) -> bool {
    log.channel.conversation().is_some() && log.workspace.as_str() != audit_log::WORKSPACE
}

async fn admin(rig: &Rig, verb: &str, mut args: Value) -> Value {
    args["workspace"] = rig.workspace.as_str().into();
    Box::pin(actors_admin::run(&rig.context, verb, &args)).await.unwrap()
}

/// Serves HTTP, and returns the base URL.
async fn serve_http(rig: &Rig, config: Config) -> String {
    let gateway = Gateway::new(rig.context.host.clone(), config, Arc::new(String::new));
    gateway.open(rig.node.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    rig.context.host.spawn("listener", Box::pin(gateway.listen(listener)));
    url
}

async fn post(url: &str, body: Value) -> (u16, String) {
    let headers = [("content-type", "application/json")];
    let reply = Box::pin(http::send("POST", url, &headers, body.to_string().into_bytes())).await.unwrap();
    (reply.status, reply.text())
}

#[test]
fn a_call_is_not_applied_only_if_its_first_step_is_refused() {
    let is_workspace: fn(&LogId) -> bool = |log| matches!(log.channel, ChannelId::Workspace(_));
    for (refused, expected) in [(is_workspace, "service_unavailable"), (is_conversation, "internal_error")] {
        let blocker = AppendBlocker::new(refused);
        Rig::run_with_hook(Rig::config(), &blocker, async |rig| {
            let token = admin(rig, "token.create", json!({ "user": "ann" })).await["token"].take();
            let url = serve_http(rig, Config::default()).await;
            blocker.set_mode(AppendMode::Fail);
            let url = format!("{url}api/conversations.create?token={}", token.as_str().unwrap());
            let (_, body) = post(&url, json!({ "name": "tea" })).await;
            assert!(body.contains(expected), "{body}");
        });
    }
}

#[test]
fn a_command_that_stops_halfway_says_so() {
    let blocker = AppendBlocker::new(is_conversation);
    Rig::run_with_hook(Rig::config(), &blocker, async |rig| {
        let (scratch, host) = (ScratchDir::new().unwrap(), rig.context.host.clone());
        let listener = cells_operator::bind(&scratch.root().join(cells_operator::SOCKET_FILE)).unwrap();
        let service = OperatorService { node: rig.node.clone(), certificates: None };
        host.spawn("operator", Box::pin(cells_operator::serve(listener, host.clone(), service)));
        blocker.set_mode(AppendMode::Fail);
        let (node, workspace) = (scratch.root().display().to_string(), rig.workspace.as_str());
        let words = ["admin", "--node", &node, "channel", "create", "tea", "--workspace", workspace];
        let output = Box::pin(waggle(&words, &[])).await.unwrap();
        let error = text(&output.stderr);
        assert!(output.status.code() == Some(3) && error.contains("the request is partly done"), "{error}");
    });
}

/// Stands in for a node on which every request succeeds, except the creation of a conversation.
async fn refuse_conversations(listener: &UnixListener, refusal: Value) -> anyhow::Result<()> {
    loop {
        let (mut stream, mut request) = (BufReader::new(listener.accept().await?.0), String::new());
        stream.read_line(&mut request).await?;
        let done = json!({ "ok": true, "result": {} });
        let reply = if request.contains("\"archive.conversation\"") { &refusal } else { &done };
        stream.write_all(format!("{reply}\n").as_bytes()).await?;
    }
}

#[tokio::test]
async fn an_import_leaves_a_conversation_out_only_after_a_final_refusal() -> anyhow::Result<()> {
    let scratch = ScratchDir::new()?;
    let listener = UnixListener::bind(scratch.root().join(cells_operator::SOCKET_FILE))?;
    std::fs::write(scratch.path().join("users.json"), r#"[{"id": "U1234567890", "name": "cy"}]"#)?;
    std::fs::write(scratch.path().join("channels.json"), r#"[{"id": "C1234567890", "name": "news"}]"#)?;
    let (node, archive) = (scratch.root().display().to_string(), scratch.path().display().to_string());
    let words = ["admin", "--node", &node, "import", &archive, "--workspace", "acme"];
    for (kind, why, code, expected) in [
        ("refused", "refused: name_taken", 0, "news: left out"),
        ("refused", "refused: temporarily unavailable: the disk is full", 1, "the import is incomplete"),
        ("unknown", "the outcome is unknown", 3, "may have taken effect"),
    ] {
        let refusal = json!({ "ok": false, "kind": kind, "error": why });
        let output = tokio::select! {
            output = Box::pin(waggle(&words, &[])) => output?,
            ended = refuse_conversations(&listener, refusal) => return ended,
        };
        let error = text(&output.stderr);
        assert!(output.status.code() == Some(code) && error.contains(expected), "{why}: {error}");
    }
    Ok(())
}

#[test]
fn a_webhook_and_an_approval_that_time_out_are_not_called_invalid() {
    let blocker = AppendBlocker::new(|_| true);
    Rig::run_with_hook(Rig::config(), &blocker, async |rig| {
        let manifest = json!({
            "display_information": { "name": "deployer" },
            "oauth_config": { "redirect_urls": ["https://app.example/"], "scopes": { "bot": ["chat:write"] } },
        });
        let app = admin(rig, "app.create", json!({ "manifest": manifest })).await;
        admin(rig, "channel.create", json!({ "name": "tea" })).await;
        let hook = admin(rig, "webhook.create", json!({ "channel": "tea", "user": "deployer" })).await;
        let token = admin(rig, "token.create", json!({ "user": "ann" })).await["token"].take();
        let url = serve_http(rig, Config { call_timeout_ms: 50, ..Config::default() }).await;
        blocker.set_mode(AppendMode::Wait);

        let (_, path) = hook["url"].as_str().unwrap().split_once("services/").unwrap();
        let reply = post(&format!("{url}services/{path}"), json!({ "text": "hello" })).await;
        assert_eq!(reply, (500, "internal_error".to_owned()));

        let client_id = &app["environment"]["SLACK_CLIENT_ID"];
        let approval =
            json!({ "client_id": client_id, "scope": "chat:write", "answer": "allow", "token": token });
        let (status, page) = post(&format!("{url}oauth/v2/authorize"), approval).await;
        assert!(status == 500 && page.contains("may have been installed"), "{page}");
    });
}
