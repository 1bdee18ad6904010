//! Requests that stop after their first step, or time out. No surface may then say that nothing was changed.

use crate::prelude::in_process::*;
use actors_store::audit_log;
use cells_http::{Config, Gateway};
use cells_operator::OperatorService;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, UnixListener};

fn is_conversation(log: &LogId) -> bool {
    log.channel.conversation().is_some() && log.workspace.as_str() != audit_log::WORKSPACE
}

/// Serves HTTP, and returns the base URL.
async fn serve_http(node: &LocalNode, config: Config) -> String {
    let gateway = Gateway::new(node.context.host.clone(), config, Arc::new(String::new));
    gateway.open(node.inner.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    node.context.host.spawn("listener", Box::pin(gateway.listen(listener)));
    url
}

async fn post(url: &str, body: Value) -> (u16, String) {
    let headers = [("content-type", "application/json")];
    let reply = http::send("POST", url, &headers, body.to_string().into_bytes()).await.unwrap();
    (reply.status, reply.text())
}

#[test]
fn a_call_is_not_applied_only_if_its_first_step_is_refused() {
    let is_workspace: fn(&LogId) -> bool = |log| matches!(log.channel, ChannelId::Workspace(_));
    for (refused, expected) in [(is_workspace, "service_unavailable"), (is_conversation, "internal_error")] {
        let blocker = AppendBlocker::new(refused);
        LocalNode::run_with_hook(LocalNode::config(), &blocker, async |node| {
            let token = node.operate("token.create", json!({ "user": "ann" })).await["token"].take();
            let url = serve_http(node, Config::default()).await;
            blocker.set_mode(AppendMode::Fail);
            let url = format!("{url}api/conversations.create?token={}", token.str());
            let (_, body) = post(&url, json!({ "name": "tea" })).await;
            assert!(body.contains(expected), "{body}");
        });
    }
}

#[test]
fn a_command_that_stops_halfway_says_so() {
    let blocker = AppendBlocker::new(is_conversation);
    LocalNode::run_with_hook(LocalNode::config(), &blocker, async |node| {
        let scratch = ScratchDir::new().unwrap();
        let host = node.context.host.clone();
        let listener = cells_operator::bind(&scratch.root().join(cells_operator::SOCKET_FILE)).unwrap();
        let service = OperatorService { node: node.inner.clone(), certificates: None };
        host.spawn("operator", Box::pin(cells_operator::serve(listener, host.clone(), service)));
        blocker.set_mode(AppendMode::Fail);
        let folder = scratch.root().display().to_string();
        let workspace = node.workspace.as_str();
        let words = ["admin", "--node", &folder, "channel", "create", "tea", "--workspace", workspace];
        let output = waggle(&words, &[]).await.unwrap();
        let error = utf8(&output.stderr);
        assert!(output.status.code() == Some(3) && error.contains("the request is partly done"), "{error}");
    });
}

/// Stands in for a node on which every request succeeds, except the creation of a conversation.
async fn refuse_conversations(listener: &UnixListener, refusal: Value) -> anyhow::Result<()> {
    loop {
        let mut stream = BufReader::new(listener.accept().await?.0);
        let mut request = String::new();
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
    let node = scratch.root().display().to_string();
    let archive = scratch.path().display().to_string();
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
        let error = utf8(&output.stderr);
        assert!(output.status.code() == Some(code) && error.contains(expected), "{why}: {error}");
    }
    Ok(())
}

#[test]
fn a_webhook_and_an_approval_that_time_out_are_not_called_invalid() {
    let blocker = AppendBlocker::new(|_| true);
    LocalNode::run_with_hook(LocalNode::config(), &blocker, async |node| {
        let manifest = json!({
            "display_information": { "name": "deployer" },
            "oauth_config": { "redirect_urls": ["https://app.example/"], "scopes": { "bot": ["chat:write"] } },
        });
        let app = node.operate("app.create", json!({ "manifest": manifest })).await;
        node.operate("channel.create", json!({ "name": "tea" })).await;
        let path = node.webhook("deployer", "tea").await;
        let token = node.operate("token.create", json!({ "user": "ann" })).await["token"].take();
        let url = serve_http(node, Config { call_timeout_ms: 50, ..Config::default() }).await;
        blocker.set_mode(AppendMode::Wait);

        let reply = post(&format!("{url}services/{path}"), json!({ "text": "hello" })).await;
        assert_eq!(reply, (500, "internal_error".to_owned()));

        let client_id = &app["environment"]["SLACK_CLIENT_ID"];
        let approval =
            json!({ "client_id": client_id, "scope": "chat:write", "answer": "allow", "token": token });
        let (status, page) = post(&format!("{url}oauth/v2/authorize"), approval).await;
        assert!(status == 500 && page.contains("may have been installed"), "{page}");
    });
}
