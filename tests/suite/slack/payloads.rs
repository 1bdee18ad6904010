//! Requests as scripts, older HTTP libraries and browsers send them, to webhooks and to the Web API.

use super::wire::HttpBot;
use crate::prelude::*;

const FORM: &str = "application/x-www-form-urlencoded";
const MULTIPART: &str = "multipart/form-data; boundary=B";

/// Creates a webhook and returns its path.
async fn webhook(wire: &HttpBot) -> Result<String> {
    let create = ["webhook", "create", "--workspace", "demo", "--channel", "general", "--user", "helper"];
    Ok(wire.node.admin(&create).await?.replacen(&wire.node.base_url, "", 1))
}

async fn newest_text(wire: &HttpBot) -> Result<Value> {
    let args = json!({ "channel": wire.channel, "limit": 1 });
    Ok(wire.node.ok("conversations.history", &wire.token, args).await?["messages"][0]["text"].take())
}

/// Returns a multipart body with one part, followed by `ending`.
fn multipart(headers: &str, content: &[u8], ending: &str) -> Vec<u8> {
    let head = format!("--B\r\nContent-Disposition: form-data; {headers}\r\n\r\n");
    [head.as_bytes(), content, ending.as_bytes()].concat()
}

#[tokio::test]
async fn a_webhook_reads_its_body_under_any_content_type() -> Result<()> {
    let wire = HttpBot::start().await?;
    let path = webhook(&wire).await?;
    let utf16: Vec<u8> = "\u{feff}{\"text\":\"Größe\"}".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let part = multipart("name=\"payload\"", b"{\"text\":\"a part\"}", "\r\n--B--\r\n");
    let ampersands = json!({ "text": "many", "unused": "&".repeat(1000) }).to_string();
    let cases: [(Option<&str>, &[u8], &str); 13] = [
        (Some(FORM), br#"{"text": "1+1=2, 100%25"}"#, "1+1=2, 100%25"),
        (Some(FORM), ampersands.as_bytes(), "many"),
        (None, br#" {"text": "no type"}"#, "no type"),
        (Some("text/plain; charset=unknown"), br#"{"text": "plain"}"#, "plain"),
        (Some("multipart/form-data"), br#"{"text": "no parts"}"#, "no parts"),
        (Some("text/plain; charset=ISO-8859-1"), b"{\"text\": \"gepr\xfcft\"}", "geprüft"),
        (Some("application/json"), b"\xef\xbb\xbf{\"text\": \"marked\"}", "marked"),
        (Some("application/json"), &utf16, "Größe"),
        (Some("application/json"), b"{\n\"text\": \"a\\\\\n\\\"b\tc\"\n}", "a\\\n\"b\tc"),
        (Some(FORM), b"payload=%7B%22text%22%3A%20%22failed%0Ahost%3A%20db-2%22%7D", "failed\nhost: db-2"),
        (Some("application/json"), b"payload={\"text\":\"caf%EF%BF%BD\"}", "caf\u{fffd}"),
        (Some(FORM), b"text=a+field", "a field"),
        (Some(MULTIPART), &part, "a part"),
    ];
    for (kind, body, text) in cases {
        assert_eq!(wire.send("POST", &path, kind, body).await?.text(), "ok", "{text}");
        assert_eq!(newest_text(&wire).await?, text);
    }
    for body in [&b"hello"[..], b"{\"text\":", b"{\"text\":\"\xff\"}", b"payload=[]"] {
        let reply = wire.send("POST", &path, None, body).await?;
        assert_eq!((reply.status, reply.text().as_str()), (400, "invalid_payload"), "{body:?}");
    }
    let reply = wire.send("POST", "respond/T1/U1/1/secret", None, b"{\"text\":\"a\nb\"}").await?;
    assert_eq!(reply.text(), "expired_url", "a response URL reads its body in the same way");
    Ok(())
}

#[tokio::test]
async fn a_webhook_url_ends_in_an_alphanumeric_token_that_can_be_revoked() -> Result<()> {
    let wire = HttpBot::start().await?;
    let path = webhook(&wire).await?;
    let token = path.rsplit('/').next().unwrap_or_default();
    assert!(token.len() == 24 && token.chars().all(|c| c.is_ascii_alphanumeric()), "{token}");
    assert_eq!(wire.node.api("conversations.list", token, json!({})).await?["error"], "missing_scope");
    wire.node.admin(&["token", "revoke", token]).await?;
    assert_eq!(wire.send("POST", &path, None, br#"{"text":"x"}"#).await?.text(), "invalid_token");
    Ok(())
}

#[tokio::test]
async fn the_web_api_decodes_the_declared_charset() -> Result<()> {
    let wire = HttpBot::start().await?;
    let path = format!("api/chat.postMessage?channel={}", wire.channel);
    let latin1 = |kind: &str| format!("{kind}; charset=ISO-8859-1");
    let part = multipart("name=\"text\"", b"\xe4", "\r\n--B--");
    let typed =
        multipart(&format!("name=\"text\"\r\nContent-Type: {}", latin1("text/plain")), b"\xf6", "\r\n--B--");
    let cases: [(String, &[u8], &str); 5] = [
        (latin1(FORM), b"text=Gr%F6%DFe%20gepr%FCft", "Größe geprüft"),
        (latin1("application/json"), b"{\"text\":\"\xe9t\xe9\"}", "été"),
        (latin1(MULTIPART), &part, "ä"),
        (MULTIPART.to_owned(), &typed, "ö"),
        (FORM.to_owned(), b"text=caf%EF%BF%BD", "caf\u{fffd}"),
    ];
    for (kind, body, text) in cases {
        let reply = wire.send("POST", &path, Some(&kind), body).await?.json()?;
        assert_eq!(reply["message"]["text"], text, "{reply}");
    }
    Ok(())
}

#[tokio::test]
async fn multipart_bodies_need_complete_parts_but_no_closing_dashes() -> Result<()> {
    let wire = HttpBot::start().await?;
    let post = format!("api/chat.postMessage?channel={}", wire.channel);
    for (ending, is_complete) in
        [("\r\n--B", true), ("\r\n--B\r\n", true), ("\r\n--B \r\n\r\n", true), ("\r\n", false), ("", false)]
    {
        let body = multipart("name=\"text\"", b"hi", ending);
        let reply = wire.send("POST", &post, Some(MULTIPART), &body).await?.json()?;
        assert_eq!(reply["message"]["text"] == "hi", is_complete, "{ending:?}: {reply}");

        let title = multipart("name=\"title\"\r\nContent-Type: text/plain; charset=utf-8", b"Menu", "\r\n");
        let file = multipart("name=\"file\"; filename=\"a.txt\"", b"tea\r\n", ending);
        let body = [title, file.clone()].concat();
        let reply = wire.send("POST", "api/files.upload", Some(MULTIPART), &body).await?.json()?;
        let is_stored = reply["file"]["size"] == 5 && reply["file"]["title"] == "Menu";
        assert_eq!(is_stored, is_complete, "{ending:?}: {reply}");

        let args = json!({ "filename": "a.txt", "length": 5 });
        let upload = wire.node.ok("files.getUploadURLExternal", &wire.token, args).await?;
        let url = upload["upload_url"].as_str().unwrap_or_default();
        let reply = http::send("POST", url, &[("content-type", MULTIPART)], file).await?;
        assert_eq!(reply.text() == "OK - 5", is_complete, "{ending:?}: {}", reply.text());
    }
    Ok(())
}

#[tokio::test]
async fn browsers_may_call_with_a_token_but_not_with_a_cookie() -> Result<()> {
    let wire = HttpBot::start().await?;
    let send = async |method: &str, path: &str, header: (&str, &str)| {
        let headers = [("origin", "https://app.example"), header];
        http::send(method, &format!("{}{path}", wire.node.base_url), &headers, Vec::new()).await
    };
    let asks = ("access-control-request-headers", "authorization");
    for path in ["api/auth.test", "services/T1/B1/secret", "upload/v1/T1-F1/secret", "files-pri/T1-F1/a"] {
        let reply = send("OPTIONS", path, asks).await?;
        assert_eq!((reply.status, reply.header("access-control-allow-origin")), (204, Some("*")), "{path}");
        assert!(reply.header("access-control-allow-headers").is_some_and(|names| names.contains(asks.1)));
    }
    let reply = send("POST", "api/auth.test", ("authorization", &format!("Bearer {}", wire.token))).await?;
    assert_eq!(reply.json()?["ok"], true);
    assert_eq!(reply.header("access-control-allow-origin"), Some("*"));
    assert_eq!(reply.header("access-control-allow-credentials"), None);
    let reply = send("POST", "api/auth.test", ("cookie", &format!("token={}", wire.token))).await?;
    assert_eq!(reply.json()?["error"], "not_authed");
    for path in ["metrics", "oauth/v2/authorize"] {
        assert_eq!(send("GET", path, asks).await?.header("access-control-allow-origin"), None, "{path}");
    }
    Ok(())
}
